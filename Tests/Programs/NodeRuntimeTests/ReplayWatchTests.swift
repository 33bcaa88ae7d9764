import Testing

@testable import NodeRuntime

@Suite struct ReplayWatchTests {
    @Test func `a node that applies its log for an hour is waited for`() {
        var watch = ReplayWatch(.init(applied: 7), at: 0)
        let verdicts = (1...60).map {
            watch.isStuck(.init(applied: 7 + UInt64($0)), at: $0 * 60_000)
        }
        #expect(!verdicts.contains(true))
    }

    @Test func `one entry may take an hour, and so may the merge of its rows`() {
        var watch = ReplayWatch(.init(applied: 7), at: 0)
        let applying = (1...60).map {
            watch.isStuck(.init(applied: 7, isApplying: true), at: $0 * 60_000)
        }
        let merging = (61...121).map { (minute: Int64) in
            watch.isStuck(
                .init(applied: 8, mergeCommit: UInt64(min(minute, 120))),
                at: minute * 60_000
            )
        }
        #expect(!applying.contains(true) && merging.firstIndex(of: true) == 60)
    }

    @Test func `a node is given up a minute after its last entry`() {
        var watch = ReplayWatch(.init(applied: 7), at: 0)
        let verdicts = [50_000, 109_999, 110_000].map { watch.isStuck(.init(applied: 8), at: $0) }
        #expect(verdicts == [false, false, true])
    }
}
