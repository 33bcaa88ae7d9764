import Raft
import Replica
import Testing
import VirtualReplica
import ZooKeeperProtocol

/// An isolated follower answered pings after its client's lock had gone to another.
@Suite struct RenewalTests {
    private let node: TestNode

    init() throws { node = try TestNode() }

    private func open(timeout: Int32) throws -> TestClient {
        let client = try node.connect()
        try client.greet(ConnectRequest(timeoutMilliseconds: timeout))
        _ = try client.received()
        return client
    }

    /// The clients ping, and then a second passes in which the node believes that it has a leader.
    private func passSecond(_ clients: [TestClient], isConfirmed: Bool) throws {
        for client in clients where client.isOpen { _ = try client.ask(Ask.frame(-2, .ping)) }
        for _ in 0..<10 {
            node.replica.sharedStatus.update { status in
                status.servers = [1, 2, 3].map {
                    .init(node: NodeID($0), name: "", address: "", isVoter: true)
                }
                status.asOf = node.replica.clock.monotonic()
                if isConfirmed { status.renewalsConfirmedAt = status.asOf }
            }
            try node.replica.advance(milliseconds: 100)
        }
    }

    @Test func `each client is disconnected by its own timeout`() throws {
        let clients = try [4_000, 8_000, 30_000].map(open)
        for _ in 0..<5 { try passSecond(clients, isConfirmed: true) }
        var openCounts: [Int] = []
        for _ in 0..<6 {
            try passSecond(clients, isConfirmed: false)
            openCounts.append(clients.count(where: \.isOpen))
        }
        #expect(openCounts == [3, 2, 2, 2, 1, 1])
    }

    @Test func `a ping just before the timeout has time to be confirmed`() throws {
        let client = try open(timeout: 4_000)
        try passSecond([client], isConfirmed: true)
        try node.replica.advance(milliseconds: 2_500)
        try passSecond([client], isConfirmed: true)
        #expect(client.isOpen)
    }
}
