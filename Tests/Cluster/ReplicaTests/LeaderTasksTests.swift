import Bytes
import Clocks
import LogCommands
import Raft
import Testing
import TimeLiterals

@testable import Replica

@Suite struct LeaderTasksTests {
    private let lease = Lease.zooKeeper(SessionID(1))

    private func tasks() -> LeaderTasks {
        var report = ApplyReport(applied: LogIndex(1))
        report.leasesAll = [.started(lease, durationMilliseconds: 1_000)]
        var tasks = LeaderTasks(limits: ReplicaLimits())
        tasks.termStart = LogIndex(1)
        tasks.update(report, now: 0)
        return tasks
    }

    private func expired(_ actions: [LeaderTasks.Action]) -> [Lease] {
        actions.flatMap { action -> [Lease] in
            if case .reportExpired(let leases) = action { return leases }
            return []
        }
    }

    @Test func `expired tokens are reaped until the state has none`() {
        var tasks = tasks()
        func reaps(at time: Int64) -> Bool {
            tasks.reapTokens(now: MonotonicTime(time), wall: WallTime(time)) != nil
        }
        var report = ApplyReport(applied: LogIndex(2))
        report.tokenExpiry = 5_000
        tasks.update(report, now: 0)
        #expect([4_999, 5_000, 5_001, 6_000].map(reaps) == [false, true, false, true])
        report.tokenExpiry = .max
        tasks.update(report, now: 6_000)
        #expect(!reaps(at: 9_000))
    }

    @Test func `a session ends unless it is renewed`() {
        var tasks = tasks()
        var heartbeats = Heartbeats()
        heartbeats.zooKeeper = [SessionID(1)]
        tasks.renew(heartbeats, through: NodeID(1), now: 900)
        let early = tasks.tick(now: 1_500, wall: 0, term: Term(1), applied: LogIndex(1))
        #expect(expired(early) == [])
        let late = tasks.tick(now: 2_000, wall: 0, term: Term(1), applied: LogIndex(1))
        #expect(expired(late) == [lease])
        let proposes = late.contains { if case .propose = $0 { true } else { false } }
        #expect(proposes)
    }

    @Test func `a renewal is late once the session's end is proposed`() {
        var (tasks, heartbeats) = (tasks(), Heartbeats())
        heartbeats.consul = ["s"]
        var report = ApplyReport(applied: LogIndex(2))
        report.leases = [.started(.consul("s"), durationMilliseconds: 1_000)]
        tasks.update(report, now: 0)
        func isLate(at time: MonotonicTime) -> Bool {
            _ = tasks.tick(now: time, wall: 0, term: Term(1), applied: LogIndex(2))
            return tasks.takeLateRenewal(among: heartbeats)
        }
        #expect([900, 1_100, 1_200].map(isLate) == [false, true, false])
    }

    @Test func `a new leader forgets the leases of an earlier term`() {
        var tasks = tasks()
        tasks.leadershipChanged(isLeader: true)
        #expect(tasks.leaseCount == 0)
    }
}
