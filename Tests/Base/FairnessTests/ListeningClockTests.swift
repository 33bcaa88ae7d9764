import Clocks
import Testing
import TimeLiterals

@testable import Fairness

@Suite struct ListeningClockTests {
    /// When a timeout of 4 s ends, if the clock's owner runs at these times.
    private func end(at times: some Sequence<Int64>) -> Int64? {
        var clock = ListeningClock()
        return times.first { time in
            clock.advance(to: MonotonicTime(time), every: 100)
            return clock.silence(since: 0, until: MonotonicTime(time)) >= 4_000
        }
    }

    @Test(arguments: [(100, 4_000), (500, 4_000), (20_000, 25_000), (3_600_000, 3_605_000)])
    func `a late turn and the recovery after it do not count`(gap: Int64, expected: Int64) {
        #expect(end(at: [0] + stride(from: gap, to: gap + 9_000, by: 100)) == expected)
    }

    @Test func `a timeout ends two minutes late if every turn is late`() {
        #expect(end(at: stride(from: 0, to: 900_000, by: 2_000)) == 124_000)
    }

    /// The recovery after each pause once lasted until the next, and no timeout ended.
    @Test(arguments: [(700, 800), (600, 300), (5_000, 900), (700, 1_100)] as [(Int64, Int64)])
    func `the running time between pauses counts, but for one recovery`(pause: Int64, run: Int64)
        throws
    {
        let times = (0..<100).flatMap { round in
            stride(from: Int64(0), through: run, by: 100).map { Int64(round) * (pause + run) + $0 }
        }
        let time = try #require(end(at: times))
        #expect(time - time / (pause + run) * pause == 5_000)
    }

    @Test func `a client that was in time has a second after each pause`() {
        let before = Array(stride(from: Int64(0), through: 2_000, by: 100))
        let between = Array(stride(from: Int64(12_000), through: 13_900, by: 100))
        #expect(end(at: before + between + stride(from: 30_000, to: 40_000, by: 100)) == 31_100)
    }

    @Test func `only the time after a renewal extends its timeout`() {
        var clock = ListeningClock()
        clock.advance(to: 10_000, every: 100)
        clock.excuse(since: 2_000)
        #expect(clock.excused(since: 0, until: 30_000) == 9_000)
        #expect(clock.excused(since: 7_000, until: 10_000) == 3_000)
        #expect(clock.excused(since: 11_000, until: 30_000) == 0)
    }

    @Test(arguments: [(499, false), (500, true), (120_000, true), (120_001, false)])
    func `a thread is busy until it counts as hung`(late: Int64, isBusy: Bool) {
        #expect(ListeningClock.isBusy(since: 0, now: MonotonicTime(late)) == isBusy)
    }

    @Test(arguments: [(3_000, 2_550), (5, nil)] as [(Int64, Int64?)])
    func `a late loop has worked only if it has computed`(processorTime: Int64, found: Int64?) {
        var finder = LongWorkFinder()
        _ = finder.ran(at: 0, every: 450, processorTime: 0, suspect: nil)
        let work = finder.ran(at: 3_000, every: 450, processorTime: processorTime, suspect: nil)
        #expect(work?.milliseconds == found)
    }
}
