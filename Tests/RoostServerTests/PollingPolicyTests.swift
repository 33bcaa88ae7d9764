import Testing

@testable import RoostServer

@Suite struct PollingPolicyTests {
    @Test func `only close inputs and small commits are polled for`() {
        var policy = PollingPolicy()
        #expect(policy.deadline(now: 0) == nil)
        policy.waited(microseconds: 150)
        #expect(policy.deadline(now: 1_000) == 1_200)
        policy.stored(entries: 500)
        #expect(policy.deadline(now: 1_000) == nil)
        policy.stored(entries: 1)
        #expect(policy.deadline(now: 1_000) == 1_200)
        policy.waited(microseconds: 250)
        #expect(policy.deadline(now: 1_000) == nil)
    }

    @Test(arguments: [(-100, 0), (400, 0), (3_000, 150_000), (60_000_000, 1_000_000)])
    func `polling that ended late is paused`(late: Int64, pause: Int64) {
        var policy = PollingPolicy()
        let now = 1_000 + late
        policy.polled(until: 1_000, now: now)
        policy.waited(microseconds: 50)
        #expect((policy.deadline(now: now + pause - 1) == nil) == (pause > 0))
        #expect(policy.deadline(now: now + pause) != nil)
    }
}
