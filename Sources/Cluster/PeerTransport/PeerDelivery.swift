package import AdminProtocol
package import HistoryStore
package import LogCommands
package import Membership
package import PeerProtocol
package import Raft
package import RaftStore
package import Replica

/// What the connections report: peers' messages and requests, and changes of the connections
/// themselves.
package enum PeerDelivery: Sendable {
    case messages([Message])
    case requests(ForwardedRequests, from: NodeID)
    case responses([ForwardResponse])
    case digestReport(DigestReport, from: NodeID)
    case digestReply(DigestReply, from: NodeID)
    case history(HistoryMessage, from: NodeID)
    /// What the roster wants beyond connections.
    case membership(Roster.Action)
    /// The connection to the peer is open. The peer can apply these cluster levels.
    case reached(NodeID, ClosedRange<ClusterLevel>)
    /// Frames to the peer are dropped.
    case unreached(NodeID)
    /// The peer was connected before, and its machine now refuses connections.
    case died(NodeID)
    /// A connection with the peer was lost, so messages may be missing.
    case lost(NodeID)
    case snapshotReceived(SnapshotManifest, from: NodeID, term: Term)
    case snapshotSent(to: NodeID, succeeded: Bool)
    /// A node asks to join the cluster. Respond once.
    case join(JoinRequest, respond: @Sendable (Result<JoinGrant, PeerRefusal>) -> Void)
    /// A server introduces itself, or a member greets, while this node has no roster. Respond once.
    case introduction(Introduction, respond: @Sendable (Introduction) -> Void)
    case greeting(PeerHello, respond: @Sendable (Result<PeerWelcome, PeerRefusal>) -> Void)
    /// Another member's request. Respond once.
    case operate(MemberRequest, respond: @Sendable (AdminResponse) -> Void)
}
