import Bytes
import LogCommands
import Raft
import Replica
import StateMachine

/// Deliberate bugs that a `ProtectionRun` must find.
package enum ProtectionMutant: String, CaseIterable, Sendable {
    /// A server serves by its own state before it has caught up.
    case servesAtOnce
    /// A server takes its own settings for those of most voters.
    case decidesAlone
}

/// A run of one seed in which an operator closes a cluster by its servers' settings, loses those
/// settings, and opens it by the command. It has all faults of `SimulationRun`, and clients without
/// a token.
package final class ProtectionRun {
    let cluster: SimulationRun
    private let mutant: ProtectionMutant?
    private var clients: [Stranger] = []
    /// The generations of the processes that ran when the cluster began to deny by default; nil
    /// unless it is known to deny. Those processes may be cut off, and still serve stale reads.
    private(set) var earlierProcesses: [NodeID: UInt64]?
    /// The status of each node's last response to a stranger.
    var statuses: [NodeID: Int] = [:]
    package internal(set) var denialCount = 0

    private static let second: Int64 = 1_000_000

    /// - Parameter directory: where the states are stored; best in memory.
    package init(seed: UInt64, mutant: ProtectionMutant?, directory: String) throws {
        self.mutant = mutant
        cluster = try SimulationRun(
            seed: seed,
            nodes: nil,
            mutant: nil,
            isMutantIdle: false,
            directory: directory
        )
        cluster.aclModes = [NodeID(1): .deny]
        cluster.awaitsProtection = mutant != .servesAtOnce
    }

    package var tracer: ((String) -> Void)? {
        get { cluster.tracer }
        set { cluster.tracer = newValue }
    }

    /// - Returns: the first violation; nil if there was none.
    package func run() -> Violation? {
        defer { cluster.clean() }
        for host in cluster.hosts { host.start(in: cluster) }
        planAdmissions()
        clients = (0..<4).map { _ in Stranger(in: self) }
        for stranger in clients { stranger.think() }
        checkThatOneServerClosesNothing()
        if cluster.dice.chance(500) { closeWhileOneIsDown() }
        cluster.injector.begin()
        roll(.deny, seconds: 40) { isClosedAnywhere }
        noteClosing()
        if earlierProcesses != nil { roll(.off, seconds: 15) { false } }
        cluster.injector.end()
        cluster.isCalm = true
        if earlierProcesses != nil { judge() }
        return cluster.invariants.violation
    }

    private var isClosedAnywhere: Bool {
        cluster.hosts.contains { $0.process?.summary.protection.acls == .deny }
    }

    private func propose(_ command: Command) {
        let payload = command.encode(CommandHeader())
        Proposer.propose(payload, at: cluster.dice.pick(cluster.hosts).place, in: cluster) { _ in }
    }

    /// Gives each host the record of a member, in the order of their numbers.
    private func planAdmissions() {
        cluster.plan(at: cluster.now + Self.second / 4) { [unowned self] in
            planAdmissions()
            let front = cluster.dice.pick(cluster.hosts).process?.front
            guard let count = try? front?.read({ try $0.members.count }),
                count < cluster.hosts.count
            else { return }
            let name = ByteString("n\(count + 1)")
            propose(.admitMember(AdmitMember(least: 1, name: name, address: "", directoryID: name)))
        }
    }

    private func checkThatOneServerClosesNothing() {
        cluster.pass(until: cluster.now + 5 * Self.second)
        if mutant == .decidesAlone {
            propose(.changeProtection(.declare(Protection(acls: .deny), member: 1, voters: [1])))
        }
        cluster.pass(until: cluster.now + Self.second)
        if isClosedAnywhere { cluster.invariants.fail("one server's settings close the cluster") }
    }

    /// The server that was down returns with the state of the open cluster, and is asked at once.
    private func closeWhileOneIsDown() {
        guard let sleeper = cluster.hosts.last, sleeper.isUp else { return }
        sleeper.stop(.processCrash, in: cluster)
        for host in cluster.hosts.dropLast() { configure(host, as: .deny) }
        _ = cluster.await(seconds: 30) { isClosedAnywhere }
        noteClosing()
        if !sleeper.isUp { sleeper.start(in: cluster) }
        let stranger = Stranger(in: self)
        clients.append(stranger)
        stranger.ask(sleeper, method: "GET", query: "?stale")
    }

    /// Restarts servers with that mode, in any order.
    private func roll(_ mode: ACLMode, seconds: Int, until isDone: () -> Bool) {
        for _ in 0..<seconds where !isDone() && cluster.invariants.violation == nil {
            configure(cluster.dice.pick(cluster.hosts), as: mode)
            _ = cluster.await(seconds: 1, isDone)
        }
    }

    private func configure(_ host: Host, as mode: ACLMode) {
        guard cluster.aclModes?.updateValue(mode, forKey: host.id) != mode else { return }
        cluster.trace("node \(host.id.rawValue) gets the ACL mode \(mode)")
        if host.isUp { cluster.bounce(host) }
    }

    private func noteClosing() {
        guard isClosedAnywhere, earlierProcesses == nil else { return }
        cluster.trace("the cluster denies by default")
        let running = cluster.hosts.filter(\.isUp)
        earlierProcesses = Dictionary(
            uniqueKeysWithValues: running.map { ($0.id, $0.place.generation) }
        )
    }

    private func judge() {
        cluster.pass(until: cluster.now + 3 * Self.second)
        cluster.replacements.awaitRepairs()
        _ = cluster.await(seconds: 300) { !cluster.replacements.isUnderWay }
        for host in cluster.hosts { configure(host, as: .off) }
        expectEverywhere([403], or: "a server without settings does not deny") {}
        earlierProcesses = nil
        expectEverywhere([200, 404], or: "the command does not open the cluster") {
            if isClosedAnywhere { propose(.changeProtection(.lower(to: .open))) }
        }
    }

    private func expectEverywhere(_ wanted: [Int], or failure: String, meanwhile: () -> Void) {
        statuses = [:]
        let isMet = cluster.await(seconds: 120) {
            meanwhile()
            return cluster.members.allSatisfy { wanted.contains(statuses[$0.id] ?? 0) }
        }
        if !isMet { cluster.invariants.fail(failure) }
    }
}
