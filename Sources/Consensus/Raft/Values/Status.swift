/// This node's state and, on the leader, that of its peers.
package struct Status: Hashable, Sendable {
    package var id: NodeID
    package var role: Role
    package var term: Term
    package var vote: NodeID?
    package var leader: NodeID?
    package var commit: LogIndex
    package var applied: LogIndex
    package var last: LogIndex
    package var durable: LogIndex
    package var membership: Membership
    /// The entry of `membership`; a change is pending while this is above `commit`.
    package var membershipIndex: LogIndex
    /// Whether this node is a voter in a committed membership that the log still has.
    package var wasCommittedAsVoter: Bool
    package var transferTarget: NodeID?
    package var isStorageFailed: Bool
    /// Ticks since the last message from the leader; 0 on the leader.
    package var ticksSinceLeader: Int
    /// All other members, sorted; empty on followers.
    package var peers: [PeerStatus]
    /// The present election timeout; above the configured one while messages are late.
    package var electionTicks = RaftLimits().electionTicks

    /// Whether this leader has heard from the peer within the election timeout.
    package func hears(_ peer: PeerStatus) -> Bool { peer.ticksSinceContact < electionTicks }
}

package struct PeerStatus: Hashable, Sendable {
    package enum State: UInt8, Hashable, Sendable {
        /// The leader searches for the last matching entry, one message at a time.
        case probe
        /// Entries are streamed.
        case replicate
        /// A snapshot is being streamed or installed.
        case snapshot
    }

    package var id: NodeID
    package var isVoter: Bool
    package var state: State
    /// The last entry known to be durable on the peer.
    package var match: LogIndex
    package var next: LogIndex
    /// Number of entries not known to be durable on the peer.
    package var lagCount: Int
    package var inflightCount: Int
    package var inflightBytes: Int
    package var pendingSnapshot: LogIndex?
    /// Ticks since the peer's last message in this term.
    package var ticksSinceContact: Int
    package var isCaughtUp: Bool
    /// Whether the peer is connected, and of a version that understands reports.
    package var takesReports: Bool
    /// The fitness in the peer's last report of this term.
    package var fitness: Fitness?
    /// The peer has lost entries that it had acknowledged, and does not have them again yet.
    package var hasForgotten: Bool
}

/// What a node can store, and whether it is fit to lead.
package struct Fitness: Hashable, Sendable {
    /// Whether the node's disks have space for every kind of write.
    package var hasSpace: Bool
    /// Whether the node would start an election if it were asked to.
    package var mayLead: Bool
    /// The longest payload that the node's log could store now.
    package var entryBytesMax: Int
    /// Whether the node runs without pauses. Versions up to 0.26 never say so.
    package var isSteady: Bool

    package init(hasSpace: Bool, mayLead: Bool, entryBytesMax: Int, isSteady: Bool = false) {
        self.isSteady = isSteady
        self.hasSpace = hasSpace
        self.mayLead = mayLead
        self.entryBytesMax = entryBytesMax
    }
}
