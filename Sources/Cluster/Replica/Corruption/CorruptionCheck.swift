import Clocks
import Raft
import StateMachine

/// Decides from digests whether this node's state is corrupt, and when a replaced state may serve
/// clients. On the leader, it also compares the states of the other members.
///
///     healthy --differs--> corrupt --replacement begins--> catchingUp --target applied--> healthy
struct CorruptionCheck {
    private enum State {
        case healthy
        case corrupt(Divergence)
        /// The state is being replaced, and serves clients once it has applied `target`.
        case catchingUp(Divergence, target: LogIndex)
    }

    private var state: State
    private var history = DigestHistory()
    private var checker = CorruptionChecker()
    /// The last index at which the present leader found this state equal. Reset with each leader,
    /// as an earlier one may have been corrupt itself.
    private var equalAt = LogIndex.zero
    /// Index of the snapshot being installed; reports until then are about the old state.
    private var awaitedInstall: LogIndex?
    private var nextTurn = MonotonicTime.zero

    /// - Parameter divergence: what was found before a restart.
    init(divergence: Divergence? = nil) {
        state = divergence.map(State.corrupt) ?? .healthy
    }

    /// Where the state was found corrupt, if it was. It stays set until a replacement has caught
    /// up.
    var divergence: Divergence? {
        switch state {
        case .healthy: nil
        case .corrupt(let divergence), .catchingUp(let divergence, _): divergence
        }
    }

    /// Whether the state is corrupt and not being replaced.
    var isCorrupt: Bool { if case .corrupt = state { true } else { false } }

    // MARK: This node's state

    enum ApplyAction {
        /// The report is about a state that has been replaced.
        case ignore
        case update
        /// The replaced state has caught up: serve clients again.
        case serve
    }

    mutating func stateApplied(_ report: ApplyReport) -> ApplyAction {
        if let since = report.beginsSince {
            guard awaitedInstall == nil || awaitedInstall == report.applied else { return .ignore }
            awaitedInstall = nil
            history.begin(since: since)
        }
        guard awaitedInstall == nil else { return .ignore }
        if let since = report.digestSince {
            history.begin(since: since)
            checker = CorruptionChecker()
        }
        history.add(report.marks)
        guard case .catchingUp(_, let target) = state, report.applied >= target else {
            return .update
        }
        state = .healthy
        return .serve
    }

    /// The state is being replaced with a snapshot, corrupt or not.
    /// - Parameter commit: a corrupt state's replacement serves clients once it has applied this.
    mutating func replacementBegan(at index: LogIndex, commit: LogIndex) {
        awaitedInstall = index
        history.begin(since: history.since)
        equalAt = .zero
        if let divergence { state = .catchingUp(divergence, target: max(index, commit)) }
    }

    /// Raft has found that the cluster lacks an entry that this node has committed.
    /// - Returns: set if that is news.
    mutating func conflictFound(at index: LogIndex) -> Divergence? {
        guard divergence?.hasLostWrites != true else { return nil }
        state = .corrupt(Divergence(conflictAt: index))
        return divergence
    }

    /// Each leader compares the states from scratch.
    mutating func leadershipChanged() {
        checker = CorruptionChecker()
        equalAt = .zero
    }

    /// Whether to report or compare digests now: once per `comparisonMilliseconds`.
    mutating func isTurn(now: MonotonicTime) -> Bool {
        guard now >= nextTurn else { return false }
        nextTurn = now + ReplicaLimits.comparisonMilliseconds
        return true
    }

    // MARK: Followers

    /// What to report to the leader; nil if there is nothing to compare.
    var report: DigestReport? {
        let marks = divergence == nil ? history.marks(after: equalAt) : []
        guard !marks.isEmpty || divergence != nil || equalAt > .zero else { return nil }
        return DigestReport(
            since: history.since,
            equalAt: equalAt,
            marks: marks,
            divergence: divergence
        )
    }

    /// The leader's reply. Its evidence is compared with this node's own digests, as a late reply
    /// may be about a state that was replaced.
    /// - Returns: set if this state turns out to be corrupt.
    mutating func replyReceived(_ reply: DigestReply) -> Divergence? {
        guard divergence == nil else { return nil }
        equalAt = max(equalAt, min(reply.equalAt, history.newest))
        guard let difference = reply.difference,
            let digest = history.digest(at: difference.evidence.index),
            digest != difference.evidence.digest
        else { return nil }
        let found = Divergence(equalAt: reply.equalAt, differsAt: difference.first)
        state = .corrupt(found)
        return found
    }

    // MARK: The leader

    mutating func reportReceived(_ report: DigestReport, from member: NodeID) {
        checker.record(report, from: member, history: history)
    }

    /// Compares the reported digests with this node's.
    /// - Parameter members: all members; reports of others are forgotten.
    mutating func compare(
        members: [NodeID],
        voters: [NodeID],
        own: NodeID,
        now: RunningTime
    ) -> CorruptionChecker.CheckResult {
        checker.keep(members)
        let result = checker.check(history, voters: voters, own: own, now: now)
        if let found = result.own { state = .corrupt(found) }
        return result
    }

    /// What the leader knows about the other members.
    var memberStates: [NodeID: MemberStateHealth] { checker.memberStates }

    /// This node's state; a leader's is equal to itself.
    func health(isLeader: Bool) -> MemberStateHealth {
        MemberStateHealth(
            equalAt: isLeader ? history.newest : equalAt,
            divergence: divergence,
            isDisputed: false
        )
    }
}
