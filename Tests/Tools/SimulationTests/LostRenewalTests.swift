import Bytes
import Raft
import Testing
import Watches

@testable import Replica

/// A follower repeated the read that follows a Consul session's renewal, but not the renewal. The
/// client got 200, and the leader expired the session.
@Suite struct LostRenewalTests {
    private func renew(at node: PeerInputTests.Node) throws {
        var requests = LoopRequests(readingFrom: ClientSlot(rawValue: 0))
        requests.heartbeats.consul = ["s"]
        try node.take(.requests(requests))
        // The renewal is lost. Its read is still queued in Raft.
        node.effects = []
    }

    private func steps(of node: PeerInputTests.Node) -> [String] {
        node.effects.compactMap { effect -> String? in
            switch effect {
            case .forward(let leader, let sent) where sent.heartbeats.consul == ["s"]:
                "renewed at \(leader.rawValue)"
            case .order(.barrier): "passed"
            default: nil
            }
        }
    }

    @Test(arguments: [false, true])
    func `a renewal is repeated only if the link broke`(breaks: Bool) throws {
        let pair = try PeerInputTests.Pair()
        try renew(at: pair.follower)
        if breaks { try pair.follower.take(.lost(pair.leader.id)) }
        try pair.settle()
        try pair.follower.tick()
        try pair.settle()
        #expect(steps(of: pair.follower) == (breaks ? ["renewed at 1", "passed"] : ["passed"]))
    }

    @Test(arguments: [false, true])
    func `a new leader gets the renewal`(hadLeader: Bool) throws {
        let follower = try hadLeader ? PeerInputTests.Pair().follower : PeerInputTests.Node(2)
        try renew(at: follower)
        let body = Message.Body.heartbeat(Message.Heartbeat(commit: .zero, round: 0))
        let heartbeat = Message(from: NodeID(3), to: follower.id, term: Term(9), body: body)
        try follower.take(.messages([heartbeat]))
        try follower.advance()
        #expect(steps(of: follower) == ["renewed at 3"])
    }
}
