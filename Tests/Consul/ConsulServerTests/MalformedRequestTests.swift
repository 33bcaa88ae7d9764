import Foundation
import NIOEmbedded
import Testing
import VirtualReplica

/// The connection was closed without any response, also to the request before.
@Suite struct MalformedRequestTests {
    private let node: TestNode
    private let client: TestClient

    init() throws {
        node = try TestNode()
        client = try node.connect()
    }

    private func statuses() throws -> [Int] {
        try client.received().components(separatedBy: "HTTP/1.1 ").dropFirst().compactMap {
            Int($0.prefix(3))
        }
    }

    @Test(arguments: [
        ("hello\r\n\r\n", 400),
        ("PUT /v1/kv/b HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\nxyz\r\n", 500),
    ])
    func `it is refused after the response to the request in work`(
        _ malformed: String,
        _ status: Int
    ) throws {
        let write = "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\n1"
        node.replica.isPaused = true
        try client.send(write + malformed)
        try client.send("GET /v1/status/leader HTTP/1.1\r\nHost: x\r\n\r\n")
        #expect(try client.received() == "")
        #expect(client.channel.isActive)
        try node.replica.resume()
        #expect(try statuses() == [200, status])
        try node.replica.advance(milliseconds: 1_000)
        #expect(!client.channel.isActive)
    }

    @Test func `it is refused after the blocking query before it has ended`() throws {
        let index = try client.ask("GET", "/v1/kv/a").index
        try client.send("GET /v1/kv/a?index=\(index)&wait=5s HTTP/1.1\r\nHost: x\r\n\r\nhello\r\n")
        #expect(try client.received() == "")
        try node.replica.advance(milliseconds: 6_000)
        #expect(try statuses() == [404, 400])
    }
}
