import Platform
import Testing

@Suite struct PollingPolicyTests {
    @Test func `only close inputs are polled for`() {
        var policy = PollingPolicy(microsecondsMax: 200)
        #expect(policy.deadline(now: 0) == nil)
        policy.waited(microseconds: 150)
        #expect(policy.deadline(now: 1_000) == 1_200)
        policy.waited(microseconds: 250)
        #expect(policy.deadline(now: 1_000) == nil)
    }

    @Test func `a limit of zero turns polling off`() {
        var policy = PollingPolicy(microsecondsMax: 0)
        policy.waited(microseconds: 0)
        #expect(policy.deadline(now: 0) == nil)
    }

    @Test(arguments: [(-100, 0), (400, 0), (3_000, 150_000), (60_000_000, 1_000_000)])
    func `polling that ended late is paused`(late: Int64, pause: Int64) {
        var policy = PollingPolicy(microsecondsMax: 200)
        let now = 1_000 + late
        policy.polled(until: 1_000, now: now)
        policy.waited(microseconds: 50)
        #expect((policy.deadline(now: now + pause - 1) == nil) == (pause > 0))
        #expect(policy.deadline(now: now + pause) != nil)
    }
}
