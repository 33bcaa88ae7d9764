import Clocks
import Foundation
import LogCommands
import Raft
import RaftStore
import Replica
import StateMachine

/// A run of one seed: a cluster, its clients and the faults.
package final class SimulationRun {
    let seed: UInt64
    let dice: Dice
    let settings: TrialSettings
    let mutant: Mutant?
    private let scenario: Scenario?
    /// Whether a client changes several keys at once.
    let hasTransactions: Bool
    private(set) var hosts: [Host]
    let network: Network
    private(set) lazy var clients = Clients(run: self)
    private(set) lazy var invariants = InvariantChecker(run: self, membership: membership)
    private(set) lazy var votes = VoteChecker(run: self)
    private(set) lazy var streams = StreamChecker(run: self)
    private(set) lazy var injector = FaultInjector(run: self)
    private(set) lazy var upgrade = RollingUpgrade(run: self)
    private(set) lazy var replacements = NodeReplacement(run: self)
    private(set) lazy var rollbacks = DiskRollback(run: self)
    private let membership: Membership
    private var schedule = Schedule()
    package var tally = Tally()
    /// When the last leader was elected.
    var lastElection = Int64.min
    /// When the last leader was elected whose state was below level 13.
    var lastElectionAtOldLevel = Int64.min
    /// When a machine's clock last jumped ahead.
    var lastClockJump = Int64.min
    /// The faults are over.
    var isCalm = false
    /// Whether a scenario has rightly left the cluster without a leader for good.
    var isStopped = false
    /// When every member had served a write after the faults.
    private(set) var recoveredAt: Int64?
    /// Receives a line for each event that helps to analyse a failure.
    package var tracer: ((String) -> Void)?
    let directory: String
    /// Refills a node whose state is corrupt, as an operator would, instead of failing.
    package var refillsNodes = false
    /// Each node's settings at its next start, in a `ProtectionRun`; off for one that is missing.
    var aclModes: [NodeID: ACLMode]?
    /// Whether a process serves only once it has learnt the cluster's protection.
    var awaitsProtection = false
    /// Replaces `LeaderContact.limit`, for a `WatchMutant`.
    var contactLimit: Milliseconds?
    /// If this is set, the servers run their own services and checks.
    weak var services: ServiceRun?

    /// - Parameters:
    ///   - nodes: the number of voters; if nil, the seed decides.
    ///   - isMutantIdle: sets the run up for the mutant without the bug.
    ///   - directory: where the nodes' states are stored; best in memory.
    ///   - hasAgents: the servers are those of an `AgentRun`, which runs them.
    ///   - adjust: changes the settings that the seed has chosen.
    init(
        seed: UInt64,
        nodes: Int?,
        mutant requested: Mutant?,
        isMutantIdle: Bool,
        directory: String,
        hasAgents: Bool = false,
        adjust: (inout TrialSettings) -> Void = { _ in }
    ) throws {
        self.seed = seed
        dice = Dice(seed: seed)
        var settings = TrialSettings(dice, nodeCount: nodes)
        if hasAgents { settings.serveAgents() }
        settings.hasTokens = requested == nil && !hasAgents && seed.isMultiple(of: 4)
        settings.changesPolicies = settings.hasTokens && seed % 8 == 4
        settings.hasRecipes = requested == nil && seed % 4 == 3
        hasTransactions =
            requested.map { $0 == .resumesByIndex || $0 == .ignoresClockSteps } ?? (seed % 4 == 2)
        if requested == nil, !hasAgents, seed % 4 == 1 {
            settings.addPipelines(keepsFullDisks: seed % 16 == 13)
        }
        adjust(&settings)
        requested?.adjust(&settings)
        let mutant = isMutantIdle ? nil : requested
        self.settings = settings
        self.mutant = mutant
        scenario = requested?.scenario
        let own = "\(directory)/trial-\(UUID().uuidString)"
        self.directory = own
        let voters = (1...UInt64(settings.nodeCount)).map { NodeID($0) }
        let membership = Membership(voters: voters)
        self.membership = membership
        network = Network(nodes: voters, mutant: mutant)
        hosts = try voters.map { id in
            try Host(id: id, membership: membership, directory: own, mutant: mutant)
        }
    }

    // MARK: Time

    var now: Int64 { schedule.now }

    func plan(at time: Int64, _ action: @escaping () -> Void) {
        schedule.plan(at: time, on: nil, action)
    }

    func plan(at time: Int64, on place: Schedule.Place, _ action: @escaping () -> Void) {
        schedule.plan(at: time, on: place, action)
    }

    var digest: UInt64 { schedule.digest }

    /// Adds a value to the run's digest.
    func record(_ word: UInt64) { schedule.record(word) }

    func trace(_ text: @autoclosure () -> String) {
        guard let tracer else { return }
        tracer("\(Double(now / 1_000) / 1_000) s  \(text())")
    }

    // MARK: Nodes

    func host(_ id: NodeID) -> Host { hosts[Int(id.rawValue) - 1] }

    /// Adds a machine with an empty disk, without starting it.
    func addHost() -> Host? {
        let id = NodeID(UInt64(hosts.count + 1))
        do {
            let host = try Host(
                id: id,
                membership: Membership(),
                directory: directory,
                mutant: mutant
            )
            upgrade.equip(host)
            hosts.append(host)
            network.add(id, in: self)
            return host
        } catch {
            invariants.fail("no machine can be added: \(error)")
            return nil
        }
    }

    func process(_ id: NodeID) -> NodeProcess? { host(id).process }

    /// Proposes a change as an operator, or as a node that asks to join with its levels.
    func propose(
        _ change: MembershipChange,
        to consensus: inout Consensus
    ) throws(RaftError) -> Proposal {
        guard case .addLearner(let joining) = change else { return try consensus.change([change]) }
        return try consensus.admit(joining, network.claimedLevels(of: host(joining), in: self))
    }

    /// Ends the process or the machine, which returns later.
    func strike(_ host: Host, _ end: ProcessEnd) { injector.stopForAWhile(host, end) }

    /// Restarts the process at once.
    func bounce(_ host: Host) {
        host.stop(.processCrash, in: self)
        plan(at: now + 2_000) { [unowned self] in
            if !host.isUp { host.start(in: self) }
        }
    }

    /// A process ended with an error. Only a disk fault is a valid reason.
    func ended(_ host: Host, by error: ReplicaError) {
        if case .raft(.storage(.damaged)) = error, host.log.isDamaged {
            return host.restartToRepair(in: self)
        }
        if case .log(.fsyncFailed) = error {
            host.meets(.diskError, in: self)
            host.stop(dice.chance(500) ? .powerCut : .processCrash, in: self)
            injector.restartLater(host)
        } else {
            invariants.fail("node \(host.id.rawValue) stops by itself: \(error)")
        }
    }

    /// Asks the leader to refill a node until its state is repaired.
    func refill(_ host: Host) {
        plan(at: now + 1_000_000) { [unowned self] in
            guard host.home.isMarkedCorrupt else { return }
            for process in hosts.compactMap(\.process) where process.status.role == .leader {
                _ = process.operate { consensus throws(RaftError) in
                    try consensus.refill(host.id)
                }
            }
            refill(host)
        }
    }

    // MARK: Running

    /// Runs the seed to its end.
    package func run() -> TrialResult {
        defer { clean() }
        upgrade.begin()
        streams.begin()
        for host in hosts { host.start(in: self) }
        scenario?.play(in: self)
        if !isStopped { serve() }
        tally.seeds = 1
        tally.microseconds = now
        tally.events = schedule.count
        return TrialResult(
            seed: seed,
            violation: invariants.violation,
            digest: schedule.digest,
            tally: tally
        )
    }

    private func serve() {
        clients.begin()
        injector.begin()
        planLogChecks()
        pass(until: settings.faultyMicroseconds)
        injector.end()
        isCalm = true
        upgrade.finish()
        recover()
    }

    func pass(until end: Int64) {
        while invariants.violation == nil, let event = schedule.next(until: end) { event.action() }
    }

    private func planLogChecks() {
        plan(at: now + 1_000_000) { [unowned self] in
            self.invariants.checkLogs()
            self.invariants.checkCopies()
            self.planLogChecks()
        }
    }

    /// Runs until the condition holds; false after the timeout.
    func await(seconds: Int64, _ condition: () -> Bool) -> Bool {
        let end = now + seconds * 1_000_000
        while invariants.violation == nil, now < end {
            if condition() { return true }
            pass(until: now + 100_000)
        }
        return condition()
    }

    /// Without faults, the cluster must serve on every node again, and all must agree.
    private func recover() {
        pass(until: now + 3_000_000)
        replacements.awaitRepairs()
        if !await(seconds: 120, { !replacements.isUnderWay }) {
            invariants.fail("no successor of a lost node: \(statusText)")
        }
        clients.beginProbes()
        if !await(seconds: 60, { clients.areProbesAnswered }) {
            invariants.fail(
                "no life without faults: \(clients.unansweredProbes); \(statusText)",
                breaking: .writeProgress
            )
        }
        recoveredAt = now
        // Clients choose at random, so the limit is far above the usual few seconds.
        _ = self.await(seconds: 900) {
            clients.stop(exceptFor: clients.duties)
            return clients.duties.isEmpty
        }
        clients.stop()
        if !await(seconds: 60, { clients.areIdle && areLevel }) {
            invariants.fail(
                "the nodes do not come level: \(statusText)",
                breaking: .oneOrderOfWrites
            )
        }
        let ephemerals = EphemeralProbe(run: self)
        ephemerals.ask()
        if !await(seconds: 60, { ephemerals.hasResponse }) {
            invariants.fail(
                "without their owners are still there: \(ephemerals.left)",
                breaking: .ephemeralZnodes
            )
        }
        clients.readAll()
        if !await(seconds: 60, { clients.isAllRead }) {
            invariants.fail("not everything can be read at last: \(statusText)")
        }
        invariants.checkLogs()
        if invariants.violation == nil { clients.judge() }
        if invariants.violation == nil { streams.judge() }
        guard let duty = clients.duties.first else { return }
        invariants.fail(
            "nothing to judge: no client has completed \(duty.rawValue) after the faults"
        )
    }

    /// The current members; a removed one may not know it.
    var members: [Host] { hosts.filter { isMember($0) } }

    func isMember(_ host: Host) -> Bool { invariants.membership.contains(host.id) }

    private var areLevel: Bool {
        let members = self.members
        let first = members.first?.process?.summary
        return invariants.membership.outgoing.isEmpty
            && members.allSatisfy { host in
                guard let process = host.process else { return false }
                return process.summary == first && process.summary.level == .newest
                    && process.status.commit == process.status.last
            }
    }

    private var statusText: String {
        hosts.map { host in
            guard let process = host.process else { return "\(host.id.rawValue) down" }
            let status = process.status
            return "\(host.id.rawValue) \(status.role) term \(status.term.rawValue) "
                + "commit \(status.commit.rawValue) last \(status.last.rawValue) "
                + "level \(process.summary.level) "
                + "applied \(process.summary.appliedIndex) digest \(process.summary.digest)"
                + status.peers.map { text(of: $0) }.joined()
        }.joined(separator: ", ")
    }

    /// A leader's view of a follower.
    private func text(of peer: PeerStatus) -> String {
        " (\(peer.id.rawValue): \(peer.state), match \(peer.match.rawValue), "
            + "next \(peer.next.rawValue), in flight \(peer.inflightCount), "
            + "silent for \(peer.ticksSinceContact) ticks)"
    }

    func clean() {
        for host in hosts where host.isUp { host.stop(.processCrash, in: self) }
        do { try FileManager.default.removeItem(atPath: directory) } catch {
            preconditionFailure("the simulator's own directory: \(error)")
        }
    }
}

/// The result of a run.
package struct TrialResult: Sendable {
    package var seed: UInt64
    /// The first violation; nil if there was none.
    package var violation: Violation?
    /// Equal runs have equal digests.
    package var digest: UInt64
    package var tally: Tally
}
