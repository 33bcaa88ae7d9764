import Bytes
import Raft
import Testing

@testable import Replica

@Suite struct ApplyStallsTests {
    /// The deletion of a large tree held the agents' heartbeats up, and their sessions ended.
    @Test(arguments: [(0, 10), (1, 10), (30, 39), (1_000, 129)])
    func `a lease does not run out behind a long entry`(stallSeconds: Int64, endSecond: Int64) {
        var tasks = LeaderTasks(limits: ReplicaLimits())
        tasks.termStart = LogIndex(1)
        var report = ApplyReport(applied: LogIndex(1))
        report.leases = [.started(.consul("session"), durationMilliseconds: 10_000)]
        tasks.update(report, now: 0)
        let end = stride(from: Int64(0), to: 200_000, by: 100).first { now in
            let applied = LogIndex(now < stallSeconds * 1_000 ? 1 : 2)
            tasks.stalls.tick(commit: LogIndex(2), applied: applied, now: now)
            return tasks.tick(now: now, wall: 0, term: Term(1), applied: applied).contains {
                if case .reportExpired = $0 { true } else { false }
            }
        }
        #expect(end.map { $0 / 1_000 } == endSecond)
    }
}
