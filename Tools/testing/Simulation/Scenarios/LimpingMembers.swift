import Clocks
import Fairness
import Raft

/// A fault that comes again and again, and lets its node work in between. The seed draws it.
private struct Limp {
    enum Kind: CaseIterable {
        case pauses, slowFlushes, slowLinks
    }

    let kind: Kind
    let hosts: [Host]
    let illMicroseconds: Int64
    let wellMicroseconds: Int64
    /// Whether several nodes have the fault at different times.
    let isStaggered: Bool

    init(in run: SimulationRun) {
        let dice = run.dice
        kind = dice.chance(500) ? .pauses : dice.pick(Kind.allCases)
        hosts = dice.pick([[run.hosts[0]], [run.hosts[0]], [run.hosts[1]], run.hosts])
        illMicroseconds = dice.number(350_000...(kind == .pauses ? 1_500_000 : 900_000))
        wellMicroseconds = dice.number(300_000...1_200_000)
        isStaggered = hosts.count > 1 && dice.chance(500)
    }

    /// How long it takes until the leader and a client's node have run for so long together.
    func duration(ofRunning microseconds: Int64) -> Int64 {
        guard kind == .pauses else { return microseconds }
        // They may never run together. Then only the limit on excuses ends a timeout.
        let excused = ListeningClock.excusedMillisecondsMax.milliseconds * 1_000
        if isStaggered { return microseconds + excused }
        // The tick before a pause is excused with it.
        return microseconds * (illMicroseconds + wellMicroseconds) / (wellMicroseconds - 100_000)
    }

    /// Repeats the fault at one node for as long as the condition holds.
    func begin(at host: Host, in run: SimulationRun, while goesOn: @escaping () -> Bool) {
        guard goesOn() else { return }
        let end = run.now + illMicroseconds
        switch kind {
        case .pauses: host.pausedUntil = end
        case .slowFlushes: host.stalledUntil = end
        case .slowLinks:
            let usual = Network.Wire().delay
            setDelay(1_000...(illMicroseconds / 2), of: host, in: run)
            run.plan(at: end) { [unowned run] in setDelay(usual, of: host, in: run) }
        }
        run.plan(at: end + wellMicroseconds) { [unowned run] in
            begin(at: host, in: run, while: goesOn)
        }
    }

    private func setDelay(_ delay: ClosedRange<Int64>, of host: Host, in run: SimulationRun) {
        for other in run.hosts where other !== host {
            run.network.change(host.id, other.id) { $0.delay = delay }
            run.network.change(other.id, host.id) { $0.delay = delay }
        }
    }
}

extension ScriptedCluster {
    /// A dead client may keep its session for its timeout and this much more running time.
    private static let lateMicrosecondsMax: Int64 = 5_000_000

    /// The leader, a follower or all nodes limp. Each has a living client, and one that dies.
    func keepMembersLimping() {
        found(under: run.hosts[0])
        candidate = nil
        let living = run.hosts.map { RenewingClient(named: "living", at: $0, in: run) }
        let dying = run.hosts.map { RenewingClient(named: "dying", at: $0, in: run) }
        wait(for: "heartbeats") { (living + dying).allSatisfy { $0.heartbeatCount > 1 } }
        let viewer = run.hosts[2]
        let before = living.map { $0.standing(at: viewer) }
        let limp = Limp(in: run)
        run.trace(
            "\(limp.kind) at \(limp.hosts.map(\.id.rawValue)): \(limp.illMicroseconds) us, "
                + "then \(limp.wellMicroseconds) us without"
        )
        var goesOn = true
        let first: Int64 = run.dice.number(0...1_000_000)
        for host in limp.hosts {
            let delay = limp.isStaggered ? run.dice.number(0...1_000_000) : first
            run.plan(at: run.now + delay) { [unowned run] in
                limp.begin(at: host, in: run) { goesOn }
            }
        }
        pass(seconds: 30)
        if limp.kind == .pauses, limp.hosts.count == 1, limp.hosts[0].isLeader {
            run.invariants.fail(
                "a node leads that keeps pausing",
                breaking: .pausingLeaderHandsOver
            )
        }
        expire(dying, at: viewer, despite: limp)
        goesOn = false
        pass(seconds: 3)
        if run.hosts.count(where: { $0.pauseTransferCount > 0 }) > 1 {
            run.invariants.fail("the leader's role circles", breaking: .pausingLeaderHandsOver)
        }
        for (client, standing) in zip(living, before) {
            client.isAlive = false
            guard client.standing(at: viewer) != standing else { continue }
            run.invariants.fail(
                "a living client has lost its session or check",
                breaking: .busyServersKeepSessions
            )
        }
    }

    /// One election may give the clients their timeouts again.
    private func expire(_ clients: [RenewingClient], at viewer: Host, despite limp: Limp) {
        for client in clients { client.isAlive = false }
        let running = RenewingClient.timeoutMicroseconds + Self.lateMicrosecondsMax
        let (died, allowed) = (run.now, limp.duration(ofRunning: running))
        while run.invariants.violation == nil,
            clients.contains(where: { $0.standing(at: viewer) != (false, nil) })
        {
            guard run.now < min(max(died, run.lastElection), died + allowed) + allowed else {
                return run.invariants.fail(
                    "a dead client keeps its session or check",
                    breaking: .deadClientsExpireInTime
                )
            }
            run.pass(until: run.now + 100_000)
        }
    }
}
