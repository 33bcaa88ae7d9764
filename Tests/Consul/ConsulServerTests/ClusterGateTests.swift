import Bytes
import HTTP
import NIOCore
import NIOEmbedded
import Synchronization
import Testing
import VirtualReplica

@testable import ConsulServer

@Suite struct ClusterGateTests {
    private final class ClusterID: Sendable {
        let bytes = Mutex<[UInt8]?>(nil)
    }

    private let node: TestNode
    private let policy: HTTPPortPolicy
    private let clusterID: ClusterID
    private let founding = String(repeating: "01", count: 16)

    init() throws {
        node = try TestNode()
        let id = ClusterID()
        let gate = ClusterGate(datacenter: "east", foundingID: Array(repeating: 1, count: 16)) {
            id.bytes.withLock { $0 }
        }
        clusterID = id
        policy = HTTPPortPolicy().serving(gate)
    }

    /// Writes a key, and sends a second write without a tag behind it.
    private func write(tag: String?) throws -> TestAnswer {
        let channel = EmbeddedChannel(loop: node.replica.eventLoop)
        try ConsulFrontEnd.configure(channel, loop: node.loop, policy: policy)
        channel.connect(to: try SocketAddress(ipAddress: "127.0.0.1", port: 1), promise: nil)
        let client = TestClient(channel: channel, node: node)
        let field = tag.map { "X-Roost-Cluster: \($0)\r\n" } ?? ""
        try client.send(
            "PUT /v1/kv/a HTTP/1.1\r\n\(field)Host: x\r\nContent-Length: 1\r\n\r\n1"
                + "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\n\r\n"
        )
        return TestAnswer(try client.received())
    }

    @Test(arguments: ["none", "", String(repeating: "02", count: 16)])
    func `a request for another cluster is not executed`(tag: String) throws {
        let response = try write(tag: tag)
        #expect(response.status == 421)
        #expect(response.header("X-Roost-Cluster") == founding)
        #expect(response.header("X-Roost-Datacenter") == "east")
        #expect(try node.connect().ask("GET", "/v1/kv/a").status == 404)
    }

    @Test func `a request with the cluster's tag, or with none, is served`() throws {
        for tag in [founding, nil] {
            let response = try write(tag: tag)
            #expect(response.status == 200 && response.header("X-Roost-Cluster") == nil)
        }
    }

    @Test func `the tag changes when the cluster gets its ID`() throws {
        let later = "\(founding)-\(String(repeating: "03", count: 16))"
        #expect(try write(tag: later).status == 421)
        clusterID.bytes.withLock { $0 = Array(repeating: 3, count: 16) }
        #expect(try write(tag: later).status == 200)
        #expect(try write(tag: founding).header("X-Roost-Cluster") == later)
    }

    @Test func `a node without a cluster refuses only agents that have one`() throws {
        func status(_ field: String) throws -> Int? {
            let bytes = Array("GET / HTTP/1.1\r\nHost: x\r\n\(field)\r\n".utf8)
            let head = try RequestHead(bytes.rawSpan)
            return ClusterGate.refusalWithoutCluster(of: head, datacenter: "east")?.head.status
        }
        #expect(try status("") == nil)
        #expect(try status("X-Roost-Cluster: none\r\n") == nil)
        #expect(try status("X-Roost-Cluster: \(founding)\r\n") == 421)
    }
}
