import ConsulProtocol
import HTTPServing
import Listeners
import NIOCore
import NIOEmbedded
import NIOHPACK
import NIOHTTP2
import Testing
import VirtualReplica

@testable import ConsulServer

/// Each connection of HTTP/2 could hold 64 MiB of unfinished requests, without any right.
@Suite("The streams of one address have limits in total")
struct StreamMemoryTests {
    private let budget = AddressBudget(totalMax: .max, addressMax: 100_000, uncountedMax: 0)
    private let node: TestNode

    init() throws {
        node = try TestNode()
        node.loop.connections.serving = ServingLoop(
            turns: node.loop.connections.serving.turns,
            requestMemory: budget,
            responseMemory: budget,
            readMemory: AddressBudget(totalMax: .max, addressMax: 100_000, uncountedMax: 3_000)
        )
    }

    @Test(arguments: [1_000, 5_000])
    func `further connections hold no more, and small requests are served`(bytes: Int) throws {
        let clients = try (0..<3).map { _ in try MultiplexedClient(node) }
        let body = String(repeating: "x", count: bytes)
        var totals: [Int] = []
        for client in clients.prefix(2) {
            for _ in 0..<66 { client.open("PUT", "/v1/kv/a", body: body, ends: false) }
            try client.exchange()
            totals.append(budget.total)
        }
        #expect(totals[0] >= 100_000 && totals[1] == totals[0])
        #expect(try clients[2].ask("PUT", "/v1/kv/a", body: "1").text == "true")
        #expect(try clients[2].ask("GET", "/v1/kv/a?raw").text == "1")
        clients[0].server.close(promise: nil)
        #expect(budget.total == 0)
    }

    @Test func `a large read waits for the unread response of another connection`() throws {
        let (first, second) = (try MultiplexedClient(node), try MultiplexedClient(node))
        try first.ask("PUT", "/v1/kv/a", body: String(repeating: "x", count: 400_000))
        try first.ask("GET", "/v1/kv/a")
        let waiting = second.open("GET", "/v1/kv/a")
        try second.exchange()
        let plain = try node.connect(from: "10.0.0.9")
        #expect(try plain.ask("GET", "/v1/kv/a").status == 0 && second[waiting].status == 0)
        first.server.close(promise: nil)
        for _ in 0..<20 { try node.replica.advance(milliseconds: 100) }
        try second.exchange()
        #expect(try plain.received().hasPrefix("HTTP/1.1 200") && second[waiting].status == 200)
    }

    @Test func `an unread stream yields its memory only when a read waits`() throws {
        let (first, second) = (try MultiplexedClient(node), try MultiplexedClient(node))
        try first.ask("PUT", "/v1/kv/a", body: String(repeating: "x", count: 400_000))
        let unread = first.open("GET", "/v1/kv/a")
        try pass(seconds: 8, first)
        #expect(first[unread].reset == nil)
        let waiting = second.open("GET", "/v1/kv/a")
        try pass(seconds: 3, first, second)
        #expect(first[unread].reset == .cancel && second[waiting].status == 200)
        #expect(first.server.isActive)
    }

    @Test func `an unfinished body yields its memory after a refusal`() throws {
        let (first, second) = (try MultiplexedClient(node), try MultiplexedClient(node))
        let body = String(repeating: "x", count: 100_000)
        let silent = first.open("PUT", "/v1/kv/a", body: body, ends: false)
        try pass(seconds: 4, first)
        #expect(try second.ask("PUT", "/v1/kv/a", body: body).reset == .refusedStream)
        try pass(seconds: 2, first)
        #expect(first[silent].reset == .refusedStream)
        #expect(try second.ask("PUT", "/v1/kv/a", body: body).text == "true")
    }

    private func pass(seconds: Int, _ clients: MultiplexedClient...) throws {
        for _ in 0..<10 * seconds {
            try node.replica.advance(milliseconds: 100)
            for client in clients { try client.exchange() }
        }
    }

    @Test func `waiting reads count over all connections`() throws {
        let (first, second) = (try MultiplexedClient(node), try MultiplexedClient(node))
        for _ in 0..<100 { first.open("GET", "/v1/kv/a?index=1000") }
        try first.exchange()
        #expect(try second.ask("GET", "/v1/kv/a").status == 404)
        second.open("GET", "/v1/kv/a?index=1000")
        #expect(try second.ask("GET", "/v1/kv/a").reset == .refusedStream)
        #expect(try second.ask("PUT", "/v1/kv/b", body: "1").text == "true")
        #expect(try second.ask("DELETE", "/v1/kv/b").text == "true")
        first.server.close(promise: nil)
        #expect(try second.ask("GET", "/v1/kv/a").status == 404)
    }

    /// The decoder kept up to 1 MiB of them for each connection, for ever.
    @Test(arguments: [0, 1])
    func `unfinished fields are counted, and given up in time`(missingBytes: Int) throws {
        // HEADERS of 128 KiB on stream 1, without END_HEADERS.
        var frame = ByteBuffer(bytes: [2, 0, 0, 1, 0, 0, 0, 0, 1])
        let frameBytes = frame.readableBytes + 128 << 10
        frame.writeRepeatingByte(0x82, count: (128 << 10) - missingBytes)
        let clients = try (0..<2).map { _ in try MultiplexedClient(node) }
        for client in clients { try client.server.writeInbound(frame) }
        try node.replica.advance(milliseconds: 2_000)
        // The second waits for room.
        #expect(clients.allSatisfy { $0.server.isActive } && budget.total == frameBytes)
        for _ in 0..<70 { try node.replica.advance(milliseconds: 1_000) }
        #expect(clients.allSatisfy { !$0.server.isActive } && budget.total == 0)
    }

    @Test func `a part of a frame's header reserves nothing`() throws {
        let client = try MultiplexedClient(node)
        try client.server.writeInbound(ByteBuffer(bytes: [255, 255, 255, 1, 4]))
        #expect(budget.total == 0)
    }

    @Test func `a long response is compressed for the queries that a change wakes`() throws {
        let client = try MultiplexedClient(node)
        let path = "/v1/kv/a?index=\(node.replica.index)"
        let ids = (0..<2).map { _ in
            client.open("GET", path, headers: [("accept-encoding", "gzip")])
        }
        try client.ask("PUT", "/v1/kv/a", body: String(repeating: "x", count: 400_000))
        for _ in 0..<2 { try node.replica.advance(milliseconds: 1_000) }
        try client.exchange()
        #expect(ids.map { client[$0].headers.first(name: "content-encoding") } == ["gzip", "gzip"])
    }
}
