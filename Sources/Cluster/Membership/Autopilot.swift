import LogCommands
package import Raft
package import StateMachine

/// The leader's care for Raft's membership: it judges the members' health, makes the votes follow
/// the `Ensemble`, releases dead members, and takes them back when they return.
///
/// A released member leaves Raft's membership, but keeps its number, its record and its data
/// directory. So its return is that of any learner that is behind.
package struct Autopilot: Sendable {
    /// What the leader knows at one moment.
    package struct View: Sendable {
        package var status: Status
        package var ensemble: Ensemble
        package var rules: AutopilotRules
        /// Members whose state is corrupt.
        package var corrupt: Set<NodeID> = []
        package var tickMilliseconds: Int64
        /// Monotonic milliseconds.
        package var now: Int64

        package init(
            status: Status,
            ensemble: Ensemble,
            rules: AutopilotRules,
            tickMilliseconds: Int64,
            now: Int64
        ) {
            self.status = status
            self.ensemble = ensemble
            self.rules = rules
            self.tickMilliseconds = tickMilliseconds
            self.now = now
        }
    }

    package enum Step: Equatable, Sendable {
        /// Promotions and demotions, as one change.
        case change([MembershipChange])
        /// Remove a dead member from Raft's membership, then mark it as away.
        case release(NodeID)
        /// Give an entry to a voter that died before it had described itself.
        case describe(NodeID)
        /// Add a released member as a learner.
        case readmit(NodeID)
        /// Take the mark from a member that is back.
        case markPresent(NodeID)
        /// Remove a released member for good.
        case forget(NodeID)
    }

    /// Whether a new data directory may have a member's name.
    package enum Vacancy: Sendable {
        case taken
        /// It may if the member stays silent.
        case pending
        case free
    }

    package struct Health: Equatable, Sendable {
        package let node: NodeID
        package var isVoter: Bool
        package var isAlive = true
        package var isHealthy = true
        /// When `isHealthy` last changed.
        package var stableSince: Int64
        package var silenceMilliseconds: Int64 = 0
        package var lastIndex: LogIndex
    }

    /// Of the members of Raft's membership, by number.
    package private(set) var health: [Health] = []
    private var term = Term.zero
    /// The leader's last entry at the previous observation. A busy leader is always thousands of
    /// entries ahead of the acknowledgements, so members are measured against this.
    private var earlierLast = LogIndex.zero
    private var releasedSince: [NodeID: Int64] = [:]
    /// When a released member last responded.
    private var heardAt: [NodeID: Int64] = [:]

    package init() {}

    package var isHealthy: Bool { health.allSatisfy(\.isHealthy) }

    /// How many more voters may fail.
    package var failureTolerance: Int {
        let voters = health.filter(\.isVoter)
        return max(0, voters.count(where: \.isHealthy) - (voters.count / 2 + 1))
    }

    // MARK: Events

    package mutating func observe(_ view: View) {
        let status = view.status
        if status.term != term {
            self = Autopilot()
            (term, earlierLast) = (status.term, status.commit)
        }
        health = status.membership.members.map { judged($0, in: view) }
        earlierLast = status.last
        let released = view.released
        releasedSince = releasedSince.filter { released.contains($0.key) }
        heardAt = heardAt.filter { released.contains($0.key) }
        for node in released where releasedSince[node] == nil { releasedSince[node] = view.now }
    }

    /// A released member has responded to a request. A connection does not show that: it stays
    /// open to a process that hangs.
    package mutating func heard(from node: NodeID, now: Int64) { heardAt[node] = now }

    private func judged(_ node: NodeID, in view: View) -> Health {
        var judged = Health(
            node: node,
            isVoter: view.status.membership.isVoter(node),
            stableSince: view.now,
            lastIndex: view.status.last
        )
        judged.isHealthy = view.isFit(node)
        if let peer = view.peer(node) {
            judged.silenceMilliseconds = view.silence(of: node)
            judged.lastIndex = peer.match
            judged.isAlive = judged.silenceMilliseconds < MembershipLimits.silenceMilliseconds
            judged.isHealthy =
                judged.isHealthy && judged.isAlive && peer.state == .replicate
                && judged.silenceMilliseconds <= view.rules.contactMilliseconds
                && UInt64(earlierLast.count(after: peer.match)) <= view.rules.trailingEntriesMax
        }
        if let earlier = health.first(where: { $0.node == node }),
            earlier.isHealthy == judged.isHealthy
        {
            judged.stableSince = earlier.stableSince
        }
        return judged
    }

    // MARK: Decisions

    /// What to do next; nil: nothing. The view must show all committed entries.
    package func step(in view: View) -> Step? {
        guard view.isSettled else { return nil }
        if let changes = voteChanges(in: view, waitsForStability: true) { return .change(changes) }
        return returnStep(in: view) ?? releaseStep(in: view) ?? forgetStep(in: view)
    }

    /// The change that brings the votes closer to the ensemble; nil if there is none, or it is not
    /// safe yet. Votes are taken only together with, or after, a majority of the intended voters.
    package func voteChanges(in view: View, waitsForStability: Bool) -> [MembershipChange]? {
        let membership = view.status.membership
        let ready = membership.learners.filter {
            view.entry(of: $0)?.isToVote == true && view.peer($0)?.isCaughtUp == true
                && view.isFit($0) && view.entry(of: $0)?.member?.isAway != true
        }
        let leaving = view.votersToDemote
        if !leaving.isEmpty {
            let target = membership.incoming.filter { !leaving.contains($0) } + ready
            let intended = view.ensemble.listed.count { !$0.isObserver }
            if view.hasMajority(of: membership.incoming),
                target.count(where: view.isSynced) * 2 > max(target.count, intended)
            {
                return ready.map { .promote($0) } + leaving.map { .demote($0) }
            }
        }
        let stable = ready.filter { !waitsForStability || isStable($0, in: view) }
        return stable.isEmpty ? nil : stable.map { .promote($0) }
    }

    private func isStable(_ node: NodeID, in view: View) -> Bool {
        guard view.rules.origin == .configured else { return true }
        guard let health = health.first(where: { $0.node == node }) else { return false }
        return health.isHealthy && view.now - health.stableSince >= view.rules.stableMilliseconds
    }

    private func returnStep(in view: View) -> Step? {
        let present = view.status.membership.members.first {
            view.entry(of: $0)?.member?.isAway == true
        }
        if let present { return .markPresent(present) }
        let returned = view.released.first { node in
            heardAt[node].map { view.now - $0 < MembershipLimits.silenceMilliseconds } ?? false
        }
        return returned.map { .readmit($0) }
    }

    private func releaseStep(in view: View) -> Step? {
        assert(view.isSettled, "members are released one change at a time")
        let (membership, rules) = (view.status.membership, view.rules)
        for node in membership.learners + membership.incoming where view.isDead(node) {
            let isVoter = membership.isVoter(node)
            guard let entry = view.entry(of: node) else {
                // A line without a member may be this one's.
                let entries = view.ensemble.entries
                if isVoter, !entries.isEmpty, entries.allSatisfy({ $0.member != nil }) {
                    return .describe(node)
                }
                continue
            }
            // A server that a reconfig has removed ends so, whatever the rules.
            if !isVoter, !entry.isListed { return .release(node) }
            guard rules.removesDead else { continue }
            let staying = membership.incoming.filter { $0 != node }
            let keepsMinimum = !isVoter || UInt64(staying.count) >= rules.votersMin
            if view.isDropped(entry), view.canSpare(node), keepsMinimum { return .release(node) }
            // ZooKeeper keeps its dead servers, and Roost its learners, unless an operator asks.
            guard rules.origin == .configured || isVoter && entry.member?.hasID == false else {
                continue
            }
            if !isVoter || rules.allows(leaving: staying.count) && view.hasMajority(of: staying) {
                return .release(node)
            }
        }
        return nil
    }

    private func forgetStep(in view: View) -> Step? {
        assert(view.isSettled, "only a committed release is made final")
        let hidden = view.released.filter { node in
            view.entry(of: node).map { !$0.isListed || $0.member?.isAway == true } ?? false
        }
        guard let oldest = hidden.min(by: { since($0, view) < since($1, view) }) else { return nil }
        let isDue =
            hidden.count > MembershipLimits.releasedMax
            || view.now - since(oldest, view) >= MembershipLimits.releasedMilliseconds
        return isDue ? .forget(oldest) : nil
    }

    private func since(_ node: NodeID, _ view: View) -> Int64 { releasedSince[node] ?? view.now }
}

extension Autopilot.View {
    /// Whether this node leads, and no change of the membership or the leader is under way.
    package var isSettled: Bool {
        status.role == .leader && status.transferTarget == nil && !status.membership.isJoint
            && status.membershipIndex <= status.commit
    }

    /// Members that have an entry in the ensemble, but no place in Raft's membership; by number.
    package var released: [NodeID] {
        ensemble.entries.compactMap { $0.member.map { NodeID($0.node) } }
            .filter { !status.membership.contains($0) }.sorted()
    }

    /// A member that has not described itself keeps what it has.
    package var votersToDemote: [NodeID] {
        status.membership.incoming.filter { entry(of: $0)?.isToVote == false }
    }

    /// A released member's name is free. Those who bring ZooKeeper's or Consul's files expect that
    /// of a dead one too, at its own address. The view must show all committed entries.
    package func vacancy(of node: NodeID, isAtItsAddress: Bool) -> Autopilot.Vacancy {
        guard let member = entry(of: node)?.member, node != status.id else { return .taken }
        guard status.membership.contains(node) else { return isSettled ? .free : .pending }
        guard isAtItsAddress, rules.removesDead, member.hasID || rules.origin != .roost,
            canSpare(node)
        else { return .taken }
        return isSettled && isDead(node) ? .free : .pending
    }

    fileprivate func isDead(_ node: NodeID) -> Bool {
        silence(of: node) >= MembershipLimits.deadMilliseconds
    }

    /// Whether the other voters are several, and a quorum that carries writes and elections.
    fileprivate func canSpare(_ node: NodeID) -> Bool {
        let staying = status.membership.incoming.filter { $0 != node }
        return !status.membership.isVoter(node)
            || staying.count > 1 && staying.count(where: isSynced) * 2 > staying.count
    }

    /// Whether the zoo.cfg of every living voter lacks this server, which removes it in ZooKeeper.
    fileprivate func isDropped(_ dead: Ensemble.Entry) -> Bool {
        dead.member?.hasID == true
            && status.membership.incoming.filter { !isDead($0) }.allSatisfy { voter in
                let others = entry(of: voter)?.member?.otherIDs ?? []
                return !others.isEmpty && !others.contains(dead.server.id)
            }
    }

    /// The leader, and the members that take its entries now.
    package var synced: Set<UInt64> {
        Set(status.membership.members.filter(isSynced).map(\.rawValue))
    }

    fileprivate func isSynced(_ node: NodeID) -> Bool { isFollowing(node) && isFit(node) }

    /// A member with a full or an older disk responds, but carries no writes or no election.
    fileprivate func isFit(_ node: NodeID) -> Bool {
        !corrupt.contains(node) && peer(node)?.fitness?.hasSpace != false
            && peer(node)?.hasForgotten != true
    }

    private func isFollowing(_ node: NodeID) -> Bool {
        guard let peer = peer(node) else { return node == status.id }
        return peer.state == .replicate && peer.ticksSinceContact < RaftLimits().electionTicks
            && !corrupt.contains(node)
    }

    /// Whether these voters can commit a change of the membership.
    fileprivate func hasMajority(of voters: [NodeID]) -> Bool {
        voters.count(where: isFollowing) * 2 > voters.count
    }

    fileprivate func peer(_ node: NodeID) -> PeerStatus? { status.peers.first { $0.id == node } }

    fileprivate func entry(of node: NodeID) -> Ensemble.Entry? { ensemble.entry(of: node.rawValue) }

    fileprivate func silence(of node: NodeID) -> Int64 {
        Int64(peer(node)?.ticksSinceContact ?? 0) * tickMilliseconds
    }
}

/// Autopilot's configuration. The defaults are Consul's.
package struct AutopilotRules: Equatable, Sendable {
    /// Who has asked for these rules. Consul's are followed in full only where somebody has: they
    /// shrink three voters to two, and keep a new server waiting.
    package enum Origin: CaseIterable, Sendable {
        /// Nobody: a dead voter goes when it has been replaced, which makes the voters even.
        case roost
        /// Consul's files without an `autopilot` block: it goes while three voters remain.
        case consulDefaults
        /// The stored configuration, or the leader's settings.
        case configured
    }

    package var origin: Origin
    package var removesDead = true
    package var votersMin: UInt64 = 0
    package var contactMilliseconds: Int64 = 200
    package var trailingEntriesMax: UInt64 = 250
    package var stableMilliseconds: Int64 = 10_000

    package init(_ origin: Origin) {
        self.origin = origin
    }

    /// Whether the release of a dead voter may leave so many.
    fileprivate func allows(leaving voters: Int) -> Bool {
        switch origin {
        case .roost: voters >= 3 && !voters.isMultiple(of: 2)
        case .consulDefaults: voters >= 3
        // Two only on request: a rolling restart of three would otherwise lose its quorum.
        case .configured: UInt64(voters) >= (votersMin == 0 ? 3 : max(2, votersMin))
        }
    }
}
