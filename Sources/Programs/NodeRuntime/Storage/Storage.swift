import Backup
import Bytes
import Clocks
import Foundation
import HistoryStore
import LMDB
package import LogCommands
package import Logging
import MembershipDriver
import NodeStore
import Platform
import Raft
package import RaftStore
import Replica
import ReplicaMetrics
package import StateMachine

/// An open data directory: log, snapshots and state.
package struct Storage {
    package let directory: DataDirectory
    package let log: WriteAheadLog
    let snapshots: SnapshotStore
    let opened: OpenedStore
    let spare: SpareSpace?
    let repairs: RepairReports
    /// Whether this start has verified the log after a failure, and found it intact.
    private var isLogCleared = false
    private(set) var recovery = RecoveryFigures()

    var state: StateDirectory { opened.state }
    var tables: StateTables { opened.tables }
    var machine: Machine { opened.machine }

    /// Opens a directory that has a log.
    package static func open(_ directory: DataDirectory, logger: Logger) throws -> Storage {
        let began = HostClock.microseconds()
        try warn(of: directory, logger)
        // A start writes marker files, so it may need the spare space.
        try SpareSpace(directory)?.adjust(stateBytes: 0)
        CrashMarker.install(path: SuspectMarker(directory: directory.statePath).path)
        FatalExit.logOverflowFailures(to: logger)
        let repairs = try RepairReports(in: directory, logger: logger)
        try repairs.checkCount()
        while true {
            let storage = try attempt(directory, repairs: repairs, began: began, logger: logger)
            try repairs.checkCount()
            if let storage { return storage }
        }
    }

    /// - Returns: nil if the state has met damage in the log, which the next attempt verifies.
    private static func attempt(
        _ directory: DataDirectory,
        repairs: RepairReports,
        began: Int64,
        logger: Logger
    ) throws -> Storage? {
        let suspect = SuspectMarker(directory: directory.logPath)
        let wasSuspect = suspect.exists
        var applied = try AppliedPosition.read(dataDirectory: directory.path)
        let (log, isRepaired) = try openLog(in: directory, applied: &applied, repairs: repairs)
        logger.info("\(log.recovery)", metadata: ["log": "\(directory.logPath)"])
        try repairMembers(in: directory, log: log, repairs: repairs)
        do throws(BackupError) { try SnapshotRestore.removeLeftovers(directory) } catch {
            logger.warning("failed to delete leftovers of a restore: \(error)")
        }
        do throws(DiskError) { try UploadPlace(dataDirectory: directory.path).remove() } catch {
            logger.warning("failed to delete an uploaded snapshot: \(error)")
        }
        let stateBegan = HostClock.microseconds()
        var storage: Storage
        do throws(StoreError) {
            storage = try Storage(
                directory,
                log: log,
                lastApplied: applied,
                repairs: repairs,
                logger: logger
            )
        } catch {
            guard log.damage != nil, !wasSuspect else { throw error }
            try suspect.write()
            return nil
        }
        storage.isLogCleared = wasSuspect && !isRepaired
        try storage.measureRecovery(since: began, stateSince: stateBegan)
        return storage
    }

    /// The start writes a missing file `members` again. That is safe only among voters that could
    /// go on without this one: the file also keeps a lone server from serving beside its cluster.
    private static func repairMembers(
        in directory: DataDirectory,
        log: WriteAheadLog,
        repairs: RepairReports
    ) throws(StoreError) {
        guard let members = log.memberships.last?.membership, !members.isEmpty,
            members.isQuorum({ $0 != log.identity.node })
        else { return }
        try MembershipFile(in: directory).setAsideIfDamaged {
            repairs.add(.members, reason: "wrong checksum")
        }
    }

    private init(
        _ directory: DataDirectory,
        log: WriteAheadLog,
        lastApplied: AppliedPosition?,
        repairs: RepairReports,
        logger: Logger
    ) throws(StoreError) {
        (self.directory, self.log, self.repairs) = (directory, log, repairs)
        do { snapshots = try SnapshotStore(directory: directory.snapshotsPath) } catch {
            throw .database("\(directory.snapshotsPath): \(error)")
        }
        var settings = Self.stateSettings(for: log).reportingDamage(
            in: directory.statePath,
            to: logger
        )
        settings.reportRepair = { repairs.add($0, reason: $1) }
        var sources = OpenedStore.Sources(
            node: log.identity.node,
            log: log,
            snapshots: snapshots,
            statePath: directory.statePath,
            settings: settings
        )
        sources.lastApplied = lastApplied
        sources.reportLeftovers = {
            logger.warning("failed to delete an unfinished snapshot: \($0)")
        }
        opened = try OpenedStore.open(sources) { covering in
            logger.notice(
                "installing the snapshot that precedes the log",
                metadata: ["snapshot": "\(covering.name)"]
            )
        } found: {
            Self.logOrigin(of: $0, logger: logger)
        }
        spare = try SpareSpace(directory)
    }

    private static func logOrigin(of state: StateDirectory, logger: Logger) {
        if case .installed = state.origin { return }
        let level: Logger.Level =
            switch state.origin {
            case .awaitsLeader, .cleared: .warning
            default: .info
            }
        logger.log(level: level, "\(state.origin)", metadata: ["state": "\(state.path)"])
        let damaged = StateDirectory.damagedPath(of: state.path)
        guard FileSystem.exists(damaged) else { return }
        logger.warning(
            "a damaged state was put aside; check the disk, and delete it once the server is ready",
            metadata: ["path": "\(damaged)"]
        )
    }

    func fatalExit(logger: Logger) -> FatalExit {
        FatalExit(
            logger: logger,
            state: FatalExit.Suspect(directory: state.path, isCleared: state.origin == .cleared),
            log: FatalExit.Suspect(directory: directory.logPath, isCleared: isLogCleared)
        )
    }

    private mutating func measureRecovery(since began: Int64, stateSince: Int64) throws(StoreError)
    {
        let now = HostClock.microseconds()
        (recovery.microseconds, recovery.stateMicroseconds) = (now - began, now - stateSince)
        do { recovery.unappliedCount = try log.lastIndex().count(after: applied.index) } catch {
            throw .database("\(directory.logPath): \(error)")
        }
    }

    private static func warn(of directory: DataDirectory, _ logger: Logger) throws(StoreError) {
        do {
            guard case .network(let name) = try FileSystemKind(at: directory.path) else { return }
            logger.warning(
                """
                the data directory is on \(name): a lost connection stops this node, and locks and \
                flushes hold only as far as that server and its mount options keep them; use a \
                local disk
                """,
                metadata: ["directory": "\(directory.path)"]
            )
        } catch { throw .system("\(error)") }
    }

    private var applied: (index: LogIndex, term: Term) { opened.applied }

    /// - Parameter wake: wakes the thread that does the history's upkeep.
    func openHistory(
        _ retention: HistoryRetention,
        wake: @escaping @Sendable () -> Void
    ) throws -> History {
        try opened.openHistory(
            at: directory.historyPath,
            owner: log.identity.clusterID + log.bootstrapRecord.directoryID,
            retention: retention,
            now: .now,
            wake: wake
        )
    }

    static func stateSettings(for log: WriteAheadLog) -> StateSettings {
        var settings = StateSettings.ofStateMachine
        settings.owner = log.identity.clusterID
        // Under a limit of virtual memory, the heap gets as much room as one state.
        settings.memoryBytes = min(
            MemoryBudget.process.bytes,
            MapSize.limitedBytes.map { 2 * $0 } ?? .max
        )
        return settings
    }

    /// See `OpenedStore.confirmContinuity`.
    package func checkContinuity() throws { try opened.confirmContinuity() }

    /// The members recorded in the state.
    package func members() throws -> [MemberRecord] {
        try read { view throws(StateError) in try view.members }
    }

    /// Whether /zookeeper/config lists a server. A restore and an import leave it empty.
    package func listsServers() throws -> Bool {
        try read { view throws(StateError) in try view.ensemble?.entries.isEmpty == false }
    }

    private func read<Value>(
        _ body: (borrowing StateView) throws(StateError) -> Value
    ) throws -> Value {
        let reading: ReadTransaction
        do { reading = try ReadTransaction(state.environment) } catch {
            throw StateError.storage(error)
        }
        return try body(StateView(reading.reader, tables: tables))
    }

    /// The cluster's protection, as far as the state has applied the log.
    package var protection: Protection { machine.summary.protection }

    /// The revoked certificates, as far as the state has applied the log.
    package func revokedCertificates() throws -> [RevokedCertificate] {
        try read { view throws(StateError) in try view.revokedCertificates }
    }

    package func retirements() throws -> [StoredRetirement] {
        try read { view throws(StateError) in try view.retirements }
    }

    /// Whether the state knows this secret as that of a deleted token.
    package func isDeleted(secret: String) throws -> Bool {
        try read { view throws(StateError) in try view.isDeleted(secret: ByteString(secret)) }
    }

    /// The node's status until its threads run.
    /// - Parameter isListedAlone: whether /zookeeper/config lists the node even if it is alone.
    func status(
        _ members: MemberRegistry,
        hasJoined: Bool,
        isListedAlone: Bool
    ) throws -> ReplicaStatus {
        var status = ReplicaStatus(node: log.identity.node, name: log.identity.name)
        status.ownAddress = members.address(of: log.identity.node)
        status.servers = members.servers(log.memberships.last?.membership)
        status.applied = machine.summary.appliedIndex
        status.last = try log.lastIndex().rawValue
        status.level = machine.summary.level
        status.divergence = opened.divergence
        status.protectionKnowledge = .unknown
        let ensemble = try read { view throws(StateError) in try view.ensemble }
        status.start(
            with: ensemble,
            members: try read { view throws(StateError) in try view.members },
            hasJoined: hasJoined,
            isListedAlone: isListedAlone
        )
        // The state may be older than what this node has served before.
        if !status.isAlone, FileSystem.exists(ForgottenMarker(directory: directory.path).path) {
            status.standing.hasCaughtUp = false
        }
        return status
    }

    /// A UUID derived from cluster and node ID: Consul's node ID.
    var nodeUUID: String {
        var bytes = log.identity.clusterID
        let node = log.identity.node.rawValue
        for byte in 0..<8 { bytes[8 + byte] ^= UInt8(truncatingIfNeeded: node >> (8 * byte)) }
        bytes[6] = bytes[6] & 0x0f | 0x40
        bytes[8] = bytes[8] & 0x3f | 0x80
        return [0..<4, 4..<6, 6..<8, 8..<10, 10..<16]
            .map { Hexadecimal.text(Array(bytes[$0])) }
            .joined(separator: "-")
    }
}

extension DataDirectory {
    var historyPath: String { History.path(in: path) }
}
