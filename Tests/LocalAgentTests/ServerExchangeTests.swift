import Bytes
import Logging
import NIOCore
import NIOPosix
import Synchronization
import Testing

@testable import LocalAgent

/// A server that gives each request the same response; nil: it closes the connection instead.
private final class MockServer: Sendable {
    let address: HostPort
    let requests = Atomic<Int>(0)
    private let channel: any Channel

    private init(_ channel: any Channel) {
        self.channel = channel
        address = HostPort(host: "127.0.0.1", port: channel.localAddress?.port ?? 0)
    }

    static func start(_ response: String?, on loop: any EventLoop) async throws -> MockServer {
        let promise = loop.makePromise(of: MockServer.self)
        let channel = try await ServerBootstrap(group: loop)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    let handler = Responder(response, promise.futureResult)
                    try channel.pipeline.syncOperations.addHandler(handler)
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
        let server = MockServer(channel)
        promise.succeed(server)
        return server
    }

    func stop() async throws { try await channel.close() }

    private final class Responder: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer
        typealias OutboundOut = ByteBuffer

        private let response: String?
        private let server: EventLoopFuture<MockServer>

        init(_ response: String?, _ server: EventLoopFuture<MockServer>) {
            self.response = response
            self.server = server
        }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            server.whenSuccess { $0.requests.wrappingAdd(1, ordering: .relaxed) }
            guard let response else { return context.close(promise: nil) }
            context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: response)), promise: nil)
        }
    }
}

@Suite struct ServerExchangeTests {
    private let loop = MultiThreadedEventLoopGroup.singleton.next()

    private func response(_ status: String, _ body: String) -> String {
        "HTTP/1.1 \(status)\r\nContent-Length: \(body.utf8.count)\r\n\r\n\(body)"
    }

    /// The response as a client gets it, or the error.
    private func ask(_ servers: [HostPort], isRead: Bool, isWhole: Bool = true) async throws
        -> String
    {
        var configuration = AgentConfiguration(name: "m1", dataDirectory: "", servers: servers)
        configuration.limits.connectMilliseconds = 5_000
        let (loop, settings) = (self.loop, configuration)
        let done = loop.makePromise(of: String.self)
        loop.execute {
            let pool = ServerPool(
                settings,
                on: loop,
                clock: { .after(0) },
                random: { 0 },
                logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
            )
            let bytes = ByteBuffer(string: "GET / HTTP/1.1\r\nHost: x\r\n\r\n")
            let request = ServerRequest(head: bytes, isRepeatable: isRead, isWhole: isWhole)
            var received = ""
            ServerExchange(request, pool: pool) { event in
                switch event {
                case .head(_, _, let bytes): received += text(bytes)
                case .body(let piece): received += text(piece.bytes)
                case .pause, .writable: return
                case .end: done.succeed(received)
                case .failed(let error, _): done.succeed("\(error)")
                }
            }.start()
        }
        return try await done.futureResult.get()
    }

    @Test func `a read goes to another server when one dies, a write does not`() async throws {
        let dying = try await MockServer.start(nil, on: loop)
        let healthy = try await MockServer.start(response("200 OK", "{}"), on: loop)
        let servers = [dying.address, healthy.address]
        #expect(try await ask(servers, isRead: true) == response("200 OK", "{}"))
        let write = try await ask(servers, isRead: false)
        #expect(write.contains("may have been executed"))
        #expect(healthy.requests.load(ordering: .relaxed) == 1)
        try await dying.stop()
        // Nobody listens there, so that nothing was executed.
        #expect(try await ask(servers, isRead: false) == response("200 OK", "{}"))
        try await healthy.stop()
        #expect(try await ask(servers, isRead: true) == "No known Consul servers")
    }

    private func refusal(tag: String) -> String {
        "HTTP/1.1 421 Misdirected Request\r\nX-Roost-Cluster: \(tag)\r\n"
            + "X-Roost-Datacenter: dc1\r\nContent-Length: 0\r\n\r\n"
    }

    @Test func `a write that was refused for its cluster goes to another server`() async throws {
        let refusing = try await MockServer.start(refusal(tag: "none"), on: loop)
        let healthy = try await MockServer.start(response("200 OK", "true"), on: loop)
        let servers = [refusing.address, healthy.address]
        #expect(try await ask(servers, isRead: false) == response("200 OK", "true"))
        #expect(try await ask([refusing.address], isRead: false) == "No known Consul servers")
        // The rest of its body is gone.
        #expect(try await ask(servers, isRead: false, isWhole: false).hasSuffix("send it again"))
        #expect(healthy.requests.load(ordering: .relaxed) == 1)
        try await refusing.stop()
        try await healthy.stop()
    }

    @Test func `a server that refuses its own tag is given up`() async throws {
        let tag = String(repeating: "a", count: 32)
        let server = try await MockServer.start(refusal(tag: tag), on: loop)
        #expect(try await ask([server.address], isRead: false) == "No known Consul servers")
        #expect(server.requests.load(ordering: .relaxed) == 3)
        try await server.stop()
    }

    @Test func `a proxy's status 421 is passed on`() async throws {
        let misdirected = response("421 Misdirected Request", "wrong host")
        let proxy = try await MockServer.start(misdirected, on: loop)
        #expect(try await ask([proxy.address], isRead: false) == misdirected)
        try await proxy.stop()
    }

    /// All but 16 were closed after each response, so a busy agent connected for most requests.
    @Test func `connections are kept while many are needed`() async throws {
        let server = try await MockServer.start(nil, on: loop)
        let configuration = AgentConfiguration(name: "m1", dataDirectory: "", servers: [])
        let loop = self.loop
        let counts = loop.makePromise(of: [Int].self)
        loop.execute {
            var now: Int64 = 0
            let pool = ServerPool(
                configuration,
                on: loop,
                clock: { .after(now) },
                random: { 0 },
                logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
            )
            var opened: [Result<ServerConnection, AgentError>] = []
            for _ in 0..<40 {
                pool.open(server.address) { result in
                    opened.append(result)
                    guard opened.count == 40 else { return }
                    let connections = opened.compactMap { try? $0.get() }
                    connections.forEach(pool.release)
                    let found = [500, 5_000, 61_000].map { (time: Int64) in
                        now = time
                        pool.sweep()
                        return connections.count(where: \.isActive)
                    }
                    counts.succeed(found)
                }
            }
        }
        #expect(try await counts.futureResult.get() == [40, 16, 0])
        try await server.stop()
    }

    @Test func `a read that fails for lack of a leader goes to another server`() async throws {
        let error = response("500 Internal Server Error", "No cluster leader")
        let lost = try await MockServer.start(error, on: loop)
        let healthy = try await MockServer.start(response("200 OK", "{}"), on: loop)
        #expect(
            try await ask([lost.address, healthy.address], isRead: true) == response("200 OK", "{}")
        )
        #expect(try await ask([lost.address, healthy.address], isRead: false) == error)
        try await healthy.stop()
        // The other server cannot be reached: what the first one says counts.
        #expect(try await ask([lost.address, healthy.address], isRead: true) == error)
        try await lost.stop()
    }
}
