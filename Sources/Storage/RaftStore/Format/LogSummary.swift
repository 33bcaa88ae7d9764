internal import Bytes
internal import Raft

/// The part of a log that neither the state nor a peer can replace. The `IntegrityMarker` has a
/// second copy of it, in hexadecimal digits:
///
///     | `LatestWrite` | checksum 8 | count varint, (key, record of the table) * count
///     | membership record * any |
///
/// Keys and records begin with their length as a varint. A checksum is the XXH64 of the rest of its
/// part.
package struct LogSummary: Hashable, Sendable {
    package var latest: LatestWrite
    /// The table's records that say whose log this is.
    private(set) var records = StateRecords()
    private(set) var memberships: [MembershipRecord] = []

    init(_ latest: LatestWrite, records all: StateRecords, memberships: [MembershipRecord]) {
        (self.latest, self.memberships) = (latest, memberships)
        for key in [StoreKey.identity, StoreKey.bootstrapRecord, StoreKey.salt] {
            records.set(key, all[key]?.value)
        }
    }

    /// Fails if the text is damaged.
    init?(text: Substring) {
        let digits = Array(text.utf8)
        let bytes = stride(from: 1, to: digits.count, by: 2).compactMap { second in
            UInt8(String(decoding: digits[(second - 1)...second], as: UTF8.self), radix: 16)
        }
        guard let first = Self.verified(bytes.prefix(LatestWrite.byteCount)),
            let rest = Self.verified(bytes.dropFirst(LatestWrite.byteCount))
        else { return nil }
        latest = LatestWrite(first.rawSpan)
        do {
            var reader = SpanReader(rest.rawSpan)
            for _ in 0..<(try reader.varint()) {
                let key = try reader.varBytes().copiedBytes()
                records.set(key, try reader.varBytes().copiedBytes())
            }
            while !reader.isAtEnd {
                memberships.append(
                    try MembershipRecordCodec.record(reader.varBytes().copiedBytes())
                )
            }
        } catch { return nil }
    }

    private static func verified(_ part: ArraySlice<UInt8>) -> [UInt8]? {
        let (checksum, body) = (Array(part.prefix(8)), Array(part.dropFirst(8)))
        return !body.isEmpty && checksum.rawSpan[word: 0] == XXH64.hash(body) ? body : nil
    }

    fileprivate static func digits(of body: ByteWriter) -> [UInt8] {
        var part = ByteWriter(reserving: 8 + body.count)
        part.integer(XXH64.hash(body.bytes))
        part.append(body.bytes)
        return Hexadecimal.digits(part.bytes)
    }

    var text: String {
        var body = ByteWriter()
        body.varint(UInt64(records.all.count))
        for record in records.all {
            body.varBytes(record.key)
            body.varBytes(record.value)
        }
        for record in memberships { body.varBytes(MembershipRecordCodec.body(record)) }
        return String(decoding: latest.digits + Self.digits(of: body), as: UTF8.self)
    }
}

/// The log after its last durable write. It has a fixed length, and lies in the marker's first
/// sector, so that each write can replace it.
///
///     | checksum | number | term | vote | base: term, index | end: term, index
///     | segment | its slot: place, length |                                  8 bytes each
package struct LatestWrite: Hashable, Sendable {
    fileprivate static let byteCount = 11 * 8

    let number: UInt64
    let term: Term
    let vote: NodeID?
    /// The entry before the log's first one, and the last one.
    let base: LogPosition
    let end: LogPosition
    let segment: UInt64
    /// The segment's slot, without its key.
    let slot: Slot

    init(_ commit: LogCommit, segment: UInt64, slot: Slot) {
        (number, term, vote) = (commit.transaction, commit.hardState.term, commit.hardState.vote)
        (base, end, self.segment) = (commit.base, commit.end, segment)
        self.slot = Slot(key: 0, place: slot.place, byteCount: slot.byteCount)
    }

    fileprivate init(_ body: RawSpan) {
        (number, term) = (body[word: 0], Term(body[word: 8]))
        vote = body[word: 16] == 0 ? nil : NodeID(body[word: 16])
        base = LogPosition(term: Term(body[word: 24]), index: LogIndex(body[word: 32]))
        end = LogPosition(term: Term(body[word: 40]), index: LogIndex(body[word: 48]))
        segment = body[word: 56]
        slot = Slot(
            key: 0,
            place: Int(clamping: body[word: 64]),
            byteCount: Int(clamping: body[word: 72])
        )
    }

    var digits: [UInt8] {
        var body = ByteWriter(reserving: Self.byteCount)
        for word in [
            number, term.rawValue, vote?.rawValue ?? 0, base.term.rawValue, base.index.rawValue,
            end.term.rawValue, end.index.rawValue, segment, UInt64(slot.place),
            UInt64(slot.byteCount),
        ] { body.integer(word) }
        return LogSummary.digits(of: body)
    }

    /// Whether the term or the vote was stored after this hard state.
    func isLater(than other: HardState) -> Bool {
        term > other.term || term == other.term && vote != nil && other.vote == nil
    }
}
