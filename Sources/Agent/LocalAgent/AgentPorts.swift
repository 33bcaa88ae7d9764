import DNSServer
import Listeners
import Logging
import NIOCore
import NIOPosix
import TransportSecurity

/// The ports and the Unix socket that programs of this machine connect to.
struct AgentPorts: Sendable {
    private let loop: any EventLoop
    private let logger: Logger
    private var ports: [BoundPort] = []
    private var socket: (any Channel)?
    /// The bound addresses, by the names that the log uses for them.
    private(set) var addresses: [String: String] = [:]
    /// The numbers of the bound ports; -1 for a port that is off.
    private(set) var httpPort = -1
    private(set) var httpsPort = -1
    /// The certificates and keys of the HTTPS port.
    private(set) var credentials: CredentialStore?

    private typealias Initializer = @Sendable (any Channel) throws -> Void

    /// Connections waiting to be accepted; the kernel caps it at net.core.somaxconn.
    private static let backlog: Int32 = 4_096

    /// Binds the ports; clients wait until `accept`.
    static func open(
        _ configuration: AgentConfiguration,
        for agent: NIOLoopBound<AgentLoop>,
        logger: Logger
    ) async throws(AgentError) -> AgentPorts {
        var ports = AgentPorts(loop: agent.eventLoop, logger: logger)
        let serveHTTP: Initializer = { try ClientConnection.add(to: $0, of: agent.value) }
        if let port = configuration.httpPort {
            let hosts = configuration.bind
            ports.httpPort = try await ports.add("HTTP", hosts: hosts, port: port, serve: serveHTTP)
        }
        if let https = configuration.https {
            let tls = try await https.open(headers: configuration.responseHeaders, logger: logger)
            ports.credentials = tls.credentials
            ports.httpsPort = try await ports.add("HTTPS", hosts: https.hosts, port: https.number) {
                try tls.policy.watch($0, mayBeProbe: true, rejection: { _ in nil }) { channel, _ in
                    try ClientConnection.add(to: channel, of: agent.value, isSecure: true)
                }
            }
        }
        if let port = configuration.dnsPort, let limits = configuration.dns?.limits {
            let datagrams = DatagramSocket.Settings(
                loop: agent.eventLoop,
                logger: logger,
                options: { $0.readingBursts(limits) },
                initialize: { try agent.value.dns?.serve(datagrams: $0) }
            )
            let hosts = configuration.dnsBind
            _ = try await ports.add(
                "DNS",
                hosts: hosts,
                port: port,
                for: .clients,
                datagrams: datagrams
            ) {
                try agent.value.dns?.serve(connection: $0)
            }
        }
        guard let socket = configuration.socket else { return ports }
        do {
            let bootstrap = ports.bootstrap(for: .clientsAndProbes, serveHTTP)
            ports.socket = try await socket.bind(bootstrap, on: ports.loop)
        } catch { throw .listen(what: "HTTP", address: socket.address, reason: error.reason) }
        ports.addresses["http-socket"] = socket.address
        return ports
    }

    /// - Returns: the number of the port.
    private mutating func add(
        _ protocolName: String,
        hosts: String,
        port: Int,
        for users: AcceptingPort = .clientsAndProbes,
        datagrams: DatagramSocket.Settings? = nil,
        serve: @escaping Initializer
    ) async throws(AgentError) -> Int {
        do throws(ListenError) {
            let bound = try await BoundPort.bind(
                hosts: hosts,
                port: port,
                streams: { [self] in tcpBootstrap(for: users, serve) },
                datagrams: datagrams
            )
            ports.append(bound)
            addresses[protocolName.lowercased()] = bound.text
            return bound.number
        } catch {
            throw .listen(
                what: protocolName + (error.isDatagram ? " (UDP)" : ""),
                address: "\(error.host):\(error.port)",
                reason: error.reason
            )
        }
    }

    private func tcpBootstrap(
        for users: AcceptingPort,
        _ initialize: @escaping Initializer
    ) -> ServerBootstrap {
        bootstrap(for: users, initialize)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .serverChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .keepingAlive(seconds: ListenerLimits.keepAliveSeconds)
            .limitingSocketBuffers()
    }

    private func bootstrap(
        for users: AcceptingPort,
        _ initialize: @escaping Initializer
    ) -> ServerBootstrap {
        ServerBootstrap(group: loop)
            .pausingWithoutFiles(for: users, logger: logger)
            .serverChannelOption(.backlog, value: Self.backlog)
            .serverChannelOption(.autoRead, value: false)
            .childChannelOption(.allowRemoteHalfClosure, value: true)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try initialize(channel) }
            }
    }

    func accept() async throws {
        for port in ports { try await port.accept() }
        try await socket?.setOption(.autoRead, value: true).get()
        socket?.read()
    }

    /// Stops listening. Connections that were accepted stay open.
    func close() async {
        for port in ports { await port.close() }
    }
}
