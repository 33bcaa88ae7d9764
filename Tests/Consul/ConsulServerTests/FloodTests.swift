import Fairness
import IPAddresses
import NIOCore
import NIOEmbedded
import Replica
import Testing
import VirtualReplica

@Suite struct FloodTests {
    private let node: TestNode

    init() throws { node = try TestNode() }

    @Test func `other clients and renewals do not wait behind a flood's connections`() throws {
        let reads = String(repeating: "GET /v1/kv/a HTTP/1.1\r\nHost: x\r\n\r\n", count: 15)
        let flood = try (0..<40).map { _ in try node.connect(from: "10.0.0.1") }
        for client in flood { try client.channel.writeInbound(ByteBuffer(string: reads)) }
        func isServed(_ method: String, _ path: String, from address: String) throws -> Bool {
            let client = try node.connect(from: address)
            try client.request(method, path)
            return try !client.received().isEmpty
        }
        #expect(try !isServed("GET", "/v1/kv/a", from: "10.0.0.1"))
        #expect(try isServed("GET", "/v1/kv/a", from: "10.0.0.2"))
        #expect(try isServed("PUT", "/v1/session/renew/1", from: "10.0.0.1"))
        try node.replica.advance(milliseconds: 1)
        for client in flood { #expect(try client.received().ranges(of: " 404 ").count == 15) }
    }

    @Test func `requests are counted by client and subject, also if the client leaves`() throws {
        let client = try node.connect(from: "10.0.0.1")
        try client.request("PUT", "/v1/kv/app/a", "value")
        try client.request("PUT", "/v1/txn", #"[{"KV":{"Verb":"set","Key":"jobs/1"}}]"#)
        try client.request("GET", "/v1/session/list")
        try client.request("GET", "/v1/health/service/web?index=1000")
        client.channel.close(promise: nil)
        let rows = node.replica.port.load.take()
        let tops = rows.map { String(decoding: $0.top ?? [], as: UTF8.self) }
        #expect(tops == ["app", "jobs", "", "web"])
        #expect(rows.map(\.counts.writes) == [1, 1, 0, 0])
        #expect(rows.allSatisfy { $0.client?.name.address?.text == "10.0.0.1" })
    }
}
