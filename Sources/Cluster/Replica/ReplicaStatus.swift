package import Clocks
public import LogCommands
public import Raft

/// This node's view of the cluster, for the front ends.
public struct ReplicaStatus: Sendable {
    package var node: NodeID
    package var name: String
    public var role: Role = .follower
    package var term: UInt64 = 0
    public var leader: NodeID?
    /// HOST:PORT of the leader's peer port; empty if unknown.
    package var leaderAddress = ""
    /// HOST:PORT of this node's peer port.
    package var ownAddress = ""
    /// The nodes of Raft's membership.
    package var servers: [Server] = [] {
        didSet {
            peerAddresses = servers.filter(\.isVoter).map(\.address)
            isVoter = servers.contains { $0.node == node && $0.isVoter }
        }
    }
    /// HOST:PORT of every voter's peer port.
    public private(set) var peerAddresses: [String] = []
    public private(set) var isVoter = true
    package var standing = Standing(seat: .voter)
    /// How many servers must vote before a restored or imported cluster takes writes; 1 if it takes
    /// them.
    package var awaitedVoterCount = 1
    package var protectionKnowledge = ProtectionKnowledge.confirmed
    package var applied: UInt64 = 0
    /// The cluster's level; lags for a moment after it was raised.
    public var level = ClusterLevel.oldestServed
    /// The released members that keep the level from rising.
    package var levelHolders: [NodeID] = []
    package var commit: UInt64 = 0
    /// The end of this node's log as of the last tick.
    package var last: UInt64 = 0
    /// The cluster's commit index as of the last tick; above `commit` while entries are missing.
    package var clusterCommit: UInt64 = 0
    /// Why this follower is behind, if it is. It is not ready then, and has no ZooKeeper clients.
    package var lag: Lag?
    /// This leader has not applied the entries of earlier terms yet.
    package var isTakingOver = false
    /// The process has been signalled to stop; it is not ready then.
    package var isStopping = false
    /// This node is about to leave the cluster; its catalog node gets no new sessions then.
    package var isLeaving = false
    /// An event loop has not run for so long that the node is not ready.
    package var hasStalledLoop = false
    /// Whether no quorum has disk space. A follower uses its leader's
    /// `ClusterHealth.isOutOfSpace`.
    package var isClusterOutOfSpace = false
    /// Where this node's state diverged, if it is corrupt. The node serves no clients then.
    package var divergence: Divergence?
    /// A peer reported that this node was removed from the cluster; it serves no clients then.
    package var isRemoved = false
    /// Why this node is not the member that it claims to be; it serves no clients then.
    package var exclusion: String?
    /// How many servers of other clusters the configured addresses lead to.
    package var foreignServerCount = 0
    /// How long this node has run since it last heard the leader; 0 on the leader.
    package var lastContactMilliseconds: Milliseconds = 0
    /// When the state last had all committed entries; nil if that has not been known since the
    /// start.
    package var currentAt: MonotonicTime?

    /// When this status was last true. On a leader: when a quorum last knew no other leader; on
    /// other nodes: the last turn of the replica's thread. Old if that thread waits for a disk, or
    /// the process was paused.
    package var asOf = MonotonicTime.zero

    /// `RenewalRelay.confirmedAt` as of the last tick. No session exists before the first tick.
    package var renewalsConfirmedAt = MonotonicTime.max
    /// The `StampClock` as of the last tick.
    var stampTime = StampTime.zero

    package init(node: NodeID, name: String) {
        self.node = node
        self.name = name
    }

    package struct Server: Sendable {
        package var node: NodeID
        package var name: String
        /// HOST:PORT of its peer port; empty if unknown.
        package var address: String
        package var isVoter: Bool

        package init(node: NodeID, name: String, address: String, isVoter: Bool) {
            self.node = node
            self.name = name
            self.address = address
            self.isVoter = isVoter
        }
    }

    /// Why clients wait for the level to rise; nil if they do not.
    package var levelShortfall: String? {
        if level.isServed { return nil }
        return "this server's state is at level \(level), and clients are served from level "
            + "\(ClusterLevel.oldestServed) on; if that lasts, see operate/Upgrading.md"
    }

    /// Entries that the cluster has committed, and this node has not applied.
    package var unappliedCount: Int {
        LogIndex(max(commit, clusterCommit)).count(after: LogIndex(applied))
    }

    public var isLeader: Bool { role == .leader }
    public var knowsLeader: Bool { leader != nil }
    /// Whether this node is the only voter.
    public var isAlone: Bool { isVoter && peerAddresses.count <= 1 }

    /// Why this node serves no clients; nil if it does.
    package var notServingReason: String? {
        if isRemoved { return "this node was removed from the cluster; not serving" }
        return exclusion ?? divergence?.text
    }

    // MARK: Updating

    package mutating func update(_ change: Leadership, leaderAddress: String) {
        role = change.role
        term = change.term.rawValue
        leader = change.leader
        self.leaderAddress = leaderAddress
        // A leader is in contact with itself, and another leader was heard just now.
        if change.leader != nil { lastContactMilliseconds = 0 }
    }

    /// Updates commit index and contact after a tick of Raft's clock. Uses the published role: a
    /// leader that steps down in this tick must not look confirmed until `leadership` is published.
    package mutating func update(
        contact status: Status,
        now: MonotonicTime,
        tickMilliseconds: Milliseconds
    ) {
        if !isLeader { asOf = now }
        if isAlone { currentAt = now }
        commit = max(commit, status.commit.rawValue)
        last = status.last.rawValue
        let silence = tickMilliseconds * Int64(status.ticksSinceLeader)
        lastContactMilliseconds = status.role == .leader ? 0 : silence
    }

    /// A quorum knew no other leader at this time.
    package mutating func update(confirmedAt time: MonotonicTime) {
        asOf = time
        if !isTakingOver { currentAt = time }
    }
}
