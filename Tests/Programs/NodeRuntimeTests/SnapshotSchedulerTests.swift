import Testing

@testable import NodeRuntime

@Suite struct SnapshotSchedulerTests {
    private func inputs(log: Int, state: Int = 0, isValid: Bool = true) -> SnapshotScheduler.Inputs
    {
        SnapshotScheduler.Inputs(logBytes: log, stateBytes: state, isStateValid: isValid)
    }

    @Test func `a snapshot is due when the log reaches its minimum and outweighs the state`() {
        let scheduler = SnapshotScheduler(logBytesMin: 100)
        #expect(!scheduler.isDue(inputs(log: 99), at: 0))
        #expect(!scheduler.isDue(inputs(log: 200, state: 201), at: 0))
        #expect(scheduler.isDue(inputs(log: 100, state: 100), at: 0))
    }

    @Test func `a request is served once, whatever the size of the log`() {
        var scheduler = SnapshotScheduler(logBytesMin: 100)
        scheduler.request()
        #expect(scheduler.isDue(inputs(log: 0, state: 1_000), at: 0))
        scheduler.complete()
        #expect(!scheduler.isDue(inputs(log: 0, state: 1_000), at: 0))
    }

    @Test func `a corrupt or outdated state is not copied, and the request waits`() {
        var scheduler = SnapshotScheduler(logBytesMin: 100)
        scheduler.request()
        #expect(!scheduler.isDue(inputs(log: 1_000, isValid: false), at: 0))
        #expect(scheduler.isDue(inputs(log: 0), at: 0))
    }

    @Test func `a snapshot that failed is retried after a pause, also one that was requested`() {
        var scheduler = SnapshotScheduler(logBytesMin: 100)
        scheduler.request()
        scheduler.fail(at: 10)
        let retryAt = 10 + RuntimeLimits.snapshotRetryMilliseconds
        #expect(!scheduler.isDue(inputs(log: 1_000), at: retryAt - 1))
        #expect(scheduler.isDue(inputs(log: 0), at: retryAt))
    }
}
