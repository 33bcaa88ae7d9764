import AcceptControl
import Bytes
import Glibc
import Logging
import NIOCore
import NIOPosix
import ServiceLifecycle
import TransportSecurity
import UnixSockets

/// Drains the connections of one protocol at shutdown.
struct ConnectionDrainer: Sendable {
    /// Has every connection finish its pending requests, then close.
    let retire: @Sendable () async throws -> Void
    let remains: @Sendable () async throws -> Bool

    /// Returns when all connections are closed, or after `ServerLimits.drainMilliseconds`.
    func drain() async throws {
        try await retire()
        let deadline = HostClock.monotonic() + ServerLimits.drainMilliseconds
        while try await remains(), HostClock.monotonic() < deadline {
            try await Task.sleep(for: .milliseconds(ServerLimits.drainPollMilliseconds))
        }
    }
}

/// A port or Unix socket for clients.
struct ListenerEndpoint: Sendable {
    enum Place {
        /// `what`: its name in error texts. Without TLS `security` is nil.
        case port(HostPort, what: String, security: TLSPortPolicy?)
        case socket(UnixSocket)
    }

    /// In log fields.
    let name: String
    /// Nil if the endpoint is off.
    let place: Place?

    init(
        _ name: String,
        _ what: String,
        _ host: String,
        _ port: Int?,
        _ security: TLSPortPolicy? = nil
    ) {
        self.name = name
        place = port.map {
            .port(HostPort(host: host, port: $0), what: what, security: security)
        }
    }

    init(_ name: String, _ socket: UnixSocket?) {
        self.name = name
        place = socket.map { .socket($0) }
    }
}

/// The listening sockets of one protocol.
struct Listener: Service {
    private let sockets: [Socket]
    private let drainer: ConnectionDrainer

    struct Socket: Sendable {
        let name: String
        let address: String
        /// Nil for a Unix socket.
        let port: Int?
        fileprivate let channel: any Channel
    }

    private static let keepIdle = NIOBSDSocket.Option(rawValue: TCP_KEEPIDLE)
    private static let keepInterval = NIOBSDSocket.Option(rawValue: TCP_KEEPINTVL)

    /// Binds the sockets; connections wait until `accept`.
    static func bind(
        _ endpoints: [ListenerEndpoint],
        _ loops: ClientLoops,
        _ drainer: ConnectionDrainer,
        initialize: @escaping @Sendable (any Channel) throws -> Void
    ) async throws(StartupError) -> Listener {
        var sockets: [Socket] = []
        for endpoint in endpoints {
            guard let place = endpoint.place else { continue }
            sockets.append(try await bind(endpoint.name, place, loops, initialize))
        }
        return Listener(sockets: sockets, drainer: drainer)
    }

    private static func bind(
        _ name: String,
        _ place: ListenerEndpoint.Place,
        _ loops: ClientLoops,
        _ initialize: @escaping @Sendable (any Channel) throws -> Void
    ) async throws(StartupError) -> Socket {
        switch place {
        case .socket(let socket):
            do {
                let channel = try await socket.bind(bootstrap(loops, initialize), on: loops.group)
                return Socket(name: name, address: socket.address, port: nil, channel: channel)
            } catch { throw .state("failed to listen on \(socket.address): \(error.reason)") }
        case .port(let address, let what, let security):
            let (host, port) = (address.host, address.port)
            let bootstrap = tcpBootstrap(loops) { channel in
                guard let security else { return try initialize(channel) }
                try security.watch(channel) { channel, _ in try initialize(channel) }
            }
            do {
                let channel = try await bootstrap.bind(host: host, port: port).get()
                let bound = channel.localAddress?.port ?? port
                return Socket(
                    name: name,
                    address: "\(host):\(bound)",
                    port: bound,
                    channel: channel
                )
            } catch {
                throw .listen(what: what, address: host, port: port, reason: "\(error)")
            }
        }
    }

    private static func bootstrap(
        _ loops: ClientLoops,
        _ initialize: @escaping @Sendable (any Channel) throws -> Void
    ) -> ServerBootstrap {
        ServerBootstrap(group: loops.group)
            .pausingWithoutFiles(keepsReserve: true, logger: Logger(label: "roost"))
            .serverChannelOption(.backlog, value: ServerLimits.listenBacklog)
            .serverChannelOption(.autoRead, value: false)
            .childChannelOption(.allowRemoteHalfClosure, value: true)
            .childChannelOption(.maxMessagesPerRead, value: ServerLimits.readsPerTurnMax)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try initialize(channel) }
            }
    }

    private static func tcpBootstrap(
        _ loops: ClientLoops,
        _ initialize: @escaping @Sendable (any Channel) throws -> Void
    ) -> ServerBootstrap {
        bootstrap(loops, initialize)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .childChannelOption(.socketOption(.so_keepalive), value: 1)
            .childChannelOption(.tcpOption(keepIdle), value: ServerLimits.keepAliveSeconds)
            .childChannelOption(.tcpOption(keepInterval), value: ServerLimits.keepAliveSeconds)
    }

    /// Listening addresses by endpoint name.
    var addresses: [String: String] {
        Dictionary(uniqueKeysWithValues: sockets.map { ($0.name, $0.address) })
    }

    /// Nil if the endpoint is off.
    func port(_ name: String) -> Int? { sockets.first { $0.name == name }?.port }

    /// Starts to accept connections.
    func accept() async throws {
        for socket in sockets {
            try await socket.channel.setOption(.autoRead, value: true).get()
            socket.channel.read()
        }
    }

    /// Closes the sockets; open connections stay.
    func close() async throws {
        for socket in sockets { try await socket.channel.close() }
    }

    /// Accepts connections until shutdown, then drains those that are open.
    func run() async throws {
        try await gracefulShutdown()
        try await close()
        try await drainer.drain()
    }
}
