import ConsulProtocol
import ConsulServer
import Foundation
import HTTP
import NIOCore
import NIOEmbedded
import Testing
import VirtualReplica

/// The responses are those of Consul to the same bytes; cases that differ give the reason.
@Suite("Requests as clients write them")
struct RequestTests {
    private let node: TestNode
    private let client: TestClient

    /// A second request shows whether the connection stays open.
    private static let next = "GET /v1/status/leader HTTP/1.1\r\nHost: x\r\n\r\n"
    private static let put = "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\n"

    init() throws {
        node = try TestNode()
        client = try node.connect()
    }

    private func statuses() throws -> [Int] {
        try client.received().components(separatedBy: "HTTP/1.").dropFirst().map {
            Int($0.dropFirst(2).prefix(3)) ?? 0
        }
    }

    @Test(
        "one that offers another protocol is answered, and the connection goes on",
        arguments: [
            (
                "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMA\r\n",
                ""
            ),
            ("Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n", ""),
            ("Connection: Upgrade\r\nUpgrade: h2c\r\nContent-Length: 3\r\n", "abc"),
        ]
    )
    func upgrades(_ fields: String, _ body: String) throws {
        try client.send(Self.put + fields + "\r\n" + body + Self.next)
        #expect(try statuses() == [200, 200])
        try client.send(Self.next)
        #expect(try statuses() == [200])
    }

    @Test(
        "CONNECT names nothing of the API's",
        arguments: [("x:80", 404), ("/v1/status/leader", 405)]
    )
    func connects(_ target: String, _ status: Int) throws {
        try client.send("CONNECT \(target) HTTP/1.1\r\nHost: x\r\n\r\n" + Self.next)
        #expect(try statuses() == [status, 200])
    }

    @Test(
        "a client that waits for leave to send its body gets it, where there is one",
        arguments: [
            ("1.1\r\nContent-Length: 3", [100, 200]), ("1.1\r\nContent-Length: 0", [200]),
            ("1.1", [200]), ("1.0\r\nContent-Length: 3", [200]),
        ]
    )
    func expectations(_ end: String, _ expected: [Int]) throws {
        let head = "PUT /v1/kv/a HTTP/\(end)\r\nHost: x\r\nExpect: 100-Continue\r\n\r\n"
        try client.send(head + (end.hasSuffix("3") ? "abc" : ""))
        #expect(try statuses() == expected)
    }

    @Test(
        "lines end in CRLF or in LF alone, and fields may go on in the next line",
        arguments: [
            "GET /v1/status/leader HTTP/1.1\nHost: x\n\n",
            "GET /v1/status/leader HTTP/1.1\r\nHost: x\n\r\n",
            "GET /v1/status/leader HTTP/1.1\r\nHost: x\r\n\n",
            "GET /v1/status/leader HTTP/1.1\r\nHost: x\r\nX-A: a\r\n b\r\n\tc\r\n\r\n",
            "GET /v1/status/leader HTTP/1.1\r\nX-A: a\r\n b\r\nHost: x\r\n\r\n",
            // Consul 1.8.7 rejects an empty line before a request, which RFC 9112 has servers skip.
            "\r\nGET /v1/status/leader HTTP/1.1\r\nHost: x\r\n\r\n",
        ]
    )
    func lineEnds(_ request: String) throws {
        try client.send(request + Self.next)
        #expect(try statuses() == [200, 200])
        // The same, one byte at a time.
        for byte in (request + Self.next).utf8 {
            try client.channel.writeInbound(ByteBuffer(bytes: [byte]))
        }
        try node.replica.settle()
        #expect(try statuses() == [200, 200])
    }

    @Test(
        "what Go's server refuses by itself",
        arguments: [
            ("Host: x\r\nHost: x\r\n", "400 Bad Request: too many Host headers"),
            ("", "400 Bad Request: missing required Host header"),
            ("Host: x\r\nA B: c\r\n", "400 Bad Request: invalid header name"),
            ("Host: x\r\nA : c\r\n", "400 Bad Request: invalid header name"),
            ("Host: x\r\nA: b\u{1}c\r\n", "400 Bad Request: invalid header value"),
            ("Host: x\r\nA: b\rc\r\n", "400 Bad Request: invalid header value"),
            ("Host: x\r\nabc\r\n", "400 Bad Request"),
            ("Host: x\r\nContent-Length: +3\r\n", "400 Bad Request"),
            ("Host: x\r\nContent-Length: -3\r\n", "400 Bad Request"),
            ("Host: x\r\nContent-Length: 99999999999999999999\r\n", "400 Bad Request"),
            ("Host: x\r\nContent-Length: 3\r\nContent-Length: 4\r\n", "400 Bad Request"),
            (
                "Host: x\r\nTransfer-Encoding: gzip, chunked\r\n",
                "501 Not Implemented: unsupported transfer encoding"
            ),
            // 1.8.7 uses the encoding; a proxy before it may use the length.
            ("Host: x\r\nContent-Length: 3\r\nTransfer-Encoding: chunked\r\n", "400 Bad Request"),
        ]
    )
    func refusals(_ fields: String, _ status: String) throws {
        try client.send("GET /v1/status/leader HTTP/1.1\r\n\(fields)\r\n" + Self.next)
        #expect(try client.received().hasPrefix("HTTP/1.1 \(status)\r\n"))
    }

    @Test(
        "request lines that are none, and methods that Consul does not have",
        arguments: [
            ("GET /v1/status/leader HTTP/1.2", 200), ("FOO /v1/status/leader HTTP/1.1", 405),
            ("get /v1/status/leader HTTP/1.1", 405), ("G@T /v1/status/leader HTTP/1.1", 400),
            ("GET /v1/status/leader HTTP/2.0", 400), ("GET /v1/status/leader HTTP/x", 400),
            ("GET /v1/status/leader", 400), ("GET  /v1/status/leader HTTP/1.1", 400),
            ("GET /v1/status/leader HTTP/1.1 ", 400),
            ("GET http://x/v1/status/leader HTTP/1.1", 200),
        ]
    )
    func requestLines(_ line: String, _ status: Int) throws {
        try client.send(line + "\r\nHost: x\r\n\r\n")
        #expect(try statuses() == [status])
    }

    @Test(
        "a path that is not served says why",
        arguments: [
            ("/v1/none", "not a recognized HTTP API endpoint"),
            ("/v1/agent/self/?%zz", "not a recognized HTTP API endpoint"),
            ("/x/v1/kv/a", "not a recognized HTTP API endpoint"),
            ("/kv/a", "if attempting to use the HTTP API, ensure the path starts with '/v1/'"),
        ]
    )
    func unknownPaths(_ path: String, _ reason: String) throws {
        for method in ["GET", "PUT", "OPTIONS"] {
            let response = try client.ask(method, path)
            #expect(response.status == 404)
            #expect(response.body == "Invalid URL path: \(reason)\n")
        }
    }

    @Test(
        "a first line that is no request's is refused before more comes",
        arguments: [
            ("hello\r\n", [400]), ("\u{16}\u{3}\u{1}\u{2}\0\n", [400]), ("GET /\n", [400]),
            ("GET / HTTP/1.1\r\n", []), ("GET / HTTP/1.1\n", []),
        ]
    )
    func firstLines(_ line: String, _ expected: [Int]) throws {
        try client.send(line)
        #expect(try statuses() == expected)
    }

    @Test(
        "bodies in chunks",
        arguments: [
            ("3\r\nabc\r\n2;x=y\r\nde\r\n0\r\n\r\n", [200, 200]),
            ("3\r\nabc\r\n0\r\nA: b\r\nC: d\r\n\r\n", [200, 200]), ("0\r\n\r\n", [200, 200]),
            ("3 \t\r\nabc\r\n0\r\n\r\n", [200, 200]), ("3 4\r\nabc\r\n0\r\n\r\n", [500]),
            ("xyz\r\nabc\r\n0\r\n\r\n", [500]), ("2\r\nabc\r\n0\r\n\r\n", [500]),
            // 1.8.7 accepts a lone LF here. Newer versions reject it, as a proxy may parse it
            // differently.
            ("3\nabc\r\n0\r\n\r\n", [500]), ("ffffffffffffffffffff\r\n", [500]),
        ]
    )
    func chunks(_ body: String, _ expected: [Int]) throws {
        try client.send(Self.put + "Transfer-Encoding: chunked\r\n\r\n" + body + Self.next)
        #expect(try statuses() == expected)
    }

    @Test("a head without an end is bounded")
    func longHeads() throws {
        let bound = HTTPLimits.headBytesMax
        try client.send("GET / HTTP/1.1\r\nA: " + String(repeating: "a", count: bound))
        #expect(try statuses() == [431])
    }

    /// `limits.http_max_conns_per_client`: the client saw a reset without a reason.
    @Test("one connection too many is told why, and so many at a time")
    func tooMany() throws {
        let bound = ConsulLimits().refusedConnectionsMax
        var channels: [EmbeddedChannel] = []
        for _ in 0..<bound {
            let channel = EmbeddedChannel(loop: node.replica.eventLoop)
            try ConsulFrontEnd.refuse(channel, loop: node.loop, policy: HTTPPortPolicy())
            channels.append(channel)
        }
        let extra = EmbeddedChannel(loop: node.replica.eventLoop)
        #expect(throws: (any Error).self) {
            try ConsulFrontEnd.refuse(extra, loop: node.loop, policy: HTTPPortPolicy())
        }
        let first = TestClient(channel: channels[0], node: node)
        let address = try SocketAddress(ipAddress: "127.0.0.1", port: 1)
        channels[0].connect(to: address, promise: nil)
        let response = TestAnswer(try first.received())
        #expect(response.status == 429)
        #expect(response.body.hasPrefix("Your IP is issuing too many concurrent connections"))
        try node.replica.settle()
        try ConsulFrontEnd.refuse(extra, loop: node.loop, policy: HTTPPortPolicy())
    }
}
