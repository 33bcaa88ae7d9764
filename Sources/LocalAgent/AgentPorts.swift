import AcceptControl
import Logging
import NIOCore
import NIOPosix
import UnixSockets

/// The ports and the Unix socket that programs of this machine connect to.
struct AgentPorts: Sendable {
    private let logger: Logger
    private var channels: [any Channel] = []
    /// By what the log calls them.
    private(set) var addresses: [String: String] = [:]
    /// -1: off.
    private(set) var httpPort = -1

    /// Connections waiting to be accepted; the kernel caps it at net.core.somaxconn.
    private static let backlog: Int32 = 1_024
    /// A free port must be free for TCP and UDP.
    private static let freePortAttemptsMax = 16

    private init(logger: Logger) { self.logger = logger }

    /// Binds the ports; TCP connections wait until `accept`.
    static func open(
        _ configuration: AgentConfiguration,
        _ agent: NIOLoopBound<AgentLoop>,
        on loop: any EventLoop,
        logger: Logger
    ) async throws -> AgentPorts {
        var ports = AgentPorts(logger: logger)
        let serve: @Sendable (any Channel) throws -> Void = { channel in
            try channel.pipeline.syncOperations.addHandler(ClientConnection(agent.value))
        }
        if let port = configuration.httpPort {
            let http = try await ports.listen(configuration.bind, port, "HTTP", on: loop, serve)
            ports.httpPort = http.localAddress?.port ?? port
            ports.add(http, "http", "\(configuration.bind):\(ports.httpPort)")
        }
        if let port = configuration.dnsPort {
            try await ports.openNames(configuration.dnsBind, port, agent, on: loop)
        }
        guard let socket = configuration.socket else { return ports }
        do {
            let channel = try await socket.bind(ports.bootstrap(on: loop, serve), on: loop)
            ports.add(channel, "http-socket", socket.address)
        } catch {
            throw AgentError.listen(what: "HTTP", address: socket.address, reason: error.reason)
        }
        return ports
    }

    private mutating func add(_ channel: any Channel, _ name: String, _ address: String) {
        channels.append(channel)
        addresses[name] = address
    }

    private mutating func openNames(
        _ host: String,
        _ port: Int,
        _ agent: NIOLoopBound<AgentLoop>,
        on loop: any EventLoop
    ) async throws {
        var attemptsLeft = port == 0 ? Self.freePortAttemptsMax : 1
        while true {
            let streams = try await listen(host, port, "DNS", on: loop) { channel in
                try channel.pipeline.syncOperations.addHandler(NameStream(agent.value))
            }
            let bound = streams.localAddress?.port ?? port
            do {
                try await Self.bindDatagrams(host, bound, agent, on: loop)
                return add(streams, "dns", "\(host):\(bound)")
            } catch {
                try await streams.close()
                attemptsLeft -= 1
                guard attemptsLeft == 0 else { continue }
                throw AgentError.listen(
                    what: "DNS (UDP)",
                    address: "\(host):\(bound)",
                    reason: "\(error)"
                )
            }
        }
    }

    private func listen(
        _ host: String,
        _ port: Int,
        _ what: String,
        on loop: any EventLoop,
        _ initialize: @escaping @Sendable (any Channel) throws -> Void
    ) async throws(AgentError) -> any Channel {
        let bootstrap = bootstrap(on: loop, initialize)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .childChannelOption(.socketOption(.so_keepalive), value: 1)
        do { return try await bootstrap.bind(host: host, port: port).get() } catch {
            throw .listen(what: what, address: "\(host):\(port)", reason: "\(error)")
        }
    }

    private func bootstrap(
        on loop: any EventLoop,
        _ initialize: @escaping @Sendable (any Channel) throws -> Void
    ) -> ServerBootstrap {
        ServerBootstrap(group: loop)
            .pausingWithoutFiles(keepsReserve: true, logger: logger)
            .serverChannelOption(.backlog, value: Self.backlog)
            .serverChannelOption(.autoRead, value: false)
            .childChannelOption(.allowRemoteHalfClosure, value: true)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try initialize(channel) }
            }
    }

    private static func bindDatagrams(
        _ host: String,
        _ port: Int,
        _ agent: NIOLoopBound<AgentLoop>,
        on loop: any EventLoop
    ) async throws {
        let address = try SocketAddress.makeAddressResolvingHost(host, port: port)
        let bound = loop.makePromise(of: Void.self)
        loop.execute {
            agent.value.nameRelay.start(address) { result in
                bound.completeWith(result.map { _ in () })
            }
        }
        try await bound.futureResult.get()
    }

    func accept() async throws {
        for channel in channels {
            try await channel.setOption(.autoRead, value: true).get()
            channel.read()
        }
    }
}
