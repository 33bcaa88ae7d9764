import Bytes
import ConsulProtocol
import HealthChecks
import Logging
import NIOCore
import NIOPosix

/// Connections to the servers, which are reused.
///
/// A connection serves one request at a time, and a blocking query keeps it for minutes. So that
/// these do not hold up others, each request takes an unused connection or a new one; when a server
/// has as many as it accepts from one address, the next server is asked.
final class ServerPool {
    private struct Links {
        /// The one that was used last is at the end.
        var idle: [ServerConnection] = []
        var all: [ObjectIdentifier: ServerConnection] = [:]
        /// Being opened.
        var pending = 0
    }

    let eventLoop: any EventLoop
    private let limits: AgentLimits
    private var security: ServerSecurity?
    private let clock: () -> Moment
    let logger: Logger
    private var links: [HostPort: Links] = [:]
    private var isStopped = false
    var list: ServerList
    private(set) var binding: ClusterBinding
    private let datacenter: String
    /// When the servers on a host were last asked for their cluster; monotonic milliseconds.
    private var checkedAt: [String: Int64] = [:]
    /// This machine's address, as the servers see it; nil before the first connection.
    private(set) var localAddress: String?

    init(
        _ configuration: AgentConfiguration,
        on eventLoop: any EventLoop,
        clock: @escaping () -> Moment,
        random: () -> UInt64,
        logger: Logger
    ) {
        self.eventLoop = eventLoop
        limits = configuration.limits
        security = configuration.security
        self.clock = clock
        self.logger = logger
        datacenter = configuration.datacenter
        binding = ClusterBinding(datacenter: configuration.requiresDatacenter ? datacenter : nil)
        list = ServerList(
            configuration.servers,
            pause: configuration.limits.failureMilliseconds,
            random: random()
        )
    }

    @discardableResult
    func after(_ milliseconds: Int64, _ body: @escaping () -> Void) -> Scheduled<Void> {
        eventLoop.assumeIsolated().scheduleTask(in: .milliseconds(milliseconds), body)
    }

    // MARK: Choice

    var isReachable: Bool { list.isReachable }

    /// Adds a server if it can be reached.
    func join(_ address: HostPort, _ done: @escaping (Bool) -> Void) {
        open(address) { [self] result in
            guard case .success(let connection) = result else { return done(false) }
            release(connection)
            list.add(address)
            done(true)
        }
    }

    /// The best server that was not tried and has a connection left; nil: there is none.
    func server(after tried: [HostPort], isOwn: Bool) -> HostPort? {
        let now = clock().monotonic
        var passed = tried
        while let server = list.next(after: passed, now: now) {
            if hasRoom(server, isOwn: isOwn) { return server }
            passed.append(server)
        }
        return nil
    }

    func hasHealthyServer(after tried: [HostPort], isOwn: Bool) -> Bool {
        guard let server = server(after: tried, isOwn: isOwn) else { return false }
        return list.isHealthy(server, now: clock().monotonic)
    }

    private func hasRoom(_ server: HostPort, isOwn: Bool) -> Bool {
        guard let links = links[server] else { return true }
        return isOwn || !links.idle.isEmpty
            || links.all.count + links.pending < limits.connectionsPerServerMax
    }

    /// A server answers.
    /// - Parameter silent: those that did not answer the same request.
    func responded(_ server: HostPort, unlike silent: [HostPort]) {
        list.responded(server)
        binding.accepted(by: server)
        for other in silent where other != server { drop(other) }
    }

    /// Gives a server up: the requests that wait for it go to another one if they may. The others
    /// stay, since the server may only be slow.
    private func drop(_ server: HostPort) {
        list.failed(server, now: clock().monotonic)
        logger.warning("server does not respond", metadata: ["server": "\(server.text)"])
        for connection in Array((links[server]?.all ?? [:]).values) where connection.isExpendable {
            connection.fail(.timedOut(server: server.text))
        }
    }

    // MARK: The cluster

    /// A server has refused the tag of a request.
    /// - Returns: whether it is of the agent's cluster all the same, and takes the present tag.
    func handle(_ refusal: ClusterBinding.Refusal, from server: HostPort) -> Bool {
        let action = binding.handle(refusal, from: server)
        var metadata: Logger.Metadata = ["server": "\(server.text)", "datacenter": "\(datacenter)"]
        if let cluster = binding.cluster { metadata["cluster"] = "\(cluster.id)" }
        switch action {
        case .resend(let isNews):
            guard isNews else { return true }
            logger.info("learned the cluster's ID", metadata: metadata)
            if refusal.datacenter != datacenter {
                let advice = "set --datacenter to \(Strconv.quoted(refusal.datacenter))"
                logger.warning("servers will not list this node: \(advice)", metadata: metadata)
            }
            return true
        case .avoid(let mismatch, let isNews):
            list.failed(server, now: clock().monotonic)
            if isNews { logger.warning("not using server: \(mismatch.text)", metadata: metadata) }
            return false
        }
    }

    /// Whether DNS queries may go to a host. They cannot carry the cluster's tag, so the servers
    /// there are asked over HTTP meanwhile.
    func allowsDNS(to host: String) -> Bool {
        let now = clock().monotonic
        if checkedAt[host].map({ now - $0 >= limits.clusterCheckMilliseconds }) ?? true {
            checkedAt[host] = now
            for server in list.addresses where server.host == host { checkCluster(of: server) }
        }
        return binding.allowsDNS(to: host, servers: list.addresses)
    }

    /// Any request will do: its exchange reports a refusal.
    private func checkCluster(of server: HostPort) {
        var request = OwnRequest(target: "/v1/status/leader")
        request.timeoutMilliseconds = limits.requestMilliseconds
        request.server = server
        ask(request, bytesMax: limits.responseBytesMax) { _ in }
    }

    // MARK: Connections

    /// New connections use the certificates of a reload.
    func use(_ new: ServerSecurity?) {
        guard (new == nil) == (security == nil) else {
            return logger.error("TLS to the servers is turned on or off only by a restart")
        }
        security = new
    }

    /// Hands over an unused connection, or a new one.
    func open(_ server: HostPort, _ done: @escaping (Result<ServerConnection, AgentError>) -> Void)
    {
        guard !isStopped else { return done(.failure(.noServer)) }
        while let connection = links[server]?.idle.popLast() {
            if connection.isActive { return done(.success(connection)) }
        }
        links[server, default: Links()].pending += 1
        connect(server).assumeIsolated().whenComplete { [self] result in
            links[server]?.pending -= 1
            switch result {
            case .success(let channel): adopt(channel, to: server, done: done)
            case .failure(let error):
                failed(server, error: error)
                done(.failure(.noServer))
            }
        }
    }

    private func connect(_ server: HostPort) -> EventLoopFuture<any Channel> {
        let security = self.security
        let bootstrap = ClientBootstrap(group: eventLoop)
            .connectTimeout(.milliseconds(limits.connectMilliseconds))
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelOption(.socketOption(.so_keepalive), value: 1)
            .channelOption(ServerSocket.keepIdle, value: ServerSocket.keepSeconds)
            .channelOption(ServerSocket.keepInterval, value: ServerSocket.keepSeconds)
            .channelOption(
                ServerSocket.userTimeout,
                value: SocketOptionValue(limits.unacknowledgedMilliseconds)
            )
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    guard let security else { return }
                    try security.addHandlers(to: channel, host: server.host)
                }
            }
        // The resolver has threads of its own, which an address does not need.
        if let address = try? SocketAddress(ipAddress: server.host, port: server.port) {
            return bootstrap.connect(to: address)
        }
        return bootstrap.connect(host: server.host, port: server.port)
    }

    private func adopt(
        _ channel: any Channel,
        to server: HostPort,
        done: @escaping (Result<ServerConnection, AgentError>) -> Void
    ) {
        let connection = ServerConnection(
            to: server,
            channel: channel,
            pool: self,
            headBytesMax: limits.http.headBytesMax
        ) { [weak self] result in
            if case .failure(let error) = result { self?.failed(server, error: error) }
            done(result)
        }
        do {
            try channel.pipeline.syncOperations.addHandler(connection)
        } catch {
            failed(server, error: error)
            return done(.failure(.noServer))
        }
        links[server, default: Links()].all[ObjectIdentifier(connection)] = connection
        localAddress = localAddress ?? connection.localAddress
        if security == nil { return connection.open() }
        after(limits.connectMilliseconds) { [weak connection] in connection?.expireOpening() }
    }

    func failed(_ server: HostPort, error: any Error) {
        let now = clock().monotonic
        let isNews = list.isHealthy(server, now: now)
        list.failed(server, now: now)
        guard isNews else { return }
        logger.warning(
            "failed to connect to server",
            metadata: ["server": "\(server.text)", "error": "\(NetworkErrorText.reason(error))"]
        )
    }

    /// A connection can serve another request.
    func release(_ connection: ServerConnection) {
        guard !isStopped else { return connection.close() }
        connection.idleSince = clock().monotonic
        links[connection.server]?.idle.append(connection)
    }

    func closed(_ connection: ServerConnection) {
        links[connection.server]?.all[ObjectIdentifier(connection)] = nil
        links[connection.server]?.idle.removeAll { $0 === connection }
    }

    /// Closes connections that were not used for long, and forgets servers that have left.
    func sweep() {
        let now = clock().monotonic
        binding.keep(only: list.addresses)
        checkedAt = checkedAt.filter { now - $0.value < limits.clusterCheckMilliseconds }
        for (server, entry) in links {
            for (newer, connection) in entry.idle.reversed().enumerated() {
                let isSurplus = newer >= limits.idleConnectionsMax
                let kept = isSurplus ? limits.surplusMilliseconds : limits.idleMilliseconds
                guard now - connection.idleSince > kept else { continue }
                links[server]?.idle.removeAll { $0 === connection }
                connection.close()
            }
        }
    }

    func stop() {
        isStopped = true
        for entry in links.values {
            for connection in Array(entry.all.values) { connection.close() }
        }
    }

    /// Whether requests share a connection.
    var isMultiplexed: Bool { false }

    var connectionCount: Int { links.values.reduce(0) { $0 + $1.all.count } }
}

/// Socket options that NIO does not name. Keep-alive and the user timeout detect a server whose
/// machine lost power.
private enum ServerSocket {
    private static let tcp = SocketOptionLevel(6)
    static let keepIdle = ChannelOptions.Types.SocketOption(level: tcp, name: SocketOptionName(4))
    static let keepInterval = ChannelOptions.Types.SocketOption(
        level: tcp,
        name: SocketOptionName(5)
    )
    static let userTimeout = ChannelOptions.Types.SocketOption(
        level: tcp,
        name: SocketOptionName(18)
    )
    static let keepSeconds: ChannelOptions.Types.SocketOption.Value = 5
}
