import Bytes
import Clocks
import LogCommands
import Testing
import TimeLiterals

@testable import Replica

@Suite struct StampClockTests {
    private let hour: Int64 = 3_600_000

    /// The time by which a leader's command measures lock-delays.
    private func stamp(by clock: inout StampClock, at now: Int64, level: ClusterLevel = .thirteen)
        -> Int64?
    {
        var payload = DestroyConsulSession(id: "s").encode(CommandHeader())
        clock.stamp(&payload, now: MonotonicTime(now), wall: WallTime(99 * hour), level: level)
        return CommandHeader.steadyTime(of: payload.rawSpan)
    }

    @Test func `the first term begins by the wall clock and goes on at the monotonic one's pace`() {
        var clock = StampClock()
        clock.run(now: 10)
        clock.beginTerm(now: 1_000, wall: 5_000_000)
        #expect(stamp(by: &clock, at: 2_500) == 5_001_500)
        #expect(clock.time(now: 900) == 5_000_000, "never back")
    }

    /// With a clock that was behind, a lock stayed refused for the difference. With one that was
    /// ahead, its delay ended at the election.
    @Test(arguments: [9, 11] as [Int64])
    func `a new leader's wall clock neither extends nor ends a delay`(wallHours: Int64) {
        var clock = StampClock(newest: StampTime(10 * hour))
        clock.run(now: 1_000)
        clock.beginTerm(now: 3_000, wall: WallTime(wallHours * hour))
        #expect(stamp(by: &clock, at: 6_000) == 10 * hour + 5_000)
    }

    @Test func `a term begins at the wall clock while an earlier version may lead next`() {
        var clock = StampClock(newest: StampTime(10 * hour))
        clock.beginTerm(now: 50, wall: WallTime(11 * hour))
        #expect(stamp(by: &clock, at: 60, level: .twelve) == 11 * hour + 10)
    }

    @Test(arguments: [690_000, 710_000] as [Int64])
    func `a follower's clock keeps no drift from its leader's`(next: Int64) {
        var clock = StampClock()
        clock.follow(600_000, now: 0)
        clock.follow(StampTime(next), now: 100_000)
        clock.beginTerm(now: 101_000, wall: WallTime(hour))
        #expect(stamp(by: &clock, at: 102_000) == next + 2_000)
    }

    /// A jump at its commit would end the delays that the new leader has begun by then.
    @Test func `a leader goes on from an entry that it has not seen committed`() {
        var clock = StampClock(newest: StampTime(hour))
        clock.beginTerm(after: StampTime(2 * hour), now: 50, wall: WallTime(3 * hour))
        #expect(stamp(by: &clock, at: 60) == 2 * hour + 10)
    }

    @Test func `the state's lock-delays count if the log has no stamp`() {
        var clock = StampClock()
        clock.beginTerm(now: 50, wall: WallTime(3 * hour))
        clock.raise(to: StampTime(hour), now: 55)
        #expect(stamp(by: &clock, at: 60) == hour + 5)
    }
}
