import Disk
import LMDB
import Logging
import NIOCore
import PeerTransport
import Raft
import RaftStore
import Replica
import ServiceLifecycle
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
    let replicaClient: ReplicaClient
    /// Whether the node has joined, and is not known to have had its vote.
    let awaitsVote: Atomic<Bool>
    let upkeep: ClusterUpkeep
    let admin: ClusterAdmin
    private let admission: NodeAdmission
    let exporter: Exporter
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
        if let log = storage?.log, !log.standing.hasBegun {
            storage = nil
            do { try NewNode(in: directory, logger: logger).discardUnbegun(log) } catch {
                throw StartupError.storage(error)
            }
        }
        if storage == nil {
            try await ClusterBootstrap(in: directory, configuration, security, logger: logger)
                .complete()
        }
        let parts = try EngineParts(
            try storage ?? Storage.open(directory, logger: logger),
            isNew: storage == nil,
            configuration,
            security.peers,
            registry,
            logger
        )
        return try Engine(parts, configuration)
    }

    private init(_ parts: EngineParts, _ configuration: ServerConfiguration) throws(StartupError) {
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
        admission = parts.nodeAdmission()
        upkeep = ClusterUpkeep(cluster, MembershipFile(in: directory), admission)
        exporter = parts.exporter()
        checks = ServerChecks(
            parts.loops,
            nodeName: storage.log.identity.name,
            configuration,
            logger: parts.logger
        )
        memory = parts.memoryThread(configuration)
        maintenance = parts.maintenanceThread(configuration)
        applier = try parts.applyThread()
        replica = try parts.replicaThread(applier, maintenance, configuration)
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
            slow: SlowLog(logger) { [rare = counters.rare] in rare.slowOperation() }
        )
    }

    /// Sizes of the node's files; nil where one cannot be read.
    var storageMetrics: StorageMetrics {
        StorageMetrics(
            log: counters.slots.sizes,
            bytesSinceSnapshot: logMetadata.bytes,
            lastSnapshot: logMetadata.snapshots.last,
            stateBytes: try? currentState.environment.usedBytes(),
            space: try? FileSystem.space(at: directory.path)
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
        let address = try await cluster.open()
        try await loops.open(
            environment: currentState.environment,
            tables: tables,
            outbox: inbox,
            sharedStatus: sharedStatus,
            limits: ReplicaLimits()
        )
        try memory.start()
        try maintenance.start()
        try applier.start()
        try replica.start()
        cluster.connect(as: address, admin, admission)
        if sharedStatus.current.isAlone { try await waitUntilReady() }
    }

    /// Has a joined node promoted to voter; returns at once on others.
    func becomeVoter() async {
        guard awaitsVote.load(ordering: .relaxed) else { return }
        defer { awaitsVote.store(false, ordering: .relaxed) }
        let (replicaClient, admin, name) = (self.replicaClient, self.admin, nodeName)
        let promotion = VoterPromotion(
            in: directory.path,
            status: { try await replicaClient.statusIfAvailable() },
            promote: { await admin.perform(AdminRequest(.promote, member: name)) },
            logger: logger
        )
        do { try await promotion.pursue() } catch {
            logger.info("stopped asking to become a voter", metadata: ["reason": "\(error)"])
        }
    }

    /// Runs until cancelled.
    func reportMembersHealth() async {
        let reporter = SerfHealthReporter(
            replicaClient,
            sharedStatus,
            cluster.members,
            ServiceRescue(replicaClient, loops, sharedStatus, checks, logger: logger),
            logger: logger
        )
        do { try await reporter.call() } catch {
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
        memory.stop()
        try await loops.close()
    }
}
