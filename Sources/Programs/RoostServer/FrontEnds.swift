import Audit
import Bytes
import ConsulConfiguration
import ConsulProtocol
import ConsulServer
import DNSServer
import Discovery
import Dispatch
import Logging
import LoginProviders
import Membership
import MembershipDriver
import MetricTypes
import NIOCore
import PeerTransport
import Raft
import Replica
import ServerMetrics
import Settings
import TransportSecurity
import ZnodeAccess
import ZooKeeperProtocol
import ZooKeeperServer

/// The front ends of all event loops, and their listeners.
struct FrontEnds {
    let zooKeeper: Listener
    let consul: Listener
    /// Nil if the DNS port is off.
    let dns: Listener?
    let collector: MetricsCollector
    let coordinates: CoordinateExchange
    private let consulLoops: ConsulLoops
    private let adminPorts: AdminPorts?

    /// Shared by the front ends.
    struct Services {
        let nodeStatus: NodeStatusService
        let requests: RequestWatch
        let reload: Reload
        let controls: RequestControls
        let tokens: ServerTokens
        let aclModes: ACLModeWatch
        let keyring: KeyringService
        let adminPorts: AdminPorts?
    }

    /// Listening addresses by endpoint name.
    var addresses: [String: String] {
        [consul.addresses, dns?.addresses ?? [:], adminPorts?.addresses ?? [:]].reduce(
            zooKeeper.addresses
        ) { all, more in
            all.merging(more) { first, _ in first }
        }
    }

    static func open(
        _ engine: Engine,
        _ configuration: ServerConfiguration,
        _ security: Security,
        _ shared: Services,
        logger: Logger
    ) async throws -> FrontEnds {
        let zooKeeper = zooKeeperFrontEnd(zooKeeperSettings(engine, configuration, shared), logger)
        let zooKeeperListener = try await listener(of: zooKeeper, engine, configuration, security)
        let consulLoops = ConsulLoops()
        let policy = httpPolicy(engine, configuration)
        let agents = AgentPort(configuration, security, policy, logger: logger)
        let serve = httpInitializer(consulLoops, policy, configuration, logger)
        let consulListener = try await Listener.bind(
            consulEndpoints(configuration, security),
            engine.loops,
            agents.drainer(of: consulLoops),
            initializeCertified: {
                try serve(ClientCertificate(subject: $1.subjectID).add(to: $0))
            },
            initialize: serve
        )
        let dnsLoops = DNSLoops()
        let dns = try await dnsLoops.listen(configuration, on: engine.loops, logger: logger)
        let collector = MetricsCollector(
            engine,
            zooKeeper,
            consulLoops,
            dnsLoops,
            datacenter: configuration.datacenter,
            logger: logger
        )
        var own = consulSettings(
            engine,
            configuration,
            collector,
            shared,
            listener: consulListener,
            logger
        )
        own.dnsAddresses = dns?.addresses["dns"] ?? ""
        let coordinates = CoordinateExchange(engine, configuration.settings)
        own.coordinates = coordinates.table
        own.hasCoordinates = configuration.settings.bool(.coordinatesEnabled)
        let settings = own
        await collector.publish(to: settings.process)
        try await engine.loops.onEach { replica, loop in
            zooKeeper.open(replica, on: loop)
            consulLoops.open(replica, on: loop, settings, logger)
            var names = configuration.dns.settings
            names.access.secret = { [tokens = shared.tokens] in tokens.dns }
            (names.node, names.coordinates) = (ByteString(settings.nodeName), settings.coordinates)
            dnsLoops.open(replica, on: loop, settings: names, logger: logger)
        }
        try await consulLoops.announce(on: engine.loops.contexts[0].loop)
        shared.adminPorts?.attach(zooKeeper, engine, configuration)
        try await zooKeeperListener.accept()
        try await consulListener.accept()
        agents.open(on: engine.loops, consulLoops)
        try await dns?.accept()
        return FrontEnds(
            zooKeeper: zooKeeperListener,
            consul: consulListener,
            dns: dns,
            collector: collector,
            coordinates: coordinates,
            consulLoops: consulLoops,
            adminPorts: shared.adminPorts
        )
    }

    private static func listener(
        of zooKeeper: ZooKeeperFrontEnd,
        _ engine: Engine,
        _ configuration: ServerConfiguration,
        _ security: Security
    ) async throws -> Listener {
        let listener = try await Listener.bind(
            zooKeeperEndpoints(configuration, security),
            engine.loops,
            ConnectionDrainer(retire: zooKeeper.retire, remains: zooKeeper.hasConnections),
            initializeCertified: { try zooKeeper.initialize($0, subject: $1.subjectID) },
            initialize: { try zooKeeper.initialize($0) }
        )
        zooKeeper.ports = (
            listener.port("zookeeper") ?? -1, listener.port("zookeeper-secure") ?? -1
        )
        return listener
    }

    func configuredServices(
        _ definitions: AsyncStream<DefinitionsUpdate>,
        _ engine: Engine,
        logger: Logger
    ) -> ConfiguredServices { ConfiguredServices(engine, consulLoops, definitions, logger: logger) }

    private static func httpPolicy(
        _ engine: Engine,
        _ configuration: ServerConfiguration
    ) -> HTTPPortPolicy {
        let cluster = ClusterGate(
            datacenter: configuration.datacenter,
            foundingID: engine.members.roster.read { $0.foundingID },
            clusterID: { [members = engine.members] in members.clusterID }
        )
        return configuration.httpPolicy.serving(cluster)
    }

    private static func httpInitializer(
        _ consul: ConsulLoops,
        _ policy: HTTPPortPolicy,
        _ configuration: ServerConfiguration,
        _ logger: Logger
    ) -> @Sendable (any Channel) throws -> Void {
        let limit = configuration.access.httpConnectionsPerAddressMax
        let limiter = ConnectionLimiter(limit, "HTTP", logger)
        return { try consul.serve($0, policy: policy, limiter: limiter) }
    }

    static func zooKeeperEndpoints(
        _ configuration: ServerConfiguration,
        _ security: Security
    ) -> [ListenerEndpoint] {
        let hosts = configuration.clientAddresses.zooKeeper
        return [
            ListenerEndpoint(
                "zookeeper",
                title: "the ZooKeeper port",
                hosts: hosts,
                port: configuration.zooKeeperPort,
                security: security.zooKeeperUnified
            ),
            ListenerEndpoint(
                "zookeeper-secure",
                title: "the secure ZooKeeper port",
                hosts: configuration.clientAddresses.zooKeeperSecure,
                port: configuration.security.zooKeeperSecurePort,
                security: security.zooKeeper
            ),
        ]
    }

    static func consulEndpoints(
        _ configuration: ServerConfiguration,
        _ security: Security
    ) -> [ListenerEndpoint] {
        let secure = configuration.security.httpsPort
        let hosts = configuration.clientAddresses
        return [
            ListenerEndpoint(
                "http",
                title: "the HTTP port",
                hosts: hosts.http,
                port: configuration.httpPort
            ),
            ListenerEndpoint(
                "https",
                title: "the HTTPS port",
                hosts: hosts.https,
                port: secure,
                security: security.https
            ),
            ListenerEndpoint("http-socket", configuration.access.http.socket),
        ]
    }

    private static func zooKeeperFrontEnd(
        _ settings: ZooKeeperSettings,
        _ logger: Logger
    ) -> ZooKeeperFrontEnd {
        ZooKeeperFrontEnd(
            settings: settings,
            clock: HostClock.loopClock,
            randomWord: { UInt64.random(in: .min ... .max) },
            logger: logger
        )
    }

    private static func zooKeeperSettings(
        _ engine: Engine,
        _ configuration: ServerConfiguration,
        _ shared: Services
    ) -> ZooKeeperSettings {
        var settings = ZooKeeperSettings()
        settings.requests = shared.requests
        settings.audit = shared.controls.audit
        settings.serverID = UInt8(truncatingIfNeeded: engine.node.rawValue)
        settings.tickMilliseconds = configuration.tickMilliseconds
        settings.minSessionTimeoutMilliseconds =
            Int32(clamping: configuration.minSessionTimeoutMilliseconds)
        settings.maxSessionTimeoutMilliseconds =
            Int32(clamping: configuration.maxSessionTimeoutMilliseconds)
        settings.fourLetterWords = ZooKeeperSettings.whitelist(
            configuration.fourLetterWords.joined(separator: ",")
        )
        settings.mayBeStandalone = configuration.settings.bool(.standaloneEnabled)
        settings.hasReadOnlyMode = configuration.settings.bool(.readOnlyMode)
        // Read-only clients look for a server with a leader by this word.
        if settings.hasReadOnlyMode { settings.fourLetterWords.insert(.isro) }
        settings.reconfig = configuration.reconfig(through: engine.admin)
        configuration.access.apply(to: &settings)
        settings.derivesPasswords = configuration.settings.bool(.derivedSessionPasswords)
        settings.authentication = configuration.authentication
        settings.writes = configuration.znodeWrites
        let directory = configuration.dataDirectory
        settings.process = ProcessProbe.facts(dataDirectory: directory)
        settings.usage = { ProcessProbe.usage(dataDirectory: directory) }
        settings.node = { [counters = engine.counters] in NodeReport(counters) }
        return settings
    }

    private static func consulSettings(
        _ engine: Engine,
        _ configuration: ServerConfiguration,
        _ collector: MetricsCollector,
        _ shared: Services,
        listener: Listener,
        _ logger: Logger
    ) -> ConsulSettings {
        let own = HostPort(engine.sharedStatus.current.ownAddress)
        var settings = ConsulSettings(
            nodeName: engine.nodeName,
            nodeID: engine.nodeUUID,
            address: own?.host ?? configuration.advertise,
            peerPort: own?.port ?? configuration.peerPort,
            httpPort: listener.port("http") ?? -1
        )
        settings.httpsPort = listener.port("https") ?? -1
        settings.datacenter = configuration.datacenter
        settings.tokens = configuration.access.tokens(in: configuration.dataDirectory, logger)
        settings.tokens.fallback = { [tokens = shared.tokens] in tokens.fallback }
        settings.tokens.set = { [tokens = shared.tokens] kind, secret, respond in
            Task { respond(await tokens.set(kind, to: secret)) }
        }
        settings.znodes = ZnodeSettings(configuration)
        settings.limits.znodeRequestBytesMax = configuration.access.zooKeeperRequestBytesMax
        settings.limits.validatesKeys = configuration.access.validatesKeys
        settings.limits.valueBytesMax = configuration.keyValueBytesMax
        settings.limits.transactionBytesMax = configuration.transactionBytesMax
        settings.configuredNodeID = configuration.node.id
        settings.nodeMetadata = configuration.node.metadata
        settings.taggedAddresses = configuration.node.taggedAddresses
        settings.allowsScripts = configuration.enableScriptChecks
        settings.runChecks = { [checks = engine.checks] in checks.run() }
        let networks = ContainerNetworks.current(advertised: settings.address)
        settings.isOnMachine = { networks.contains($0) }
        settings.collect = { format, respond in Task { respond(await collector.text(format)) } }
        let overview = OverviewCollector(
            engine,
            collector,
            shared.nodeStatus,
            aclMode: shared.aclModes.own
        )
        settings.overview = { respond in Task { respond(await overview.response()) } }
        engine.admin.serveOwnReport { [weak overview] in await overview?.ownReport() }
        settings.surveys = SurveyBudget { DispatchQueue.global().async(execute: $0) }
        settings.process = HostProcess.parts
        shared.keyring.attach(to: &settings, guardedBy: shared.aclModes)
        settings.requests = shared.requests
        settings.audit = shared.controls.audit
        settings.rates = shared.controls.rates
        settings.inquire = { [nodeStatus = shared.nodeStatus] in nodeStatus.respond($0) }
        settings.reload = { [reload = shared.reload] respond in
            Task {
                do {
                    try await reload.perform()?.awaitRegistration()
                    respond(AdminResponse(status: 200, body: []))
                } catch { respond(.failure(500, "\(error)")) }
            }
        }
        settings.verify = { [verifier = LoginVerifier()] verification, now, respond in
            Task { respond(await verifier.verify(verification, now: now)) }
        }
        addOperatorCalls(to: &settings, engine, shared)
        return settings
    }

    private static func addOperatorCalls(
        to settings: inout ConsulSettings,
        _ engine: Engine,
        _ shared: Services
    ) {
        settings.export = {
            [exporter = engine.exporter, modes = shared.aclModes] isStale, respond in
            Task { respond(await modes.snapshot(from: exporter, isStale: isStale)) }
        }
        settings.beginUpload = { [restorer = engine.restorer, modes = shared.aclModes] respond in
            Task { respond(await modes.beginUpload(to: restorer)) }
        }
        settings.operate = { [admin = engine.admin] request, respond in
            Task { respond(await admin.perform(request)) }
        }
    }
}

extension ClientLoops {
    /// Runs `body` on one loop after the other.
    fileprivate func onEach(
        _ body: @escaping @Sendable (ReplicaHandle, any EventLoop) -> Void
    ) async throws {
        for context in contexts {
            let loop = context.loop
            try await loop.submit { body(self.replica(on: loop), loop) }.get()
        }
    }
}

extension ZnodeSettings {
    fileprivate init(_ configuration: ServerConfiguration) {
        self.init()
        authentication = configuration.authentication
        writes = configuration.znodeWrites
        needsCertificate = configuration.needsZooKeeperCertificate
    }
}
