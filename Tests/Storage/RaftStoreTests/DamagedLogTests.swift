import Bytes
import Platform
import Testing

@testable import Raft
@testable import RaftStore

/// What a start makes of a log that does not open, and what a running server finds in it.
@Suite struct DamagedLogTests {
    private let directory = ScratchDirectory()
    private var path: String { "\(directory.path)/wal" }

    private static let three = MembershipRecord(
        index: LogIndex(2),
        membership: Membership(voters: [NodeID(1), NodeID(2), NodeID(3)])
    )

    /// Entries 1 to 4 in a write each, of which the second adds two voters to a cluster.
    private static func writes(isCluster: Bool = true) -> [LogWrite] {
        var writes = (1...4).map { write(entries($0...$0)) }
        if isCluster { writes[1].memberships = Sample.memberships + [three] }
        return writes
    }

    /// - Returns: the place of each write's frame.
    private func store(_ writes: [LogWrite], closes: Bool = false) throws -> [Range<Int>] {
        var places: [Range<Int>] = []
        try Sample.withNewLog(directory) { log in
            for write in writes {
                try log.write(write)
                places.append(try LastFrame.place(in: path))
            }
            if closes { try log.close() }
        }
        return places
    }

    private func flip(_ place: Int) throws {
        let file = try File("\(path)/data.mdb", .readWrite)
        let bytes = [try file.read(at: place, count: 1)[0] ^ 1]
        try file.write(bytes.rawSpan, at: place)
    }

    private func position(_ index: UInt64, term: UInt64 = 1) -> LogPosition {
        LogPosition(term: Term(term), index: LogIndex(index))
    }

    private func repair(behind state: LogPosition?) throws -> (
        log: WriteAheadLog, forgotten: LogPosition?
    ) {
        #expect(throws: StoreError.self) { try WriteAheadLog.open(path, settings: Sample.settings) }
        let damaged = try DamagedLog(in: path, applied: nil)
        let repair = try damaged.repair(behind: state)
        try damaged.perform(repair, in: path, settings: Sample.settings)
        #expect(try InspectedLog(directory: path, isServed: false).verify().damage == [])
        return (try WriteAheadLog.open(path, settings: Sample.settings), repair.forgotten)
    }

    private func refusal(behind state: LogPosition?) -> String {
        let error = #expect(throws: StoreError.self) {
            try DamagedLog(in: path, applied: nil).repair(behind: state)
        }
        return error?.description ?? ""
    }

    @Test(arguments: [0, 9, 17, 26, 31, 33, 60])
    func `a covered entry is dropped, and later ones and its membership stay`(byte: Int) throws {
        let places = try store(Self.writes())
        try flip(places[1].lowerBound + byte)
        let (log, forgotten) = try repair(behind: position(2))
        #expect(forgotten == nil)
        #expect(try HeldEntries(log) == HeldEntries(first: 3, entries(3...3) + entries(4...4)))
        #expect(log.memberships.last == Self.three)
        #expect(log.hardState == HardState(term: Term(1), vote: NodeID(1), commit: LogIndex(2)))
    }

    @Test func `later entries are left to the others, with the vote and the log's end kept`() throws
    {
        let places = try store(Self.writes())
        try flip(places[2].lowerBound + 50)
        let (log, forgotten) = try repair(behind: position(1))
        #expect(forgotten == position(4))
        #expect(try HeldEntries(log) == HeldEntries(first: 2, entries(2...2)))
        #expect(log.memberships.last == Self.three)
        #expect(log.hardState.vote == NodeID(1))
    }

    @Test func `entries that the damaged write has replaced do not come back`() throws {
        let later = [
            write(entries(3...4, term: 2), term: 2), write(entries(5...5, term: 2), term: 2),
        ]
        let places = try store(Self.writes() + later)
        try flip(places[4].lowerBound + 50)
        let (log, forgotten) = try repair(behind: position(2))
        #expect(try log.lastIndex() == LogIndex(2))
        #expect(forgotten == position(5, term: 2))
    }

    @Test func `a single server gives up no entry that its state lacks`() throws {
        let places = try store(Self.writes(isCluster: false))
        try flip(places[2].lowerBound + 50)
        #expect(refusal(behind: position(2)).contains("no quorum"))
        #expect(try repair(behind: position(3)).log.lastIndex() == LogIndex(4))
    }

    @Test func `a state of another history is refused`() throws {
        let places = try store(Self.writes() + [write([], term: 3)])
        try flip(places[0].lowerBound + 50)
        for state in [position(3, term: 2), position(5)] {
            #expect(refusal(behind: state).contains("does not belong"))
        }
    }

    @Test func `a lost last write keeps its vote`() throws {
        var vote = write([], term: 2)
        vote.hardState.vote = NodeID(3)
        let places = try store(Self.writes() + [vote])
        let zeros = [UInt8](repeating: 0, count: places[4].count)
        try File("\(path)/data.mdb", .readWrite).write(zeros.rawSpan, at: places[4].lowerBound)
        let (log, forgotten) = try repair(behind: position(4))
        #expect(log.hardState.term == Term(2) && log.hardState.vote == NodeID(3))
        #expect(forgotten == nil)
    }

    @Test(arguments: [0, 100, 4_096, 8_192 + 300, 1 << 20])
    func `a truncated file is replaced, and its end is known`(byteCount: Int) throws {
        _ = try store(Self.writes())
        try File("\(path)/data.mdb", .readWrite).truncate(to: byteCount)
        let (log, forgotten) = try repair(behind: nil)
        #expect(log.identity == Sample.identity && log.hardState.vote == NodeID(1))
        #expect(try forgotten == position(4) || log.lastIndex() == LogIndex(4))
    }

    @Test func `a single server loses nothing by damage to any of LMDB's pages`() throws {
        _ = try store(Self.writes(isCluster: false))
        let file = "\(path)/data.mdb"
        let (table, kept) = (try LogTableContents.read(file), "\(directory.path)/kept")
        let summary = try IntegrityMarker(directory: path).read().summary
        try FileSystem.copy(file, to: kept)
        let pages = [0, 1, table.meta.main.root, table.meta.free.root].map(Int.init)
        let places = pages.map { $0 * table.meta.pageBytes }
        for place in places + [table.slots[0].place - PageBytes.headerBytes] {
            try FileSystem.remove(file)
            try FileSystem.copy(kept, to: file)
            try IntegrityMarker(directory: path).mark(.open, summary: summary)
            try flip(place)
            let (log, forgotten) = try repair(behind: nil)
            #expect(try forgotten == nil && log.lastIndex() == LogIndex(4), "byte \(place)")
        }
    }

    /// The file was truncated under a running server, which took a snapshot and went on.
    @Test func `writes behind a hole are kept if a snapshot covers the hole`() throws {
        let places = try store(Self.writes(isCluster: false))
        let zeros = [UInt8](repeating: 0, count: places[1].upperBound)
        try File("\(path)/data.mdb", .readWrite).write(zeros.rawSpan, at: 0)
        #expect(refusal(behind: nil).contains("no quorum"))
        let repair = try DamagedLog(in: path, applied: nil).repair(behind: nil) { position(2) }
        #expect(repair.base == position(2) && repair.lastIndex == LogIndex(4))
        #expect(repair.forgotten == nil)
    }

    @Test func `after a power cut a truncated file may lack a vote`() throws {
        let places = try store(Self.writes())
        try cutPower()
        try File("\(path)/data.mdb", .readWrite).truncate(to: places[3].upperBound)
        #expect(refusal(behind: position(4)).contains("vote are lost"))
    }

    @Test func `a marker that is behind the state does not say where the log ends`() throws {
        let places = try store(Self.writes())
        try flip(places[3].lowerBound + 50)
        let applied = AppliedPosition(index: LogIndex(5), term: Term(1), mayBeTorn: false)
        #expect(throws: StoreError.database("the term and the vote are lost")) {
            try DamagedLog(in: path, applied: applied).repair(behind: position(2))
        }
    }

    private func cutPower() throws {
        let summary = try IntegrityMarker(directory: path).read().summary
        try IntegrityMarker(directory: path, bootID: "earlier").mark(.open, summary: summary)
    }

    @Test func `after a power cut the marker's vote does not count`() throws {
        let places = try store(Self.writes())
        try cutPower()
        try flip(places[3].lowerBound + 50)
        #expect(refusal(behind: position(4)).contains("vote are lost"))
    }

    @Test func `after a clean stop no frame is needed if the state has all entries`() throws {
        let places = try store(Self.writes(isCluster: false), closes: true)
        let start = try LogTableContents.read("\(path)/data.mdb").slots[0].place
        let zeros = [UInt8](repeating: 0, count: places[3].upperBound + 200 - start)
        try File("\(path)/data.mdb", .readWrite).write(zeros.rawSpan, at: start)
        let (log, forgotten) = try repair(behind: position(4))
        #expect(forgotten == nil && log.memberships == Sample.memberships)
        #expect(try HeldEntries(log) == HeldEntries(first: 5, []))
    }

    @Test func `a summary with a changed digit is not used`() throws {
        _ = try store(Self.writes())
        let summary = try #require(try IntegrityMarker(directory: path).read().summary)
        #expect(summary.latest.end == position(4) && summary.memberships.last == Self.three)
        #expect(LogSummary(text: summary.text[...]) == summary)
        for place in summary.text.indices {
            var text = summary.text
            text.replaceSubrange(place...place, with: text[place] == "0" ? "1" : "0")
            #expect(LogSummary(text: text[...]) == nil)
        }
    }

    // MARK: While the log is open

    private func scan(_ log: WriteAheadLog, bytesMax: Int) throws {
        let committed = log.committed(through: .zero, in: .zero)
        var scan = LogScan(of: committed)
        while case let progress = try scan.advance(bytesMax: bytesMax, in: committed),
            progress != .complete
        {
            if case .damaged(let segment, let reason) = progress {
                log.noteDamage(inSegment: segment, reason: reason)
            }
        }
    }

    @Test(arguments: [1, 150, 1 << 20], [0, 26, 50])
    func `a scan finds damage, which ends with a snapshot that covers its segment`(
        step: Int,
        byte: Int
    ) throws {
        let places = try store(Self.writes())
        let log = try WriteAheadLog.open(path, settings: Sample.settings)
        try scan(log, bytesMax: step)
        #expect(log.damage == nil)
        try flip(places[2].lowerBound + byte)
        try scan(log, bytesMax: step)
        #expect(log.damage?.stage == .open(last: LogIndex(4)) && !log.hasGarbage)
        try log.record(Sample.manifest(LogIndex(4), term: Term(1)))
        try log.collectGarbage()
        try log.write(write(entries(5...5)))
        #expect(log.damage?.stage == .closed(last: LogIndex(4)))
        try log.compact(upTo: LogIndex(4))
        try log.collectGarbage()
        #expect(log.damage?.stage == .dropped)
        #expect(try InspectedLog(directory: path, isServed: false).verify().damage == [])
    }

    @Test func `a compaction that ends at a damaged entry is left out`() throws {
        let places = try store(Self.writes())
        let log = try WriteAheadLog.open(path, settings: Sample.settings)
        try flip(places[1].lowerBound + 50)
        log.compact(upToCheckpoint: LogIndex(2))
        try log.write(write(entries(5...5)))
        #expect(try log.firstIndex() == LogIndex(1) && log.damage != nil)
    }

    @Test func `repairs count for a day, across restarts, or until their file is deleted`() throws {
        try RepairRecord(directory: directory.path).add(.log, now: 1_000)
        let record = try RepairRecord(directory: directory.path)
        try record.add(.state, now: 2_000)
        #expect(record.recent(now: 3_000) == [.log, .state])
        #expect(record.recent(now: 1_001 + RepairRecord.keptMilliseconds) == [.state])
        try FileSystem.remove(record.path)
        record.forgetIfDeleted()
        #expect(record.recent(now: 3_000) == [])
    }
}

/// The entries of a log, and where it begins.
private struct HeldEntries: Equatable {
    let first: LogIndex
    let entries: [Entry]

    init(first: UInt64, _ entries: [Entry]) {
        (self.first, self.entries) = (LogIndex(first), entries)
    }

    init(_ log: WriteAheadLog) throws {
        first = try log.firstIndex()
        entries = try log.entries(from: first, to: log.lastIndex().next, bytesMax: .max)
    }
}
