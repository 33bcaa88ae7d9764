import Bytes
import Clocks
import LogCommands
import Raft
import Testing
import TimeLiterals

@testable import Replica

/// One follower with a slow disk and no clients kept every dead client's lock for two minutes.
@Suite struct LeaseExcusesTests {
    private static let session = Lease.zooKeeper(SessionID(1))
    private static let consul = Lease.consul("s")
    private static let check = Lease.check(CheckKey(node: "n", check: "ttl"))
    private let own = NodeID(2)
    private let other = NodeID(3)
    private let third = NodeID(4)

    /// A leader that has read these leases of 10 s from its state at the time 0.
    private struct Leader {
        var tasks = LeaderTasks(limits: ReplicaLimits())
        var holders: Set<ExpiryHolder> = []

        init(_ leases: Lease...) {
            var report = ApplyReport(applied: LogIndex(1))
            report.leasesAll = leases.map { .started($0, durationMilliseconds: 10_000) }
            tasks.termStart = LogIndex(1)
            tasks.update(report, now: 0)
        }

        mutating func hear(_ change: LeaseChange, at index: UInt64 = 1, from server: NodeID) {
            let indexed = IndexedLeaseChange(change, at: LogIndex(index))
            tasks.update(LeaseNews(changes: [indexed]), of: server, now: 0)
        }

        mutating func hearStart(of lease: Lease, from server: NodeID) {
            hear(.started(lease, durationMilliseconds: 10_000), from: server)
        }

        mutating func hearClaim(of lease: Lease, age: Milliseconds, from server: NodeID) {
            tasks.update(LeaseNews(claims: [LeaseClaim(lease, age: age)]), of: server, now: 0)
        }

        /// The second in which the first lease ends; nil if none does.
        mutating func end(_ each: (inout LeaderTasks, MonotonicTime) -> Void) -> Int64? {
            for time in stride(from: Int64(0), to: 200_000, by: 100) {
                let now = MonotonicTime(time)
                tasks.excuses.advance(to: now, at: NodeID(1))
                each(&tasks, now)
                let due = tasks.tick(now: now, wall: 0, term: Term(1), applied: LogIndex(1))
                holders.formUnion(tasks.excuses.holders)
                if case .reportExpired = due.first { return time / 1_000 }
            }
            return nil
        }

        mutating func end(whileBusy servers: NodeID..., isOlder: Bool = false) -> Int64? {
            end { tasks, now in
                let since = now - Milliseconds(100)
                for id in servers { tasks.excuses.excuse(id, since: since, hasUnclaimed: isOlder) }
            }
        }
    }

    @Test(arguments: [session, consul, check])
    func `a busy server keeps its own clients for two minutes`(lease: Lease) {
        var leader = Leader(lease)
        leader.hearStart(of: lease, from: own)
        #expect(leader.end(whileBusy: own) == 130)
        #expect(leader.holders == [.server(own)])
    }

    @Test(arguments: [(session, 10), (consul, 14), (check, 14)] as [(Lease, Int64)])
    func `other busy servers add four seconds in all, and only for Consul`(lease: Lease, end: Int64)
    {
        var leader = Leader(lease)
        leader.hearStart(of: lease, from: own)
        #expect(leader.end(whileBusy: other, third) == end)
        #expect(leader.holders == (end == 10 ? [] : [.server(other), .server(third)]))
    }

    @Test func `a client that has renewed elsewhere has left the server that claims it`() {
        var (leader, heartbeats) = (Leader(Self.consul), Heartbeats())
        heartbeats.consul = ["s"]
        leader.hearStart(of: Self.consul, from: other)
        leader.tasks.renew(heartbeats, through: own, now: 0)
        leader.hearClaim(of: Self.consul, age: 0, from: other)
        #expect(leader.end(whileBusy: other) == 14)
    }

    @Test func `a new leader keeps what a busy server claims, and all for an older one`() {
        var (unclaimed, claimed) = (Leader(Self.session), Leader(Self.session))
        var older = unclaimed
        claimed.hearClaim(of: Self.session, age: 0, from: own)
        #expect(unclaimed.end(whileBusy: own) == 10)
        #expect(claimed.end(whileBusy: own) == 130)
        #expect(older.end(whileBusy: own, isOlder: true) == 130)
        #expect(older.holders == [.server(own)])
    }

    @Test(arguments: [false, true])
    func `a new leader gives a lease to the server that heard it last`(isStaleFirst: Bool) {
        var leader = Leader(Self.consul)
        if isStaleFirst { leader.hearClaim(of: Self.consul, age: 9_000, from: other) }
        leader.hearClaim(of: Self.consul, age: 2_000, from: own)
        leader.hearClaim(of: Self.consul, age: 9_000, from: other)
        var living = leader
        #expect(leader.end(whileBusy: other) == 14)
        #expect(living.end(whileBusy: own) == 130)
    }

    @Test func `a renewal overrules all earlier and later claims`() {
        var (leader, heartbeats) = (Leader(Self.consul), Heartbeats())
        heartbeats.consul = ["s"]
        leader.hearClaim(of: Self.consul, age: 9_000, from: other)
        leader.tasks.renew(heartbeats, through: own, now: 0)
        leader.hearClaim(of: Self.consul, age: 0, from: other)
        #expect(leader.end(whileBusy: other) == 14)
    }

    @Test func `late news of an earlier connection does not take a session back`() {
        var leader = Leader(Self.session)
        leader.hearStart(of: Self.session, from: own)
        leader.hear(.started(Self.session, durationMilliseconds: 10_000, holder: 7), from: other)
        #expect(leader.end(whileBusy: other) == 10)
    }

    @Test func `a late ping through its earlier server does not take a session back`() {
        var (leader, heartbeats) = (Leader(Self.session), Heartbeats())
        heartbeats.zooKeeper = [SessionID(1)]
        leader.hearStart(of: Self.session, from: own)
        leader.tasks.renew(heartbeats, through: other, now: 0)
        var living = leader
        #expect(leader.end(whileBusy: other) == 10)
        #expect(living.end(whileBusy: own) == 130)
    }

    @Test func `a ping shows the server of a moved session whose news was lost`() {
        var (leader, heartbeats) = (Leader(Self.session), Heartbeats())
        heartbeats.zooKeeper = [SessionID(1)]
        leader.hearStart(of: Self.session, from: other)
        var report = ApplyReport(applied: LogIndex(2))
        report.leases = [.started(Self.session, durationMilliseconds: 10_000, holder: 7)]
        leader.tasks.update(report, now: 0)
        leader.tasks.renew(heartbeats, through: own, now: 0)
        #expect(leader.end(whileBusy: own) == 130)
    }

    @Test func `late news of a write does not take back a check that was renewed elsewhere`() {
        var (leader, heartbeats) = (Leader(Self.check), Heartbeats())
        heartbeats.checks = [CheckKey(node: "n", check: "ttl")]
        leader.tasks.renew(heartbeats, through: own, now: 0)
        leader.hearStart(of: Self.check, from: other)
        var living = leader
        #expect(leader.end(whileBusy: other) == 14)
        #expect(living.end(whileBusy: own) == 130)
    }

    @Test func `news starts a lease that the leader has not applied, and older reports yield`() {
        var leader = Leader()
        leader.hear(.started(Self.check, durationMilliseconds: 3_000), at: 9, from: own)
        var report = ApplyReport(applied: LogIndex(8))
        (report.leases, report.remainingLeases) = ([.ended(Self.check)], [])
        leader.tasks.update(report, now: 0)
        #expect(leader.end(whileBusy: third) == 7)
        report.applied = LogIndex(10)
        leader.tasks.update(report, now: 0)
        leader.hear(.started(Self.check, durationMilliseconds: 3_000), at: 9, from: own)
        #expect(leader.tasks.leaseCount == 0)
    }

    @Test func `news starts no lease during a restore`() {
        var leader = Leader()
        leader.tasks.forgetLeases()
        leader.hear(.started(Self.check, durationMilliseconds: 3_000), at: 9, from: own)
        #expect(leader.tasks.leaseCount == 0)
    }

    @Test(arguments: [(0, 10), (30, 40), (900, 130)])
    func `a busy agent keeps a session for two minutes at most`(busy: Int64, end: Int64) {
        var (leader, heartbeats) = (Leader(Self.consul), Heartbeats())
        heartbeats.excused = ["s"]
        let found = leader.end { tasks, now in
            guard now <= MonotonicTime(busy * 1_000) else { return }
            tasks.renew(heartbeats, through: own, now: now)
        }
        #expect(found == end)
        #expect(leader.holders == (busy == 0 ? [] : [.agent]))
    }

    @Test func `a holder is forgotten soon after the expiry`() {
        var leader = Leader(Self.consul)
        #expect(leader.end(whileBusy: other) == 14)
        leader.tasks.excuses.advance(to: 15_000, at: NodeID(1))
        #expect(leader.tasks.excuses.holders == [.server(other)])
        leader.tasks.excuses.advance(to: 20_000, at: NodeID(1))
        #expect(leader.tasks.excuses.holders == [])
    }
}
