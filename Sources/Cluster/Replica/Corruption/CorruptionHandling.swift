import Invariants
package import Raft
import RaftStore

/// Performs what `CorruptionCheck` decides. Followers report digests to the leader, which replies
/// with its result. A node with a corrupt state stops applying and serving and does not lead, but
/// still votes and stores entries: its log is intact. An administrator's `refill` replaces the
/// state with a new snapshot of the leader. A node whose log has writes that the cluster has lost
/// counts as corrupt too, but keeps its log and its state as they are.
extension Consensus {
    package var divergence: Divergence? { corruption.divergence }

    package var ownStateHealth: MemberStateHealth {
        corruption.health(isLeader: leadership?.role == .leader)
    }

    /// The states of this node and, on the leader, of all members.
    package var memberStates: [NodeID: MemberStateHealth] {
        var all = leadership?.role == .leader ? corruption.memberStates : [:]
        all[node.id] = ownStateHealth
        return all
    }

    mutating func compareStates(_ effects: inout [ConsensusEffect]) throws(ReplicaError) {
        try beginReplacement(&effects)
        guard corruption.isTurn(now: monotonic), let leadership else { return }
        if leadership.role == .leader {
            compareMembers(&effects)
            let actions = refills.advance(newest: log.newestManifest?.descriptor)
            perform(actions, in: leadership.term, &effects)
        } else if let leader = leadership.leader, leader != node.id,
            let report = corruption.report
        {
            effects.append(.report(to: leader, report))
        }
    }

    private mutating func compareMembers(_ effects: inout [ConsensusEffect]) {
        precondition(leadership?.role == .leader, "only a leader compares states")
        let membership = node.status().membership
        let result = corruption.compare(
            members: membership.members,
            voters: membership.incoming,
            own: node.id,
            now: now
        )
        for (peer, reply) in result.replies { effects.append(.reply(peer, reply)) }
        if let own = result.own { stopServing(own, &effects) }
    }

    /// Records a member's digests, if this node leads.
    package mutating func handle(_ report: DigestReport, from peer: NodeID) {
        if leadership?.role == .leader { corruption.reportReceived(report, from: peer) }
    }

    /// Takes the result of the leader's comparison, and stops serving if this state is corrupt.
    package mutating func handle(
        _ reply: DigestReply,
        from peer: NodeID,
        _ effects: inout [ConsensusEffect]
    ) {
        guard leadership?.leader == peer, let found = corruption.replyReceived(reply) else {
            return
        }
        stopServing(found, &effects)
    }

    /// Stops serving if Raft has found a conflict with the leader's log.
    mutating func checkForConflict(_ effects: inout [ConsensusEffect]) {
        guard let index = node.conflict, let found = corruption.conflictFound(at: index) else {
            return
        }
        replacement = nil
        stopServing(found, &effects)
    }

    private mutating func stopServing(_ found: Divergence, _ effects: inout [ConsensusEffect]) {
        invariant(corruption.isCorrupt, "a state that stops serving takes no more entries")
        node.setUnfitToLead(true)
        backlog.snapshot = nil
        effects.append(.diverged(found))
    }

    // MARK: Replacing this node's state

    /// Whether a received snapshot replaces a corrupt state while the log, which is ahead of it, is
    /// kept. All other snapshots are installed through Raft.
    func acceptsReplacement(_ manifest: SnapshotManifest, from leader: NodeID) -> Bool {
        corruption.isCorrupt && node.conflict == nil && leadership?.leader == leader
            && manifest.index <= node.status().last
    }

    /// Starts a pending refill. Only the leader's snapshot stays on record; local ones are corrupt.
    mutating func beginReplacement(
        _ effects: inout [ConsensusEffect]
    ) throws(ReplicaError) {
        guard let manifest = replacement, manifest.index <= node.settled, writeUnderWay == nil
        else { return }
        let first: LogIndex
        do { first = try log.firstIndex() } catch { throw .raft(.storage(error)) }
        guard manifest.index.next >= first, manifest.index >= compactedUpTo else {
            replacement = nil
            return
        }
        do { try log.recordAlone(manifest) } catch {
            guard case .diskFull = error else { throw .log(error) }
            return
        }
        (replacement, backlog.compaction) = (nil, nil)
        node.replaced(appliedUpTo: manifest.index)
        corruption.replacementBegan(at: manifest.index, commit: node.commit)
        invariant(!corruption.isCorrupt, "the new state takes the entries after its snapshot")
        effects.append(.order(.refill(manifest)))
    }

    // MARK: Replacing members' states

    /// Sends a member a snapshot that includes everything applied up to now.
    package mutating func refill(_ member: NodeID) throws(RaftError) {
        guard leadership?.role == .leader else { throw .notLeader(leader: leadership?.leader) }
        refills.request(member, indexMin: node.status().applied)
    }
}
