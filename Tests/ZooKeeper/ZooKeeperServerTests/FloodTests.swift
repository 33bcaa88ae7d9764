import Fairness
import Replica
import Testing
import VirtualReplica
import ZooKeeperProtocol
import ZooKeeperServer

@Suite struct FloodTests {
    private let node: TestNode
    private let flooder: TestClient
    private let quiet: TestClient
    private let count = Int32(ReplicaLimits().windowWeight + 50)

    /// The log stands still, with a full window and more writes before it.
    init() throws {
        node = try TestNode { $0.audit = nil }
        (flooder, quiet) = (try node.open(), try node.open())
        node.replica.isPaused = true
        try flooder.send((1...count).flatMap { Ask.create($0, "/n\($0)") })
    }

    @Test func `a quiet client's write overtakes a flood, of which nothing is refused`() throws {
        try quiet.send(Ask.create(1, "/quiet"))
        try node.replica.resume()
        let flood = try flooder.frames().map(\.header)
        #expect(flood.map(\.xid) == Array(1...count) && flood.allSatisfy { $0.error == 0 })
        let own = try #require(try quiet.frames().first).header.zxid
        #expect(flood.count { $0.zxid > own } == 50)
    }

    @Test func `no waiting write follows one that was lost`() throws {
        let before = node.replica.index
        node.replica.refuseProposals(.noLeader)
        try node.replica.resume()
        #expect(node.replica.index == before && !flooder.isOpen)
        #expect(try quiet.ask(Ask.create(1, "/a"), Ask.create(2, "/b")).count == 2)
    }

    @Test func `the session of a client that is held back is renewed`() throws {
        // Drops the renewal that the requests themselves have caused.
        node.replica.port.flushOutgoing()
        node.replica.dropInputs()
        try node.replica.advance(milliseconds: 2_000)
        try node.replica.resume()
        #expect(node.replica.heartbeats.zooKeeper.count == 1)
    }

    @Test func `requests and events are counted by operation and path`() throws {
        try node.replica.resume()
        _ = node.replica.port.load.take()
        _ = try quiet.ask(Ask.read(1, .exists, "/n1/a", watch: true), Ask.create(2, "/n1/a"))
        let rows = node.replica.port.load.take()
        #expect(rows.map(\.operation.code) == [3, 1, 0])
        #expect(rows.allSatisfy { $0.top == Array("/n1".utf8) && $0.counts.sentBytes > 0 })
        let counts = rows.map { [$0.counts.requests, $0.counts.writes, $0.counts.notifications] }
        #expect(counts == [[1, 0, 0], [1, 1, 0], [0, 0, 1]])
    }
}
