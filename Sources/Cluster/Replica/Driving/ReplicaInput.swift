package import Clocks
package import LogCommands
package import Raft
package import RaftStore

/// Input for the owner of `Consensus`.
package enum ReplicaInput: Sendable {
    case requests(LoopRequests)
    indirect case report(ApplyReport)
    case messages([Message])
    /// Requests of another node's clients.
    case forwarded(ForwardedRequests, from: NodeID)
    /// The leader's responses to requests that this node forwarded.
    case forwardResponses([ForwardResponse])
    /// The connection to a peer broke.
    case lost(NodeID)
    /// The transport can, or cannot, reach the peer, which can apply these cluster levels.
    case reached(NodeID, ClosedRange<ClusterLevel>)
    case unreached(NodeID)
    /// The peer's process has ended, according to its host.
    case died(NodeID)
    /// A snapshot of a leader is complete and on the disk.
    indirect case snapshotReceived(SnapshotManifest, from: NodeID, term: Term)
    case snapshotSent(to: NodeID, succeeded: Bool)
    /// Asks for a report; the function is called once, on the replica's thread.
    case describe(@Sendable (ReplicaReport) -> Void)
    /// Asks for a call of `ReplicaSurroundings.steer` before the next tick.
    case steer
    case health(MemberHealth, from: NodeID)
    /// A part of a long frame has arrived from the peer.
    case receiving(from: NodeID)
    /// A member's digests, and the leader's reply to this node's.
    case digestReport(DigestReport, from: NodeID)
    case digestReply(DigestReply, from: NodeID)
    /// A peer reports that this node was removed from the cluster.
    case removed(by: NodeID)
    /// This node must not serve clients, for this reason: it is not the member that it claims.
    case excluded(String)
    /// A member was found at another address.
    case addressesChanged
    /// Why the state's disk is full; nil when it has room again.
    case stateRoom(String?)
    /// How fast this node's log may grow.
    case pace(WritePace)
    /// Room is short: only the newest snapshot is to be kept, and only the log after it.
    case dropOlderSnapshot
    /// Room is short: the log that a follower needs after its snapshot is to go too.
    case dropTransferLog
    /// The log is to make way for a snapshot. The state's file has these entries, and is verified.
    case dropLog(through: LogIndex)
    /// A `LogScan` has found damage.
    case logDamaged(segment: UInt64, reason: String)
    /// A snapshot is on the disk and verified.
    indirect case snapshotTaken(SnapshotManifest)
    case stop

    /// Moves an event loop's requests out, so that their commands are stamped without a copy.
    mutating func takeRequests() -> LoopRequests? {
        guard case .requests(let requests) = self else { return nil }
        self = .messages([])
        return requests
    }
}

extension Consensus {
    /// Processes one input. Those that concern only the published status are left to the owner.
    /// - Parameters: see `tick`.
    package mutating func handle(
        _ input: ReplicaInput,
        now: MonotonicTime,
        wall: WallTime,
        _ effects: inout [ConsensusEffect]
    ) throws(ReplicaError) {
        updateClocks(now, wall)
        switch input {
        case .requests(let requests): try handle(requests, &effects)
        case .report(let report): try handle(report, &effects)
        case .messages(let messages): for message in messages { try handle(message, &effects) }
        case .forwarded(let requests, let peer):
            try handle(requests, from: peer, &effects)
        case .forwardResponses(let responses): try handle(responses, &effects)
        case .lost(let peer): lost(peer, &effects)
        case .reached(let peer, let levels): try reach(peer, levels: levels, &effects)
        case .unreached(let peer): try reach(peer, levels: nil, &effects)
        case .died(let peer): died(peer)
        case .snapshotReceived(let manifest, let leader, let term):
            try handle(received: manifest, from: leader, term: term, &effects)
        case .snapshotSent(let peer, let succeeded): snapshotSent(to: peer, succeeded: succeeded)
        case .describe(let respond): respond(report)
        case .health(let health, let peer):
            healthExchange.receive(health, from: peer, isLeader: peer == leadership?.leader)
        // Ignore a leader that has stepped down: its entries in transit must not delay an election.
        case .receiving(let peer): if healthExchange.isCurrent(peer) { node.receiving(from: peer) }
        case .digestReport(let report, let peer): handle(report, from: peer)
        case .digestReply(let reply, let peer): handle(reply, from: peer, &effects)
        case .stateRoom(let reason): setStateRoom(reason)
        case .pace(let pace): ownPace = pace
        case .dropOlderSnapshot: backlog.dropsOlderSnapshot = true
        case .dropTransferLog: dropTransferLog(&effects)
        case .dropLog(let index): backlog.checkpoint = index
        case .logDamaged(let segment, let reason):
            log.noteDamage(inSegment: segment, reason: reason)
        case .snapshotTaken(let manifest): snapshotTaken(manifest)
        case .removed, .excluded, .addressesChanged, .steer, .stop: break
        }
    }
}
