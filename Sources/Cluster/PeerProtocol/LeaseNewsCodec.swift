import Bytes
import Clocks
import LogCommands
import Raft
import Replica

/// What a follower tells the leader about its clients' leases.
///
///     news:    | count | (index, change) * count | count | (claimed lease, age) * count |
///     change:  0 started | lease | duration | holder |
///              1 timed   | lease | duration | deadline 8 | wait |
///              2 ended   | lease |
///     lease:   0 ZooKeeper session 8     1 Consul session: length, bytes
///              2 TTL, 3 critical time    | node: length, bytes | check: length, bytes |
///
/// Numbers without a width are varints, and times are milliseconds.
enum LeaseNewsCodec {
    /// Longer than any duration that a client can name, and short enough to add to a time.
    private static let millisecondsMax: UInt64 = 1 << 56

    static func write(_ news: LeaseNews, to writer: inout ByteWriter) {
        writer.varint(UInt64(news.changes.count))
        for indexed in news.changes {
            writer.varint(indexed.index.rawValue)
            write(indexed.change, to: &writer)
        }
        writer.varint(UInt64(news.claims.count))
        for claim in news.claims {
            write(claim.lease, to: &writer)
            writer.varint(UInt64(clamping: claim.ageMilliseconds.milliseconds))
        }
    }

    private static func write(_ change: LeaseChange, to writer: inout ByteWriter) {
        switch change {
        case .started(let lease, let duration, let holder):
            writer.integer(UInt8(0))
            write(lease, to: &writer)
            writer.varint(UInt64(clamping: duration.milliseconds))
            writer.varint(holder)
        case .timed(let lease, let duration, let deadline, let wait):
            writer.integer(UInt8(1))
            write(lease, to: &writer)
            writer.varint(UInt64(clamping: duration.milliseconds))
            writer.integer(deadline.millisecondsSince1970)
            writer.varint(UInt64(clamping: wait.milliseconds))
        case .ended(let lease):
            writer.integer(UInt8(2))
            write(lease, to: &writer)
        }
    }

    private static func write(_ lease: Lease, to writer: inout ByteWriter) {
        switch lease {
        case .zooKeeper(let session):
            writer.integer(UInt8(0))
            writer.integer(session.value)
        case .consul(let session):
            writer.integer(UInt8(1))
            writer.varBytes(session.bytes)
        case .check(let key), .critical(let key):
            writer.integer(UInt8(lease == .check(key) ? 2 : 3))
            writer.varBytes(key.node.bytes)
            writer.varBytes(key.check.bytes)
        }
    }

    @_lifetime(reader: copy reader)
    static func news(_ reader: inout SpanReader) throws(BytesError) -> LeaseNews {
        var news = LeaseNews()
        for _ in 0..<(try reader.count(bytesMin: 4)) {
            let index = LogIndex(try reader.varint())
            news.changes.append(IndexedLeaseChange(try change(&reader), at: index))
        }
        for _ in 0..<(try reader.count(bytesMin: 3)) {
            let lease = try lease(&reader)
            news.claims.append(LeaseClaim(lease, age: try milliseconds(&reader)))
        }
        return news
    }

    @_lifetime(reader: copy reader)
    private static func change(_ reader: inout SpanReader) throws(BytesError) -> LeaseChange {
        let tag: UInt8 = try reader.integer()
        guard tag <= 2 else { throw .badTag(offset: reader.offset, tag: UInt64(tag)) }
        let lease = try lease(&reader)
        if tag == 2 { return .ended(lease) }
        let duration = try milliseconds(&reader)
        if tag == 0 {
            return .started(lease, durationMilliseconds: duration, holder: try reader.varint())
        }
        return .timed(
            lease,
            durationMilliseconds: duration,
            deadline: WallTime(millisecondsSince1970: try reader.integer()),
            waitMilliseconds: try milliseconds(&reader)
        )
    }

    @_lifetime(reader: copy reader)
    private static func milliseconds(_ reader: inout SpanReader) throws(BytesError) -> Milliseconds
    {
        Milliseconds(Int64(min(try reader.varint(), millisecondsMax)))
    }

    @_lifetime(reader: copy reader)
    private static func lease(_ reader: inout SpanReader) throws(BytesError) -> Lease {
        let tag: UInt8 = try reader.integer()
        switch tag {
        case 0: return .zooKeeper(SessionID(try reader.integer()))
        case 1: return .consul(ByteString(try reader.varBytes().copiedBytes()))
        case 2, 3:
            let node = ByteString(try reader.varBytes().copiedBytes())
            let key = CheckKey(node: node, check: ByteString(try reader.varBytes().copiedBytes()))
            return tag == 2 ? .check(key) : .critical(key)
        default: throw .badTag(offset: reader.offset, tag: UInt64(tag))
        }
    }
}
