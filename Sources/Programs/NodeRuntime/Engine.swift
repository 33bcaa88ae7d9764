import HistoryStore
import LMDB
import Logging
import Membership
import MembershipDriver
import NIOCore
import PeerTransport
import Platform
import Raft
import RaftStore
import Replica
import RequestTracing
import ServerMetrics
import StateMachine
import Synchronization
import Tracing
import Watches

/// Storage, the replica's threads, the links to peers and the event loops of one node.
final class Engine: Sendable {
    let loops: ClientLoops
    let node: NodeID
    let nodeName: String
    let nodeUUID: String
    let sharedStatus: SharedStatus
    let counters: NodeCounters
    private let logMetadata: RaftLogMetadata
    private let replica: ReplicaThread
    private let applier: ApplyThread
    private let maintenance: MaintenanceThread
    private let memory: MemoryThread
    private let history: History
    private let historyThread: HistoryThread
    let replicaClient: ReplicaClient
    /// Whether the node has joined, and is not known to have been a voter.
    let awaitsVote: Atomic<Bool>
    let upkeep: ClusterUpkeep
    let admin: ClusterAdmin
    private let admission: NodeAdmission
    private let ensemble: EnsembleSettings
    let exporter: Exporter
    let restorer: Restorer
    let checks: ServerChecks
    private let cluster: Cluster
    /// Holds the lock of the data directory.
    private let directory: DataDirectory
    private let tables: StateTables
    private let currentState: CurrentState
    private let inbox: Mailbox<ReplicaInput>
    private let logger: Logger

    /// Opens the data directory; a new one founds or joins a cluster first.
    static func open(
        _ configuration: ServerConfiguration,
        _ security: Security,
        registry: MetricsRegistry,
        logger: Logger
    ) async throws -> Engine {
        try configuration.checkZooKeeperData()
        let directory: DataDirectory
        do throws(StoreError) {
            directory = try DataDirectory(configuration.dataDirectory)
            try NewNode.checkIsNew(directory)
        } catch { throw StartupError.storage(error) }
        Security.checkPrivacy(of: directory.path, logger: logger)
        var storage: Storage?
        if WriteAheadLog.exists(directory.logPath) {
            storage = try Storage.open(directory, logger: logger)
        }
        if let log = storage?.log, !log.bootstrapRecord.hasBegun {
            storage = nil
            do { try NewNode(in: directory, logger: logger).discardUnbegun(log) } catch {
                throw StartupError.storage(error)
            }
        }
        if let storage, storage.awaitsVoters(of: configuration) {
            try await ClusterEntry.awaitVoters(storage, configuration, security, logger: logger)
        }
        if storage == nil {
            try await ClusterEntry.run(
                in: directory,
                configuration: configuration,
                security: security,
                logger: logger
            )
        }
        try configuration.recordZooKeeperZxid(isNew: storage == nil)
        let parts = try EngineParts(
            storage: try storage ?? Storage.open(directory, logger: logger),
            isNew: storage == nil,
            configuration: configuration,
            security: security.peers,
            registry: registry,
            logger: logger
        )
        return try Engine(parts: parts, configuration: configuration)
    }

    private init(parts: EngineParts, configuration: ServerConfiguration) throws(StartupError) {
        let storage = parts.storage
        node = storage.log.identity.node
        nodeName = storage.log.identity.name
        nodeUUID = storage.nodeUUID
        directory = storage.directory
        tables = storage.tables
        loops = parts.loops
        inbox = parts.replicaInbox
        currentState = parts.currentState
        logMetadata = parts.logMetadata
        counters = parts.counters
        cluster = parts.cluster
        sharedStatus = parts.sharedStatus
        replicaClient = parts.replicaClient
        logger = parts.logger
        awaitsVote = Atomic(parts.hasJoined)
        admin = parts.clusterAdmin()
        ensemble = configuration.ensemble
        admission = parts.nodeAdmission()
        upkeep = parts.clusterUpkeep(admission: admission)
        (exporter, restorer) = (parts.exporter(), parts.restorer())
        checks = ServerChecks(
            loops: parts.loops,
            nodeName: storage.log.identity.name,
            configuration: configuration,
            logger: parts.logger
        )
        history = parts.history
        historyThread = parts.historyThread()
        memory = parts.memoryThread(configuration)
        maintenance = parts.maintenanceThread(configuration)
        applier = try parts.applyThread()
        replica = try parts.replicaThread(
            applier: applier,
            maintenance: maintenance,
            configuration: configuration
        )
    }

    var members: MemberRegistry { cluster.members }

    /// Reports slow and traced requests.
    func requestReports(
        _ configuration: ServerConfiguration,
        _ tracer: (any Tracer)?
    ) -> RequestReports {
        RequestReports(
            stages: counters.stages,
            slowMilliseconds: configuration.slowOperationMilliseconds,
            tracer: tracer,
            traceOneIn: configuration.traceOneIn,
            logger: logger,
            onSlowRequest: { [rare = counters.rare] in rare.slowOperation() }
        )
    }

    /// Sizes of the node's files; nil where one cannot be read.
    var storageMetrics: StorageMetrics {
        StorageMetrics(
            log: counters.slots.sizes,
            bytesSinceSnapshot: logMetadata.bytes,
            lastSnapshot: logMetadata.snapshots.last,
            stateBytes: try? currentState.environment.usedBytes(),
            space: try? FileSystem.space(at: directory.path),
            history: history.status
        )
    }

    /// Starts the threads and connects to the peers. A single node is ready when this returns; in a
    /// cluster, clients may still have to wait for a leader.
    func start() async throws {
        if let divergence = sharedStatus.current.divergence {
            logger.error(
                "\(divergence.text)",
                metadata: ["refill": "roost raft refill \(nodeName)"]
            )
        }
        let address: String
        do { address = try await cluster.open() } catch { throw StartupError(error) }
        try await loops.open(
            environment: currentState.environment,
            tables: tables,
            outbox: inbox,
            sharedStatus: sharedStatus,
            history: history,
            limits: ReplicaLimits()
        )
        try historyThread.start()
        try memory.start()
        try maintenance.start()
        try applier.start()
        try replica.start()
        cluster.connect(as: address, admin: admin, admission: admission)
        if sharedStatus.current.isAlone { try await waitUntilReady() }
    }

    /// Asks the leader to make this node a voter; returns at once unless the node has joined.
    func becomeVoter() async {
        guard awaitsVote.load(ordering: .relaxed) else { return }
        defer { awaitsVote.store(false, ordering: .relaxed) }
        let promotion = VoterPromotion(
            in: directory.path,
            settings: ensemble,
            replica: replicaClient,
            admin: admin,
            logger: logger
        )
        do { try await promotion.run() } catch {
            logger.info("stopped asking to become a voter", metadata: ["reason": "\(error)"])
        }
    }

    /// Runs until cancelled.
    func reportMembersHealth() async {
        let rescue = ServiceRescue(
            replica: replicaClient,
            loops: loops,
            sharedStatus: sharedStatus,
            checks: checks,
            logger: logger
        )
        let reporter = SerfHealthReporter(
            replica: replicaClient,
            cluster: cluster,
            sharedStatus: sharedStatus,
            logger: logger,
            beforeCritical: { await rescue.moveServices(from: $0) }
        )
        do { try await reporter.run() } catch {
            logger.debug("stopped updating members' health", metadata: ["reason": "\(error)"])
        }
    }

    private func waitUntilReady() async throws {
        let deadline = HostClock.monotonic() + ServerLimits.startSeconds * 1_000
        while true {
            do { return try await replicaClient.barrier() } catch is AdminError {}
            guard HostClock.monotonic() < deadline else {
                throw StartupError.notReady(seconds: ServerLimits.startSeconds)
            }
            try await Task.sleep(for: .milliseconds(2))
        }
    }

    /// Stops in the order in which requests flow. Acknowledged writes are on the disk already.
    func stop() async throws {
        try await checks.stop()
        try await loops.refuse()
        replica.stop()
        // Before the state is synced, which may be slow: the peers should notice at once.
        try await cluster.stop()
        try applier.stop()
        maintenance.stop()
        historyThread.stop()
        memory.stop()
        try await loops.close()
    }
}
