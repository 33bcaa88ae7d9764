import Bytes
import LogCommands
import Raft
import StateMachine
import ZooKeeperProtocol

/// A client at one server with a ZooKeeper session and a TTL check. Like the real libraries, it
/// sends its next heartbeat only after the response to the last one.
final class RenewingClient: LinkOwner {
    private unowned let run: SimulationRun
    private let host: Host
    private let check: String
    private var session = ZnodeSession(mutant: nil)
    private var exchange = HTTPExchange()
    private var zooKeeper: ClientLink?
    private var consul: ClientLink?
    private var isAnswered = false
    private(set) var heartbeatCount = 0
    var isAlive = true

    /// The session's timeout, and the check's TTL.
    static let timeoutMicroseconds: Int64 = 6_000_000

    init(named check: String, at host: Host, in run: SimulationRun) {
        self.run = run
        self.host = host
        self.check = check
        consul = ClientLink(to: host, by: .consul, owner: self, in: run)
        let body = #"{"Name":"\#(check)","TTL":"6s","Status":"passing"}"#
        consul?.send(HTTPExchange.request("PUT", "/v1/agent/check/register", body: body))
        renew()
    }

    private func renew() {
        guard isAlive else { return }
        if let zooKeeper {
            // The length, the xid of pings, and their opcode.
            zooKeeper.send([0, 0, 0, 8, 255, 255, 255, 254, 0, 0, 0, 11])
        } else {
            zooKeeper = ClientLink(to: host, by: .zooKeeper, owner: self, in: run)
            zooKeeper?.send(session.greeting())
        }
        if Swift.exchange(&isAnswered, with: false) {
            consul?.send(HTTPExchange.request("PUT", "/v1/agent/check/pass/\(check)"))
        }
        run.plan(at: run.now + 1_000_000) { [weak self] in self?.renew() }
    }

    func received(_ bytes: [UInt8], on link: ClientLink) {
        guard link === consul else {
            session.add(bytes)
            while (try? session.next()) != nil {}
            return
        }
        exchange.add(bytes)
        guard let response = exchange.next() else { return }
        isAnswered = true
        if response.status == 200 { heartbeatCount += 1 }
    }

    func lost(_ link: ClientLink) { if link === zooKeeper { zooKeeper = nil } }

    /// Whether the session exists at this node, and the check's index if it passes there.
    func standing(at viewer: Host) -> (hasSession: Bool, checkIndex: UInt64?) {
        let (id, node) = (SessionID(session.id), ByteString("n\(host.id.rawValue)"))
        let found = try? viewer.process?.front.read { [check] view in
            let record = try view.check(node: node, id: ByteString(check))
            let isPassing = record?.definition.status == .passing
            return (try view.zooKeeperSession(id) != nil, isPassing ? record?.modifyIndex : nil)
        }
        return found ?? (false, nil)
    }
}

/// Judges clients that die at a healthy server while another server is ill.
struct DeadClientChecker {
    private unowned let run: SimulationRun
    private let host: Host

    private static let delayMicrosecondsMax: Int64 = 5_000_000

    init(at host: Host, in run: SimulationRun) {
        self.run = run
        self.host = host
    }

    /// The client dies now.
    func follow(_ client: RenewingClient, ill: Host) {
        client.isAlive = false
        let timeout = RenewingClient.timeoutMicroseconds
        run.plan(at: run.now + timeout / 2) { [unowned run, host] in
            let (hasSession, checkIndex) = client.standing(at: host)
            guard !hasSession || checkIndex == nil else { return }
            run.invariants.fail("a client has no session or check", breaking: .fullSessionTimeout)
        }
        run.plan(at: run.now + timeout + Self.delayMicrosecondsMax) { [unowned run, host] in
            guard client.standing(at: host) != (false, nil) else { return }
            run.invariants.fail(
                "a dead client of node \(host.id.rawValue) keeps its session or check while node "
                    + "\(ill.id.rawValue) is ill",
                breaking: .deadClientsExpireInTime
            )
        }
    }
}

extension ScriptedCluster {
    private enum Illness: CaseIterable {
        case busyLoop, busyApplier, slowDisk
    }

    /// Longer than a timeout and the delay that is allowed.
    private static let illnessMicroseconds: Int64 = 13_000_000
    private static let slowWriteMicroseconds: Int64 = 700_000

    /// A follower and the leader have each illness in turn. At last, the leader changes while a
    /// follower is busy.
    func keepMembersBusy() {
        let (leader, follower, healthy) = (run.hosts[0], run.hosts[1], run.hosts[2])
        found(under: leader)
        awaitedPromise = .busyServersKeepSessions
        for host in [follower, leader] {
            for illness in Illness.allCases { outlast(illness, at: host, healthy: healthy) }
        }
        keepClients(of: follower, viewer: healthy) {
            follower.loopBusyUntil = run.now + Self.illnessMicroseconds
            // An unconfirmed renewal would be repeated, and tell the new leader of its server.
            pass(seconds: 1)
            candidate = healthy
            restart(leader)
            run.pass(until: follower.loopBusyUntil)
        }
    }

    /// One client of the healthy server dies as the illness begins. Another one begins its session
    /// and its check during the illness, and never renews them.
    private func outlast(_ illness: Illness, at host: Host, healthy: Host) {
        let checker = DeadClientChecker(at: healthy, in: run)
        let early = RenewingClient(named: "early-\(run.now)", at: healthy, in: run)
        keepClients(of: host, viewer: healthy) {
            let end = run.now + Self.illnessMicroseconds
            if illness == .busyLoop { host.loopBusyUntil = end }
            if illness == .busyApplier { host.applierBusyUntil = end }
            checker.follow(early, ill: host)
            let late = RenewingClient(named: "late-\(run.now)", at: healthy, in: run)
            checker.follow(late, ill: host)
            while illness == .slowDisk, run.now < end, run.invariants.violation == nil {
                host.stalledUntil = run.now + Self.slowWriteMicroseconds
                write(at: healthy)
                run.pass(until: host.stalledUntil + 50_000)
            }
            run.pass(until: end)
        }
    }

    /// A living client of the node loses nothing by the fault, and a dead one all soon afterwards.
    private func keepClients(of host: Host, viewer: Host, through fault: () -> Void) {
        let living = RenewingClient(named: "living-\(run.now)", at: host, in: run)
        let dead = RenewingClient(named: "dead-\(run.now)", at: host, in: run)
        wait(for: "heartbeats") { living.heartbeatCount > 1 && dead.heartbeatCount > 1 }
        let before = living.standing(at: viewer)
        dead.isAlive = false
        fault()
        pass(seconds: 9)
        if living.standing(at: viewer) != before || !before.hasSession || before.checkIndex == nil {
            let text = "a client of busy node \(host.id.rawValue) has lost its session or check"
            run.invariants.fail(text, breaking: .busyServersKeepSessions)
        }
        if dead.standing(at: viewer) != (false, nil) {
            let text = "a dead client of node \(host.id.rawValue) keeps its session or check"
            run.invariants.fail(text, breaking: .busyServersKeepSessions)
        }
        living.isAlive = false
    }
}
