import ConsulConfiguration
import DNSServer
import Daemon
import LMDB
package import Logging
import MembershipDriver
import Raft
import RequestTracing
package import ServerMetrics
package import Tracing
import WebConsole

/// Runs a node. This module builds the parts of all others: storage, threads, event loops, front
/// ends.
///
/// It must never hold state that another module owns, or respond to a client.
///
/// Map: `Configuration/` has the checked settings. `Storage/` opens the data directory. `Threads/`
/// are the threads and event loops, and `Engine/` joins them with the modules `MembershipDriver`,
/// `ServerMetrics` and `RequestTracing`. `Ports/` and `DNS/` listen for clients, under the limits of
/// `Access/` and the TLS of `Security/`. `Checks/` runs the health checks of this server's catalog
/// node, `Backups/` its snapshots for users. `Probes/` and `Logs/` report on the node. `Process/`
/// has signals, the PID file, clocks and memory.
package struct Server: Sendable {
    private let configuration: ServerConfiguration
    private let registry: MetricsRegistry
    private let logLevel: SharedLogLevel
    private let tracer: (any Tracer)?
    private let logger: Logger

    /// - Parameters:
    ///   - registry: has the libraries' metrics if it is swift-metrics' backend.
    ///   - logLevel: shared by all loggers.
    ///   - tracer: nil: requests are not traced.
    package init(
        configuration: ServerConfiguration,
        registry: MetricsRegistry = MetricsRegistry(),
        logLevel: SharedLogLevel,
        tracer: (any Tracer)? = nil,
        logger: Logger
    ) {
        self.configuration = configuration
        self.registry = registry
        self.logLevel = logLevel
        self.tracer = tracer
        self.logger = logger
    }

    /// Serves until SIGINT or SIGTERM, then stops in order.
    /// - Throws: `StartupError`.
    package func run() async throws {
        let signals = try StopSignals(logger: logger)
        let configuration = await resolvingRecursors()
        let security = try await Security.open(
            configuration,
            registry: registry,
            logger: logger
        )
        let definitions = AsyncStream<DefinitionsUpdate>
            .makeStream(bufferingPolicy: .bufferingNewest(1))
        definitions.continuation.yield(DefinitionsUpdate(configuration.consul?.definitions))
        let settings = configuration.settings
        let controls = try RequestControls(settings, registry: registry, logger: logger)
        let tokens = try ServerTokens(settings, directory: configuration.dataDirectory)
        let reload = Reload(
            credentialStore: security.credentialStore,
            source: configuration.consul,
            definitions: definitions.continuation,
            logger: logger,
            peerKeys: security.peerKeys,
            changes: SettingChanges(since: settings, logLevel: logLevel, logger: logger),
            authentication: configuration.authentication,
            dataDirectory: configuration.dataDirectory,
            controls: controls,
            tokens: tokens
        )
        // Starts before the engine: peers may refuse this node until its certificate is renewed.
        async let _: Void = reload.watch(signals.hangups)
        let adminPorts = try await AdminPorts(configuration, logger: logger)
        let engine = try await Engine.open(
            configuration,
            security,
            registry: registry,
            logger: logger
        )
        try await engine.start()
        let nodeStatus = NodeStatusService(engine, logLevel, logger)
        let requests = engine.requestReports(configuration, tracer)
        let aclModes = ACLModeWatch(configuration.access, engine, logger: logger)
        let shared = FrontEnds.Services(
            nodeStatus: nodeStatus,
            requests: requests.watch,
            reload: reload,
            controls: controls,
            tokens: tokens,
            aclModes: aclModes,
            keyring: KeyringService(engine, configuration, security.peerKeys.local, logger: logger),
            adminPorts: adminPorts
        )
        let frontEnds = try await FrontEnds.open(
            engine,
            configuration,
            security,
            shared,
            logger: logger
        )
        signals.begin()
        reportServing(as: engine.nodeName, on: frontEnds.addresses)
        let services = self.services(engine, frontEnds, shared, configuration, definitions.stream)
        try await ServiceGroup(services).run { await signals.wait() }
        // Connections have unowned references to their loops.
        withExtendedLifetime(frontEnds) {}
        logger.notice("stopped")
    }

    /// They stop in reverse order.
    private func services(
        _ engine: Engine,
        _ frontEnds: FrontEnds,
        _ shared: FrontEnds.Services,
        _ configuration: ServerConfiguration,
        _ definitions: AsyncStream<DefinitionsUpdate>
    ) -> [any Service] {
        var services: [any Service] = [
            EngineService(engine: engine), frontEnds.collector, frontEnds.consul,
            frontEnds.zooKeeper, shared.aclModes, frontEnds.coordinates, shared.keyring,
            frontEnds.configuredServices(definitions, engine, logger: logger),
        ]
        let port = frontEnds.zooKeeper.port("zookeeper")
        services.append(
            MembershipService(engine, configuration, zooKeeperPort: port, logger: logger)
        )
        if let dns = frontEnds.dns { services.append(dns) }
        if let adminPorts = shared.adminPorts { services.append(adminPorts) }
        services.append(TransferOnShutdown(admin: engine.admin, nodeStatus: shared.nodeStatus))
        if let plan = configuration.backup {
            services.append(BackupSchedule(plan, engine, logger: logger))
        }
        return services
    }


    private func resolvingRecursors() async -> ServerConfiguration {
        var configuration = configuration
        await configuration.dns.settings.recursors.resolveNames(logger: logger)
        return configuration
    }

    /// Also without a leader: the other servers may be started only after this one.
    private func reportServing(as node: String, on addresses: [String: String]) {
        var facts: Logger.Metadata = ["node": "\(node)", "data": "\(configuration.dataDirectory)"]
        for (name, address) in addresses { facts[name] = "\(address)" }
        facts["console"] = configuration.site.console?.address(among: addresses).map { "\($0)" }
        logger.notice("serving", metadata: facts)
        ServiceNotifier(logger: logger).ready(status: "serving")
    }
}
