import Platform
import Testing

@testable import HistoryStore

/// Wrong clocks, and files that cannot be used.
@Suite struct MishapTests {
    private let node: ScratchHistory
    private let day: Int64 = 86_400_000

    init() throws { node = try ScratchHistory() }

    @Test func `a leader's clock that is days behind expires nothing, also in a replay`() throws {
        node.changes.time = { [day] _ in ScratchHistory.start - 3 * day }
        node.apply(through: 1_000)
        #expect(node.hasAll())
        try node.reopen(applied: 0, replayThrough: 1_000)
        node.apply(through: 1_000)
        #expect(node.hasAll())
    }

    @Test(arguments: [0, 100] as [UInt64])
    func `records of two clocks in turn share a file`(replayThrough: UInt64) throws {
        try node.reopen(replayThrough: replayThrough)
        node.changes.time = { [day] in ScratchHistory.start + ($0.isMultiple(of: 2) ? day : -9) }
        node.apply(through: 100, batch: 1)
        #expect(node.files.count == 1)
    }

    @Test(arguments: [10, 20] as [UInt64])
    func `a file from the future expires`(last: UInt64) throws {
        node.stepClock(by: 1_000 * day)
        node.apply(through: 10)
        node.stepClock(by: -1_000 * day)
        node.apply(through: last)
        #expect(node.hasAll())
        node.now += day + 1
        node.tend()
        #expect(try node.diskBytes == 0)
    }

    @Test func `a start with a clock at 1970 expires nothing`() throws {
        node.apply(through: 1_000)
        node.now = 0
        try node.reopen()
        node.apply(through: 1_010)
        node.stepClock(by: ScratchHistory.start)
        #expect(node.hasAll())
    }

    @Test func `the open file grows while no other can be created`() throws {
        node.apply(after: 0, through: 10)
        let moved = node.path + ".moved"
        try FileSystem.rename(node.path, to: moved)
        _ = try File(node.path, .new)
        node.apply(through: 1_000)
        #expect(node.hasAll())
        #expect(node.files.count == 1)
        #expect(node.history.status.counts.failures > 0)
        try FileSystem.remove(node.path)
        try FileSystem.rename(moved, to: node.path)
        node.apply(through: 1_020)
        #expect(node.hasAll())
        #expect(node.files.count == 2)
    }

    @Test func `files take a small share of the descriptors`() throws {
        node.retention = HistoryRetention(seconds: 86_400, bytes: 1 << 20, openFilesMax: 64)
        try node.reopen()
        node.apply(through: 5_000)
        #expect(node.files.count == 4)
    }

    @Test func `what cannot be read at a start is reported, and stays`() throws {
        node.apply(through: 100)
        let stray = node.path + "/77.changes"
        _ = try FileSystem.makeDirectory(stray)
        try node.reopen()
        node.apply(through: 1_000)
        #expect(node.hasAll())
        let notices = node.history.upkeep.takeNotices()
        #expect(
            notices.map { if case .unreadable(stray, _) = $0 { true } else { false } } == [true]
        )
        try FileSystem.removeDirectory(stray)
    }

    @Test func `without its directory history starts paused`() throws {
        try FileSystem.removeDirectory(node.path)
        _ = try File(node.path, .new)
        try node.reopen()
        node.apply(through: 10)
        #expect(node.history.status.isPaused)
        #expect(node.history.obstacle(after: 0) == .tooOld(oldest: 10))
        #expect(node.history.upkeep.takeNotices().count == 1)
        try FileSystem.remove(node.path)
    }

    @Test func `history gives way only on its own device`() throws {
        node.apply(through: 1_000)
        node.history.upkeep.freeSpace(byteCount: 1, at: "/proc")
        #expect(node.hasAll())
        node.history.upkeep.freeSpace(byteCount: 1, at: node.path + "/..")
        #expect(node.history.oldest > 0)
    }
}
