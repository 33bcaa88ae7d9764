import Testing

@testable import Daemon

@Suite struct LogRateLimiterTests {
    @Test func `a notice is due again when there was time to read it`() {
        let pace = LogRateLimiter()
        let interval = DaemonLimits.repeatedLogMilliseconds
        #expect(pace.isDue(now: -5))
        #expect(!pace.isDue(now: -5))
        #expect(!pace.isDue(now: interval - 6))
        #expect(pace.isDue(now: interval - 5))
        #expect(!pace.isDue(now: interval))
    }
}
