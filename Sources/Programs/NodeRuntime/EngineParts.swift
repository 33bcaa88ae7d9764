import Clocks
import Fairness
import HistoryStore
import Listeners
package import Logging
package import Membership
package import MembershipDriver
import NodeStore
package import PeerTransport
import Platform
import Raft
import RaftStore
import Replica
package import ReplicaMetrics
import StateMachine

/// Holds what the threads and services of an `Engine` share, and creates each of them.
package struct EngineParts {
    package let storage: Storage
    let history: History
    let loops: ClientLoops
    let replicaInbox: Mailbox<ReplicaInput>
    let store: RunningStore
    let counters: NodeCounters
    package let cluster: Cluster
    let sharedStatus: SharedStatus
    let replicaClient: ReplicaClient
    package let logger: Logger
    let revocations = RevocationRelay()
    private let applyTasks: Mailbox<ApplyTask>
    private let replicaWakeup = AutoResetEvent()
    private let storageWakeups = StorageWakeups()
    private let historyWakeup = AutoResetEvent()
    private let lull = WriteLull()
    private let historyInbox: Mailbox<(message: HistoryMessage, peer: NodeID)>
    private let fatalExit: FatalExit
    private let settings: RuntimeSettings

    /// - Parameter isNew: whether this process created the log.
    package init(
        storage: Storage,
        isNew: Bool,
        isToldToJoin: Bool,
        ensemble: EnsembleSettings,
        settings: RuntimeSettings,
        clusterSettings: ClusterSettings,
        security: PeerSecurity,
        registry: MetricsRegistry,
        logger: Logger
    ) throws {
        let node = NewNode(in: storage.directory, logger: logger)
        let stored = try node.complete(storage.log, isToldToJoin: isToldToJoin)
        self.settings = settings
        self.storage = storage
        self.logger = logger
        let fatalExit = storage.fatalExit(logger: logger)
        self.fatalExit = fatalExit
        loops = ClientLoops(count: settings.eventLoopCount) { fatalExit.end($0) }
        replicaInbox = Mailbox { [replicaWakeup] in replicaWakeup.signal() }
        applyTasks = Mailbox { [wakeup = storageWakeups.applier] in wakeup.signal() }
        counters = NodeCounters(log: storage.log, recovery: storage.recovery, registry: registry)
        let retention = settings.history
        if retention.isOn { DescriptorReserve.enlarge(by: retention.segmentsMax) }
        history = try storage.openHistory(retention) { [historyWakeup] in historyWakeup.signal() }
        historyInbox = Mailbox { [historyWakeup] in historyWakeup.signal() }
        let room = try storage.state.measureRoom()
        let reports = storage.reports(counters: counters, logger: logger, failure: fatalExit)
        store = RunningStore(
            storage.opened,
            room: room,
            snapshotLogBytesMin: settings.snapshotLogBytesMin,
            history: history,
            replica: replicaInbox,
            surroundings: storageWakeups.surroundings(reports)
        )
        cluster = Cluster(
            settings: clusterSettings,
            log: storage.log,
            snapshots: storage.snapshots,
            level: storage.machine.summary.level,
            stored: stored,
            isFounder: isNew,
            inbox: replicaInbox,
            security: security,
            logger: logger,
            claimRoom: { [store] manifest, term, respond in
                store.claimRoom(forOffered: manifest.index, in: term, byteCount: manifest.byteCount)
                {
                    respond($0.attainableBytes)
                }
            },
            withdrawOffer: { [store] in store.withdrawOffer() },
            onHistory: { [historyInbox] message, peer in historyInbox.post((message, peer)) }
        )
        cluster.update(try storage.members())
        var status = try storage.status(
            cluster.members,
            hasJoined: stored.hasJoined,
            isListedAlone: ensemble.listsSingleNode
        )
        status.awaitedVoterCount = clusterSettings.voterCount(awaitedWith: stored)
        sharedStatus = SharedStatus(status)
        let loop = loops.contexts[0].loop
        replicaClient = ReplicaClient(loop: loop, inbox: replicaInbox) { [loops] in
            loops.replica(on: loop)
        }
    }

    private var loopInboxes: [LoopInbox] { loops.contexts.map(\.inbox) }

    func clusterAdmin() -> ClusterAdmin {
        ClusterAdmin(
            replica: replicaClient,
            cluster: cluster,
            sharedStatus: sharedStatus,
            logger: logger
        )
    }

    func clusterUpkeep(admin: ClusterAdmin) -> ClusterUpkeep {
        let file = MembershipFile(in: storage.directory)
        return ClusterUpkeep(admin: admin) { stored in
            try await onOwnThread(named: "roost-members") { try file.update(to: stored) }
        }
    }

    func memoryThread() -> MemoryThread {
        MemoryThread(
            currentState: store.currentState,
            residentBytesMax: settings.residentBytesMax,
            logger: logger
        )
    }

    func storageThreads() throws -> StorageThreads {
        let (history, maintenance) = (historyThread(), maintenanceThread())
        let checkpoints = checkpointThread()
        return StorageThreads(
            store: store,
            applier: try applyThread(checkpoints: checkpoints),
            maintenance: maintenance,
            history: history,
            checkpoints: checkpoints
        )
    }

    private func historyThread() -> HistoryThread {
        HistoryThread(
            HistoryThread.Dependencies(
                history: history,
                directory: storage.directory,
                wakeup: historyWakeup,
                lull: lull,
                inbox: historyInbox,
                links: cluster.links,
                sharedStatus: sharedStatus,
                logger: logger
            )
        )
    }

    private func maintenanceThread() -> MaintenanceThread {
        let volume = MountedVolume(
            of: store,
            logPath: storage.directory.logPath,
            historyPath: storage.directory.historyPath
        )
        return MaintenanceThread(
            snapshots: SnapshotWorker(store: store, volume: volume, sharedStatus: sharedStatus),
            dependencies: MaintenanceThread.Dependencies(
                slots: storage.log.slots,
                spare: storage.spare,
                currentState: store.currentState,
                publishRepairs: { [repairs = storage.repairs, metrics = counters.rare] in
                    repairs.publish(to: metrics)
                },
                wakeup: storageWakeups.snapshots,
                lull: lull,
                logger: logger,
                failure: fatalExit
            )
        )
    }

    private func checkpointThread() -> CheckpointThread {
        CheckpointThread(
            storage.opened,
            store: store,
            wakeup: storageWakeups.file,
            lull: lull,
            failure: fatalExit
        )
    }

    private func applyThread(checkpoints: CheckpointThread) throws -> ApplyThread {
        let applied = try AppliedState(storage.opened, file: checkpoints.worker)
        return ApplyThread(
            driver: ApplyDriver(try applier(), replica: replicaInbox),
            state: StateFiles(applied, counters: counters, logger: logger),
            dependencies: ApplyThread.Dependencies(
                tasks: applyTasks,
                wakeup: storageWakeups.applier,
                counters: counters,
                failure: fatalExit
            )
        )
    }

    private func applier() throws -> Applier {
        try Applier(
            machine: storage.machine,
            tables: storage.tables,
            environment: storage.state.environment,
            loops: loopInboxes,
            limits: settings.replica,
            history: history,
            timer: EntryTimer(
                clock: { .now },
                processorClock: { Milliseconds(threadMicroseconds() / 1_000) },
                report: { [loops] in loops.longWork.post($0) }
            ),
            onRevocations: { [revocations] in revocations.report($0, $1) },
            recordBytesMax: { IdleMemory.process.burstBytes(for: .changeRecords) },
            processorClock: { Microseconds(threadMicroseconds()) }
        )
    }

    func replicaThread(_ storageThreads: StorageThreads) throws -> ReplicaThread {
        ReplicaThread(
            driver: ReplicaDriver(
                try consensus(),
                inbox: replicaInbox,
                loops: loopInboxes,
                sharedStatus: sharedStatus,
                tickMilliseconds: Milliseconds(RuntimeLimits.tickMilliseconds)
            ),
            surroundings: surroundings(applier: storageThreads.applier),
            storageThreads: storageThreads,
            isLogTruncated: { [log = storage.log] in log.isTruncated },
            inbox: replicaInbox,
            wakeup: replicaWakeup,
            polling: PollingPolicy(microsecondsMax: settings.pollMicroseconds),
            lull: lull,
            failure: fatalExit
        )
    }

    private func surroundings(applier: ApplyThread) -> ServerSurroundings {
        ServerSurroundings(
            ServerSurroundings.Dependencies(
                applier: applier,
                store: store,
                cluster: cluster,
                loops: loops,
                sharedStatus: sharedStatus,
                log: storage.log,
                counters: counters,
                forgottenMarker: forgottenMarker,
                nodeName: storage.log.identity.name,
                logger: logger
            )
        )
    }

    private var forgottenMarker: ForgottenMarker {
        ForgottenMarker(directory: storage.directory.path)
    }

    private func forgotten() throws(ReplicaError) -> LogPosition? {
        let contents: ForgottenMarker.Contents
        do { contents = try forgottenMarker.read() } catch { throw .log(error) }
        if case .position(let position) = contents { return position }
        guard contents == .unreadable else { return nil }
        let log = storage.log
        let hasPeers = log.memberships.last?.membership.isQuorum { $0 != log.identity.node } == true
        logger.warning(
            hasPeers
                ? "a file is unreadable, so this node waits until the others have elected a leader"
                : "ignored an unreadable file; delete it when this node has caught up",
            metadata: ["path": "\(forgottenMarker.path)"]
        )
        return hasPeers ? LogPosition(term: log.hardState.term.next, index: .zero) : nil
    }

    private func consensus() throws -> Consensus {
        var restored = storage.opened.restoredState
        restored.forgotten = try forgotten()
        return try Consensus(
            id: storage.log.identity.node,
            restored: restored,
            log: storage.log,
            limits: settings.replica,
            raftLimits: settings.raft,
            random: SystemRandomNumberGenerator(),
            divergence: sharedStatus.current.divergence
        )
    }
}

/// Wakes the threads that wait for the storage driver.
private struct StorageWakeups {
    let file = AutoResetEvent()
    let snapshots = AutoResetEvent()
    let applier = AutoResetEvent()

    func surroundings(_ reports: StorageReports) -> RunningStore.Surroundings {
        RunningStore.Surroundings(
            now: { .now },
            wake: wake,
            notice: reports.report
        )
    }

    private func wake(_ party: StorageParty) {
        switch party {
        case .fileWorker: file.signal()
        case .snapshotWorker: snapshots.signal()
        case .applier: applier.signal()
        }
    }
}
