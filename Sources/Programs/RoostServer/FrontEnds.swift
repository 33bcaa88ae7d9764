import Bytes
import CatalogChecks
import ConsulProtocol
import ConsulServer
import DNSServer
import Dispatch
import Logging
import LoginProviders
import MembershipDriver
import MetricTypes
import NIOCore
import NodeRuntime
import NodeServices
import ProcessConfiguration
import ProcessOutputs
import Raft
import Replica
import ServerBackups
import ServerMetrics
import ServerPorts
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
    let consulLoops: ConsulLoops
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
        let exporter: Exporter
        let restorer: Restorer
        let checks: ServerChecks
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
        let ports = ClientPorts(configuration, security: security)
        let (zooKeeper, zooKeeperListener) = try await ports.bindZooKeeper(
            zooKeeperSettings(engine, configuration, shared),
            on: engine.loops,
            logger: logger
        )
        let consulLoops = ConsulLoops()
        let (consulListener, agents) =
            try await ports.bindConsul(consulLoops, of: engine, logger: logger)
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
        var own = try consulSettings(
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
        let settings = own
        await collector.publish(to: settings.process)
        try await engine.loops.onEach { replica, loop in
            zooKeeper.open(replica, on: loop)
            consulLoops.open(replica, on: loop, settings, logger)
            var names = configuration.dns
            names.access.secret = shared.tokens.dns
            (names.node, names.coordinates) = (ByteString(settings.nodeName), settings.coordinates)
            dnsLoops.open(replica, on: loop, settings: names, logger: logger)
        }
        try await consulLoops.announce(on: engine.loops.contexts[0].loop)
        shared.adminPorts?.attach(
            zooKeeper,
            configuration,
            exporter: shared.exporter,
            restore: ZnodeRestore(restorer: shared.restorer, status: engine.sharedStatus)
        )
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

    private static func zooKeeperSettings(
        _ engine: Engine,
        _ configuration: ServerConfiguration,
        _ shared: Services
    ) -> ZooKeeperSettings {
        var settings = configuration.zooKeeper
        settings.requests = shared.requests
        settings.audit = shared.controls.audit
        settings.serverID = UInt8(truncatingIfNeeded: engine.node.rawValue)
        settings.reconfig = configuration.reconfig(through: engine.admin)
        settings.authentication = configuration.authentication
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
    ) throws -> ConsulSettings {
        let own = HostPort(engine.sharedStatus.current.ownAddress)
        var settings = try ConsulSettings(
            configuration.settings,
            nodeName: engine.nodeName,
            nodeID: engine.nodeUUID,
            address: own?.host ?? configuration.advertise,
            peerPort: own?.port ?? configuration.peerPort,
            httpPort: listener.port("http") ?? -1
        )
        settings.httpsPort = listener.port("https") ?? -1
        let reset = BootstrapReset(in: configuration.dataDirectory, logger: logger)
        settings.tokens.bootstrapReset = reset.index
        settings.tokens.fallback = shared.tokens.fallback
        settings.tokens.set = { [tokens = shared.tokens] kind, secret, respond in
            Task { respond(await tokens.set(kind, to: secret)) }
        }
        settings.znodes.authentication = configuration.authentication
        settings.znodes.needsCertificate = configuration.needsZooKeeperCertificate
        settings.runChecks = { [checks = shared.checks] in checks.run() }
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
            [exporter = shared.exporter, modes = shared.aclModes] isStale, respond in
            Task { respond(await modes.snapshot(from: exporter, isStale: isStale)) }
        }
        settings.beginUpload = { [restorer = shared.restorer, modes = shared.aclModes] respond in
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
