import Bytes
import LogCommands
import Raft
import Replica
import StateMachine

/// Checks Raft's safety properties on the whole cluster (thesis, figure 3.2): one leader per term,
/// committed entries that never change and are on a majority of disks, leaders that have them all,
/// logs that match, and equal states at each index.
final class InvariantChecker {
    /// The first violation; it ends the run.
    private(set) var violation: Violation?
    private(set) var newestCommitted = LogIndex.zero
    var revocations = Revocations()

    private struct Mark: Equatable {
        var term: Term
        var hash: UInt64
    }

    private var committed: [LogIndex: Mark] = [:]
    /// The newest committed membership.
    private(set) var membership: Membership
    private var membershipIndex = LogIndex.zero
    private var leaders: [Term: NodeID] = [:]
    private var newestTerm = Term.zero
    private var digests: [UInt64: UInt64] = [:]
    private var level = ClusterLevel.one
    private unowned let run: SimulationRun

    init(run: SimulationRun, membership: Membership) {
        self.run = run
        self.membership = membership
    }

    func fail(_ text: String, breaking promise: Promise? = nil) {
        report(Violation(text, breaking: promise))
    }

    func report(_ found: Violation?) { violation = violation ?? found }

    /// The promise that the loss of a committed entry breaks.
    private var lossPromise: Promise {
        run.rollbacks.rolledBack.isEmpty ? .durableWrites : .safeReturnOfOlderDisk
    }

    // MARK: Elections

    func leads(_ change: Leadership, _ host: Host, last: LogIndex) {
        run.record(change.term.rawValue << 8 | host.id.rawValue)
        guard change.role == .leader, leaders[change.term] != host.id else { return }
        if let other = leaders[change.term] {
            return fail(
                "nodes \(other.rawValue) and \(host.id.rawValue) both lead term "
                    + "\(change.term.rawValue)",
                breaking: .votesAreRemembered
            )
        }
        run.trace("node \(host.id.rawValue) leads term \(change.term.rawValue)")
        leaders[change.term] = host.id
        run.tally.leaders += 1
        guard change.term > newestTerm else { return }
        newestTerm = change.term
        checkCompleteness(of: host, change.term, last: last)
    }

    /// Leader completeness: every later leader's log has all committed entries.
    private func checkCompleteness(of host: Host, _ term: Term, last: LogIndex) {
        if last < newestCommitted {
            return fail(
                "node \(host.id.rawValue) leads term \(term.rawValue) with a log that ends at "
                    + "\(last.rawValue), though \(newestCommitted.rawValue) is committed",
                breaking: lossPromise
            )
        }
        var index = min(newestCommitted, host.log.contents.last)
        while index > host.log.contents.base {
            if let entry = host.log.entry(at: index), let mark = committed[index],
                entry.term != mark.term
            {
                return fail(
                    "node \(host.id.rawValue) leads term \(term.rawValue) without the committed "
                        + "entry \(index.rawValue)/\(mark.term.rawValue)",
                    breaking: lossPromise
                )
            }
            index = index.previous
        }
    }

    // MARK: Commits

    func committed(_ entries: [Entry], on host: Host) {
        for entry in entries { committed(entry, on: host) }
        checkCopies()
    }

    private func committed(_ entry: Entry, on host: Host) {
        let mark = Mark(term: entry.term, hash: hash(entry))
        if let known = committed[entry.index] {
            guard known != mark else { return }
            return fail(
                "node \(host.id.rawValue) applies entry \(entry.index.rawValue)/"
                    + "\(entry.term.rawValue), where \(known.term.rawValue) was committed before",
                breaking: lossPromise
            )
        }
        committed[entry.index] = mark
        run.tally.entries += 1
        run.streams.committed(entry)
        if run.settings.hasTokens, revocations.committed(entry) { run.tally.lateWrites += 1 }
        run.record(mark.hash)
        newestCommitted = max(newestCommitted, entry.index)
        if entry.kind == .configuration, entry.index > membershipIndex,
            let changed = Membership(encoded: entry.payload[...])
        {
            (membership, membershipIndex) = (changed, entry.index)
            run.trace(
                "entry \(entry.index.rawValue)/\(entry.term.rawValue): voters "
                    + "\(changed.incoming.map(\.rawValue)) and "
                    + "\(changed.outgoing.map(\.rawValue)), learners "
                    + "\(changed.learners.map(\.rawValue))"
            )
        }
    }

    private func hash(_ entry: Entry) -> UInt64 {
        XXH64.combine(XXH64.hash(entry.payload, seed: entry.term.rawValue), entry.index.rawValue)
    }

    /// The newest committed entry must stay on a majority of disks.
    func checkCopies() {
        guard let mark = committed[newestCommitted] else { return }
        let index = newestCommitted
        let isHeld = { (node: NodeID) -> Bool in
            let host = self.run.host(node)
            // A lost disk never votes again, so a majority of the others must have the entry.
            if host.isLost { return true }
            // Nor does an older or a repaired disk vote for a log without it.
            if self.run.rollbacks.lacks(host) { return true }
            let log = host.log
            if log.contents.base >= index { return true }
            return log.entry(at: index)?.term == mark.term
        }
        // Once a leader has the next membership in its log, the outgoing side of a joint one no
        // longer counts, even before it is committed.
        if !isMajority(membership.incoming, isHeld) {
            fail(
                "entry \(index.rawValue)/\(mark.term.rawValue) is committed, and no majority has "
                    + "it: \(held(index))",
                breaking: lossPromise
            )
        }
    }

    private func held(_ index: LogIndex) -> String {
        let voters = (membership.incoming + membership.outgoing).map { "\($0.rawValue)" }
        let logs = run.hosts.map { host in
            let term = host.log.entry(at: index).map { "\($0.term.rawValue)" } ?? "-"
            return "\(host.id.rawValue):\(term)"
        }
        return "voters \(voters.joined(separator: " ")), terms \(logs.joined(separator: " "))"
    }

    private func isMajority(_ voters: [NodeID], _ condition: (NodeID) -> Bool) -> Bool {
        voters.isEmpty || voters.count(where: condition) * 2 > voters.count
    }

    /// Log matching: logs that agree on an entry agree on all before it.
    func checkLogs() {
        for host in run.hosts where host.log.lacksSnapshot && !host.log.reliesOnState {
            fail(
                "node \(host.id.rawValue) has dropped entries that no snapshot covers",
                breaking: .crashRecovery
            )
        }
        let hosts = run.hosts
        for (number, left) in hosts.enumerated() {
            for right in hosts.dropFirst(number + 1) { checkMatch(left, right) }
        }
    }

    private func checkMatch(_ left: Host, _ right: Host) {
        var index = min(left.log.contents.last, right.log.contents.last)
        var agreed: LogIndex?
        var steps = 0
        while steps < 400, let one = left.log.entry(at: index), let two = right.log.entry(at: index)
        {
            let isSame = one.term == two.term
            if isSame, agreed == nil { agreed = index }
            if let agreed, one != two {
                return fail(
                    "the logs of nodes \(left.id.rawValue) and \(right.id.rawValue) agree at "
                        + "\(agreed.rawValue) and differ at \(index.rawValue)",
                    breaking: .oneOrderOfWrites
                )
            }
            index = index.previous
            steps += 1
        }
    }

    /// A node's state has this level.
    func reached(_ reached: ClusterLevel, _ host: Host) {
        guard reached > level else { return }
        run.trace("node \(host.id.rawValue) is at level \(reached)")
        level = reached
        run.tally.raises += 1
    }

    // MARK: States

    /// A process opened its state.
    func opened(_ host: Host, applied: LogIndex) {
        run.streams.started(host)
        let contents = host.log.contents
        guard applied.next > contents.base, applied <= contents.last else {
            return fail(
                "node \(host.id.rawValue) starts with its state at \(applied.rawValue), and its "
                    + "log from \(contents.base.next.rawValue) to \(contents.last.rawValue)",
                breaking: .crashRecovery
            )
        }
    }

    /// A node found its state corrupt, which is a violation unless `refillsNodes`.
    func diverged(_ host: Host, _ divergence: Divergence) {
        run.trace("node \(host.id.rawValue): \(divergence.text)")
        guard run.refillsNodes else {
            return fail(
                "\(Self.divergenceMark) \(host.id.rawValue): \(divergence.text)",
                breaking: .damageIsDetected
            )
        }
        if !host.home.isMarkedCorrupt {
            fail(
                "node \(host.id.rawValue) would forget its corruption",
                breaking: .damageIsDetected
            )
        }
        run.tally.diverged += 1
        run.refill(host)
    }

    static let divergenceMark = "found by comparing states: node"

    func mended(_ host: Host) {
        run.trace("node \(host.id.rawValue) is refilled")
        run.tally.refilled += 1
    }

    func applied(_ summary: StateSummary, on host: Host) {
        run.streams.performedTask(on: host)
        // The nodes must find these mutants themselves.
        if let mutant = run.mutant, mutant.isForNodesToFind { return }
        let index = summary.appliedIndex
        guard let known = digests[index] else {
            digests[index] = summary.digest
            return
        }
        if known != summary.digest {
            fail(
                "node \(host.id.rawValue) has another state at entry \(index) than the others",
                breaking: .oneOrderOfWrites
            )
        }
    }
}
