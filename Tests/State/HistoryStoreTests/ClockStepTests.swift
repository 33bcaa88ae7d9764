import Testing

@testable import HistoryStore

/// A clock that was a day ahead for some seconds erased all history.
@Suite struct ClockStepTests {
    private let node: ScratchHistory
    private let hour: Int64 = 3_600_000

    init() throws { node = try ScratchHistory() }

    private func pass(_ milliseconds: Int64) {
        node.now += milliseconds
        node.tend()
    }

    @Test(arguments: [12, 25, 9_000, -25] as [Int64])
    func `a step that is taken back costs no records`(hours: Int64) throws {
        node.apply(through: 20)
        pass(20 * hour)
        node.stepClock(by: hours * hour)
        node.apply(through: 40)
        pass(2 * hour)
        node.stepClock(by: -hours * hour)
        node.apply(through: 60)
        #expect(node.hasAll() && node.history.status.cutAt == nil)
        pass(48 * hour)
        #expect(try node.diskBytes == 0)
    }

    @Test func `records expire at their true age after a step that lasts`() {
        node.apply(through: 20)
        pass(12 * hour)
        node.stepClock(by: 9_000 * hour)
        node.apply(through: 40)
        for (pause, oldest) in [(12 * hour, 0), (1, 20), (12 * hour - 1, 20), (1, 40)] {
            pass(pause)
            #expect(Int(node.history.oldest) == oldest)
        }
    }

    @Test(arguments: [0, 500, 1_000] as [UInt64], [false, true])
    func `a start gives the clock an hour to be corrected`(applied: UInt64, isWrong: Bool) throws {
        node.apply(through: 1_000)
        node.now += 48 * hour
        try node.reopen(applied: applied, replayThrough: 1_000)
        node.apply(through: 1_000)
        pass(hour - 1)
        #expect(node.hasAll())
        if isWrong { node.stepClock(by: -48 * hour) }
        pass(1)
        #expect(node.history.oldest == (isWrong ? 0 : 1_000))
    }

    @Test(arguments: [2, -9_000] as [Int64])
    func `the reach is true after a first start with a wrong clock`(hours: Int64) throws {
        node.stepClock(by: hours * hour)
        try node.reopen()
        node.apply(through: 20)
        pass(5_000)
        node.stepClock(by: -hours * hour)
        node.apply(through: 40)
        pass(30_000)
        #expect(node.hasAll() && node.history.status.oldestTime == ScratchHistory.start)
        guard hours > 0 else { return }
        try node.reopen()
        #expect(node.history.status.oldestTime == ScratchHistory.start + 5_000)
    }
}
