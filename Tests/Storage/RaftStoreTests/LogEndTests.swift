import Bytes
import Platform
import Testing

@testable import Raft
@testable import RaftStore

/// Damage at the end of a log was always taken for a write that a crash had cut short, and
/// acknowledged entries were dropped with it.
@Suite struct LogEndTests {
    private let directory = ScratchDirectory()
    private var path: String { "\(directory.path)/wal" }

    /// Leaves a log as a power cut does, with entry 1 and then entry 2 in a write each.
    /// - Parameter isNoted: whether the marker knows of the last write, as after a process's crash.
    /// - Returns: where the last write is.
    private func crash(lastBytes: Int, closes: Bool = false, isNoted: Bool = false) throws
        -> Range<Int>
    {
        var place = 0..<0
        try Sample.withNewLog(directory) { log in
            try log.write(write(entries(1...1)))
            let marker = try #require(try FileSystem.contents("\(path)/trust"))
            try log.write(write(entries(2...2, bytes: lastBytes)))
            place = try LastFrame.place(in: path)
            if !isNoted { try File("\(path)/trust", .readWrite).write(marker.rawSpan, at: 0) }
            if closes { try log.close() }
        }
        return place
    }

    private func fill(_ places: Range<Int>, with byte: UInt8) throws {
        let bytes = [UInt8](repeating: byte, count: places.count)
        try File("\(path)/data.mdb", .readWrite).write(bytes.rawSpan, at: places.lowerBound)
    }

    private func flip(bit: Int, at place: Int) throws {
        let byte = try File("\(path)/data.mdb", .readOnly).read(at: place, count: 1)[0]
        try fill(place..<(place + 1), with: byte ^ (1 << bit))
    }

    private func open(applied: AppliedPosition? = nil) throws(StoreError) -> WriteAheadLog {
        try WriteAheadLog.open(path, settings: Sample.settings, bootID: "next", applied: applied)
    }

    /// Whether both the start and an inspection find damage.
    private func isRefused(applied: AppliedPosition? = nil) throws -> Bool {
        let verdict = try InspectedLog(directory: path, isServed: false).verify(applied: applied)
        do throws(StoreError) {
            _ = try open(applied: applied)
            return false
        } catch { return !error.damage.isEmpty && !verdict.damage.isEmpty }
    }

    private func sector(behind place: Int) -> Range<Int> {
        DiskUnits.sectorEnd(of: place)..<(DiskUnits.sectorEnd(of: place) + DiskUnits.sectorBytes)
    }

    @Test func `no flipped bit of a last write within one sector passes for a torn write`() throws {
        let last = try crash(lastBytes: 40)
        try #require(last.upperBound <= DiskUnits.sectorEnd(of: last.lowerBound))
        // Every bit of the length, and one of every other byte but the padding.
        let bits = (24..<28).flatMap { byte in (0..<8).map { (byte, $0) } }
        for (byte, bit) in bits + stride(from: 0, to: last.count - 7, by: 5).map({ ($0, $0 % 8) }) {
            try flip(bit: bit, at: last.lowerBound + byte)
            #expect(try isRefused(), "byte \(byte), bit \(bit)")
            try flip(bit: bit, at: last.lowerBound + byte)
        }
        #expect(try open().lastIndex() == LogIndex(2))
    }

    @Test func `a bad write in one block is torn only if a sector of it is missing`() throws {
        let last = try crash(lastBytes: 2_000)
        try flip(bit: 0, at: last.upperBound - 100)
        #expect(try isRefused())
        try fill(sector(behind: last.lowerBound), with: 0)
        let log = try open()
        #expect(log.recovery.outcome == .fellBack)
        #expect(try log.lastIndex() == LogIndex(1))
    }

    @Test func `an acknowledged write that spans blocks is not torn`() throws {
        let last = try crash(lastBytes: 6_000, isNoted: true)
        try flip(bit: 0, at: last.upperBound - 100)
        #expect(try isRefused())
        try fill(last, with: 0)
        #expect(try isRefused())
    }

    @Test func `a copy of a running log opens although its marker was copied later`() throws {
        let (file, copy) = ("\(path)/data.mdb", "\(path)/copy")
        try Sample.withNewLog(directory) { log in
            try log.write(write(entries(1...1)))
            try FileSystem.copy(file, to: copy)
            try log.write(write(entries(2...2)))
        }
        try FileSystem.rename(copy, to: file)
        #expect(try open().lastIndex() == LogIndex(1))
    }

    @Test func `a last write whose start is overwritten is damage`() throws {
        let last = try crash(lastBytes: 40)
        try fill(last, with: 0xa5)
        #expect(try isRefused())
    }

    @Test(arguments: [0, 0xa5] as [UInt8], [true, false])
    func `a log that was closed has no torn write`(byte: UInt8, namesWrite: Bool) throws {
        let last = try crash(lastBytes: 6_000, closes: true)
        // As version 0.6.0 marks it.
        if !namesWrite { try IntegrityMarker(directory: path).markClean() }
        let block = DiskUnits.blockBoundary(from: last.lowerBound)
        try fill(block..<(block + DiskUnits.blockBytes), with: byte)
        #expect(try isRefused())
    }

    @Test func `a write that was there at the last start is not torn`() throws {
        let last = try crash(lastBytes: 40)
        _ = try open()
        try fill(last, with: 0)
        #expect(try isRefused())
    }

    @Test(arguments: [true, false])
    func `a write that the state has applied is not torn`(stateMayBeTorn: Bool) throws {
        let last = try crash(lastBytes: 6_000)
        try flip(bit: 0, at: last.upperBound - 100)
        var applied = AppliedPosition(index: LogIndex(2), term: Term(1), mayBeTorn: stateMayBeTorn)
        #expect(try isRefused(applied: applied))
        applied.index = LogIndex(1)
        #expect(try open(applied: applied).recovery.outcome == .fellBack)
    }

    @Test func `garbage in a torn state does not stop the start`() throws {
        _ = try crash(lastBytes: 40)
        for (index, term) in [(UInt64.max, 1), (3, UInt64.max), (3, 0)] as [(UInt64, UInt64)] {
            let applied = AppliedPosition(index: LogIndex(index), term: Term(term), mayBeTorn: true)
            #expect(try open(applied: applied).lastIndex() == LogIndex(2))
        }
    }

    @Test func `a write is not torn if another was begun behind it`() throws {
        let before = try crash(lastBytes: 6_000)
        try open().write(write(entries(3...3, bytes: 6_000)))
        let last = try LastFrame.place(in: path)
        try FileSystem.remove("\(path)/trust")
        try fill(sector(behind: before.lowerBound), with: 0)
        try fill(sector(behind: last.lowerBound), with: 0)
        #expect(try isRefused())
    }

    /// The first one left its later sectors, so that the second seemed to lack none.
    @Test func `a torn write on top of a torn write is torn`() throws {
        let last = try crash(lastBytes: 2_000)
        try fill(last.lowerBound..<DiskUnits.sectorEnd(of: last.lowerBound), with: 0)
        let second = sector(behind: last.lowerBound)
        var (old, marker): ([UInt8], [UInt8]?) = ([], nil)
        do {
            let log = try open()
            marker = try FileSystem.contents("\(path)/trust")
            old = try File("\(path)/data.mdb", .readOnly).read(at: second.lowerBound, count: 512)
            try log.write(write(entries(2...2, term: 2, bytes: 2_000), term: 2))
        }
        try File("\(path)/data.mdb", .readWrite).write(old.rawSpan, at: second.lowerBound)
        // The marker gets a new term only after its write is durable.
        try FileSystem.replace("\(path)/trust", with: #require(marker), in: path)
        #expect(try open().lastIndex() == LogIndex(1))
    }

    /// Checksums hold, so only the invariants can find it; they must not trap.
    @Test(arguments: [(5, 5), (3, 9), (UInt64.max, UInt64.max)] as [(UInt64, UInt64)])
    func `a whole frame that does not continue the log is damage`(
        index: UInt64,
        lastIndex: UInt64
    ) throws {
        let last = try crash(lastBytes: 40)
        let table = try LogTableContents.read("\(path)/data.mdb")
        let file = try SegmentFile("\(path)/data.mdb", salt: table.records.salt)
        let segments = try LoadedLog.load(file, table.slots, isTrusted: true).segments
        var commit = segments.commit
        commit.transaction += 1
        commit.lastIndex = LogIndex(lastIndex)
        var writer = LogFrameWriter()
        _ = writer.encode(
            commit,
            [Entry(index: LogIndex(index), term: Term(1), payload: [1])],
            at: segments.newest.end,
            mark: file.mark(of: 1),
            previous: segments.newest.chain
        )
        let frame = writer.bytes
        try File("\(path)/data.mdb", .readWrite).write(frame.rawSpan, at: last.upperBound)
        #expect(try isRefused())
    }
}
