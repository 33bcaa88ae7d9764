import Clocks
import Raft
import Replica
import Testing
import VirtualReplica

/// When a leader may respond to a default read by itself. Some server got each of these wrong.
@Suite("A leader's word in Consul's default mode")
struct LeadershipTests {
    private let node: TestNode
    private let client: TestClient

    init() throws {
        node = try TestNode()
        client = try node.connect()
        _ = try client.ask("PUT", "/v1/kv/a", "1")
        #expect(try client.ask("GET", "/v1/kv/a?raw").body == "1")
    }

    /// This node is the first voter, and a quorum has confirmed it just now.
    private func lead(voters: Int, learners: Int = 0) {
        let now = node.replica.clock.monotonic()
        node.replica.sharedStatus.update { status in
            status.servers = (1...voters + learners).map { number in
                ReplicaStatus.Server(
                    node: NodeID(UInt64(number)),
                    name: "n\(number)",
                    address: "n\(number):8300",
                    isVoter: number <= voters
                )
            }
            status.update(confirmedAt: now)
        }
    }

    private func hasResponse(_ path: String) throws -> Bool {
        try client.request("GET", path)
        return try !client.received().isEmpty
    }

    private func expectBarrier() throws {
        node.replica.isPaused = true
        #expect(try !hasResponse("/v1/kv/a"))
        try node.replica.resume()
        #expect(try client.received().hasPrefix("HTTP/1.1 200 OK"))
    }

    @Test(arguments: [0, 2])
    func `the only voter reads locally`(learners: Int) throws {
        lead(voters: 1, learners: learners)
        try node.replica.advance(milliseconds: 2_000)
        node.replica.isPaused = true
        #expect(try hasResponse("/v1/kv/a"))
    }

    /// A firewall rejected the leader's port, and its successor wrote a moment later.
    @Test(arguments: [2, 3])
    func `a leader with other voters asks them for every read`(voters: Int) throws {
        lead(voters: voters)
        for _ in 0..<2 { try expectBarrier() }
    }

    @Test func `a new leader serves no read before it has applied earlier entries`()
        throws
    {
        node.replica.sharedStatus.update { $0.term += 1 }
        try expectBarrier()
        node.replica.isPaused = true
        #expect(try hasResponse("/v1/kv/a"))
    }

    @Test func `the only voter applies what a learner may have acknowledged before it reads`()
        throws
    {
        lead(voters: 1, learners: 1)
        node.replica.sharedStatus.update { $0.commit = node.replica.index + 1 }
        try expectBarrier()
    }

    @Test func `a stale read waits for nobody`() throws {
        try node.replica.advance(milliseconds: 60_000)
        node.replica.sharedStatus.update { $0.role = .follower }
        node.replica.isPaused = true
        #expect(try hasResponse("/v1/kv/a?stale"))
    }
}
