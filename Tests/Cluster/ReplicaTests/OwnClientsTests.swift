import Bytes
import Clocks
import LogCommands
import Raft
import Testing
import TimeLiterals

@testable import Replica

@Suite struct OwnClientsTests {
    private let session = Lease.zooKeeper(SessionID(1))
    private let key = CheckKey(node: "n", check: "ttl")

    private func report(_ changes: LeaseChange..., own: Set<Lease> = []) -> ApplyReport {
        var report = ApplyReport(applied: LogIndex(5))
        (report.leases, report.ownLeases) = (changes, own)
        return report
    }

    private func start(_ lease: Lease) -> LeaseChange {
        .started(lease, durationMilliseconds: 4_000)
    }

    @Test func `the leader hears once of a client's start and end, and of no other`() {
        var clients = OwnClients()
        clients.follow(report(start(session), start(.consul("s")), own: [session]), now: 0)
        clients.follow(report(.ended(session), .ended(.consul("s"))), now: 0)
        let told = clients.tick(isBusy: true, now: 0).flatMap(\.changes)
        #expect(told.map(\.change) == [start(session), .ended(session)])
        #expect(clients.tick(isBusy: true, now: 5_000) == [])
    }

    @Test func `a busy server claims its clients each second, for ten minutes`() {
        var (clients, heartbeats) = (OwnClients(), Heartbeats())
        heartbeats.consul = ["s"]
        clients.renew(heartbeats, now: 0)
        #expect(clients.tick(isBusy: false, now: 0) == [])
        let times: [MonotonicTime] = [50, 1_000, 1_050, 590_000, 660_000]
        #expect(times.map { clients.tick(isBusy: true, now: $0).count } == [1, 0, 1, 1, 0])
    }

    @Test func `a session that has moved is not claimed, but an expired check's service is`() {
        var (clients, heartbeats) = (OwnClients(), Heartbeats())
        (heartbeats.zooKeeper, heartbeats.checks) = ([SessionID(1)], [key])
        clients.renew(heartbeats, now: 0)
        clients.follow(report(start(session), .ended(.check(key)), start(.critical(key))), now: 0)
        let claims = clients.tick(isBusy: true, now: 0).flatMap(\.claims)
        #expect(claims == [LeaseClaim(.critical(key), age: 0)])
    }

    @Test func `any server claims its clients at a new leader, ever more rarely`() {
        var (clients, heartbeats) = (OwnClients(), Heartbeats())
        heartbeats.consul = ["s"]
        clients.followLeader(of: Term(1), now: 0)
        clients.renew(heartbeats, now: 0)
        clients.followLeader(of: Term(1), now: 500)
        #expect(clients.tick(isBusy: false, now: 500) == [])
        clients.followLeader(of: Term(2), now: 1_000)
        let claims = clients.tick(isBusy: false, now: 1_000).flatMap(\.claims)
        #expect(claims == [LeaseClaim(.consul("s"), age: 1_000)])
        let times: [MonotonicTime] = [1_500, 2_000, 21_000, 30_000, 31_000]
        #expect(times.map { clients.tick(isBusy: false, now: $0).count } == [0, 1, 1, 0, 1])
    }
}
