import Bytes
import ChangeRecords
import LogCommands
import Platform
import Testing

@testable import HistoryStore

/// The records that a cluster's entries yield: every third entry changes nothing.
struct Changes {
    var valueBytes = 100
    /// The leader's clock at an index.
    var time: (UInt64) -> Int64 = { _ in ScratchHistory.start }

    func slice(after: UInt64, through: UInt64) -> HistorySlice {
        var writer = RecordWriter()
        for index in (after + 1)...through where !index.isMultiple(of: 3) {
            let key = Array("key/\(index)".utf8)
            let value = [UInt8](repeating: UInt8(truncatingIfNeeded: index), count: valueBytes)
            writer.beginEntry(index: index, header: CommandHeader(timeMilliseconds: time(index)))
            writer.setKey(
                key.rawSpan,
                value: value.rawSpan,
                flags: 0,
                session: RawSpan(),
                lockIndex: 0,
                createIndex: index,
                previousIndex: 0
            )
            writer.endEntry()
        }
        return HistorySlice(after: after, through: through, records: writer.records)
    }
}

/// A history in a temporary directory, with a clock and a disk that the test sets.
final class ScratchHistory {
    static let start: Int64 = 1_800_000_000_000

    let path: String
    var retention: HistoryRetention
    var changes: Changes
    var owner: [UInt8] = [1]
    var now = start
    private var bootTime = start
    var freeBytes = Int.max
    private(set) var applied: UInt64 = 0
    private(set) var history = History.off
    private var writer = HistoryWriter(.off)

    init(seconds: Int = 86_400, bytes: Int = 1 << 20, changes: Changes = Changes()) throws {
        path = try FileSystem.makeTemporaryDirectory("roost-history")
        retention = HistoryRetention(seconds: seconds, bytes: bytes)
        // Several files take few records.
        retention.segmentBytes = bytes / 32
        self.changes = changes
        try reopen()
    }

    deinit { try? FileSystem.removeDirectory(path) }

    /// Starts anew without a clean stop.
    func reopen(applied: UInt64? = nil, replayThrough: UInt64 = 0) throws {
        self.applied = applied ?? self.applied
        history = History(
            directory: path,
            owner: owner,
            applied: self.applied,
            replayThrough: replayThrough,
            retention: retention,
            now: now,
            wake: {}
        )
        writer = HistoryWriter(history)
        tend()
    }

    var monotonic: Int64 { now - bootTime }

    /// Sets the wall clock, while no time passes.
    func stepClock(by milliseconds: Int64) {
        now += milliseconds
        bootTime += milliseconds
        tend()
    }

    func tend() {
        while history.upkeep.run(now: now, monotonic: monotonic, freeBytes: freeBytes) {}
    }

    /// - Returns: the index below which the batch carries previous values.
    @discardableResult
    func apply(after: UInt64, through: UInt64) -> UInt64 {
        let previousBefore = writer.begin(after: after)
        writer.append(changes.slice(after: after, through: through))
        writer.end()
        applied = through
        return previousBefore
    }

    /// In batches, with the upkeep after each.
    func apply(through: UInt64, batch: UInt64 = 10) {
        while applied < through {
            apply(after: applied, through: min(applied + batch, through))
            tend()
        }
    }

    func install(snapshotAt index: UInt64) {
        history.upkeep.trust()
        history.upkeep.stateReplaced(at: index)
        applied = index
    }

    /// Those that have frames, by their ranges.
    var files: [String] { history.upkeep.durableSizes.map(\.path) }

    var diskBytes: Int {
        get throws {
            try FileSystem.list(path).reduce(0) {
                $0 + (try FileSystem.status("\(path)/\($1)").size)
            }
        }
    }

    /// Reads forwards, and checks each slice against the entries' true records.
    /// - Returns: the index that it reached, and what stopped it.
    func read(after: UInt64) -> (index: UInt64, end: HistoryRead) {
        var index = after
        while true {
            let read = history.read(after: index, through: applied)
            guard case .slice(let slice) = read else { return (index, read) }
            #expect(slice.through <= applied)
            #expect(slice == changes.slice(after: index, through: slice.through))
            index = slice.through
        }
    }

    /// The same backwards.
    func read(backFrom through: UInt64) -> (index: UInt64, end: HistoryRead) {
        var index = through
        while true {
            let read = history.read(backFrom: index)
            guard case .slice(let slice) = read else { return (index, read) }
            #expect(slice == changes.slice(after: slice.after, through: index))
            index = slice.after
        }
    }

    func hasAll(after: UInt64 = 0) -> Bool {
        history.obstacle(after: after) == nil && read(after: after) == (applied, .end)
    }

    func flipBit(in file: String, at offset: Int) throws {
        let handle = try File(file, .readWrite)
        let flipped = [try handle.read(at: offset, count: 1)[0] ^ 0x10]
        try handle.write(flipped.rawSpan, at: offset)
    }
}
