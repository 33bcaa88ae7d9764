package import Clocks
package import Raft

/// What the owner of `Consensus` has to do, in order.
package enum ConsensusEffect: Sendable {
    case order(ApplyTask)
    case refuse([Origin], Refusal)
    case leadership(Leadership)
    /// Everything up to here is committed. Publish it before performing later effects.
    case committed(LogIndex)
    /// A quorum knew no other leader at this time.
    case confirmed(at: MonotonicTime)
    /// A peer sent an invalid message, which was ignored.
    case invalidMessage(RaftError)
    case send([Message])
    /// Send requests of this follower's clients to the leader.
    case forward(to: NodeID, ForwardedRequests)
    /// Respond to a follower's requests; must be sent before later messages.
    case respond(NodeID, [ForwardResponse])
    /// Send a snapshot to a follower, then call `snapshotSent`.
    case sendSnapshot(SnapshotTransfer)
    /// Take a snapshot now, whatever the log's size, then post `snapshotTaken`.
    case takeSnapshot
    /// Keep a copy of the log, and tell the operator of its repair.
    case logDamaged(reason: String)
    /// Log that this leader expires these leases.
    case expired([Lease])
    /// Send this node's digests to the leader.
    case report(to: NodeID, DigestReport)
    /// Send a member the result of its comparison.
    case reply(NodeID, DigestReply)
    /// Tell a peer this node's health.
    case health(to: NodeID, MemberHealth)
    /// Stop serving clients, even after a restart: the state is corrupt. Nil means it was replaced.
    case diverged(Divergence?)
    case notice(ReplicaNotice)
}
