import AdminProtocol
import Backup
import Daemon
import LMDB
import Logging
import NodeRuntime
import NodeStore
import Platform
import Raft
import RaftStore
import Replica
import ReplicaMetrics
import Settings
import Synchronization

/// The settings of a server's backups, and the progress that the backup threads share.
final class SharedBackup: Sendable {
    /// The parts of the work, the most important first. Each counts as failing until it succeeds
    /// again.
    enum Duty: CaseIterable {
        case log, snapshot, survey, pruning, merge
    }

    struct Progress {
        /// The series that is being written. It is nil until the log's thread has tried to open the
        /// directory.
        var series: BackupSeries?
        /// Counts how often the log's thread has opened the directory, which may be on another
        /// volume each time.
        var opening = 0
        /// See `LogAppender.snapshotIndexMin`. Nil while the log cannot be written.
        var snapshotIndexMin: LogIndex?
        /// The newest snapshot in the directory, as of an `opening`.
        var snapshot: (index: LogIndex, opening: Int)?
        /// When the backup last covered every entry of the cluster, in monotonic milliseconds. It
        /// is nil if that has not happened since the start.
        var wholeAt: Int64?
        /// When the log's files last had all entries, with or without a snapshot before them.
        var writtenAt: Int64?
        var coverage = BackupCoverage()
        var failures: [Duty: String] = [:]
        /// The state's copy that is being written.
        var copy: Archive?
        /// The last entry of a file that was found damaged.
        var damagedThrough = LogIndex.zero
        /// The series in which files were found that disagree with each other.
        var spoiledSeries: BackupSeries?
        /// Whether the log has filled the volume, and a newer snapshot is needed before any of it
        /// can be deleted.
        var needsRoom = false
        /// The size of the log's files when they were last counted.
        var logBytes = 0
        /// The result of `BackupDirectory.leftoverBytes`, and the volume's free space, at the last
        /// survey.
        var leftoverBytes = 0
        var freeBytes: Int?

        /// Whether the newest snapshot and the log after it can restore the log's last entry.
        var isWhole: Bool {
            guard let snapshot, let snapshotIndexMin else { return false }
            return snapshot.opening == opening
                && snapshot.index >= max(snapshotIndexMin, damagedThrough)
        }
    }

    let backups: BackupDirectory
    let intervalMilliseconds: Int64
    let keptMax: Int
    let writesLog: Bool
    let engine: Engine
    let logger: Logger
    let progress: Mutex<Progress>
    let logWakeup = AutoResetEvent()
    private let displacements = LogRateLimiter()
    private let hasStopped = Atomic(false)

    init(_ settings: ResolvedSettings, _ engine: Engine, logger: Logger) {
        let series = BackupSeries(clusterID: engine.identity.clusterID)
        let directory = settings.text(.backupDirectory)
        backups = BackupDirectory(directory: directory, node: engine.nodeName, series: series)
        intervalMilliseconds = Int64(settings.number(.backupIntervalSeconds)) * 1_000
        (keptMax, writesLog) = (settings.number(.backupKeep), settings.bool(.backupLog))
        (self.engine, self.logger) = (engine, logger)
        progress = Mutex(Progress(series: writesLog ? nil : series))
    }

    var metrics: EventMetrics { engine.counters.rare }
    var status: ReplicaStatus { engine.sharedStatus.current }
    var isStopped: Bool { hasStopped.load(ordering: .acquiring) }

    /// What the backups can restore. This touches no file, so it also answers while the volume
    /// hangs.
    var reach: BackupReach {
        let (progress, wall) = (progress.withLock { $0 }, HostClock.wall())
        func age(_ time: Int64?) -> UInt64? {
            time.map { UInt64(clamping: wall - max($0, 0)) / 1_000 }
        }
        let coverage = progress.coverage
        var reach = BackupReach()
        (reach.intervalSeconds, reach.hasLog) = (UInt64(intervalMilliseconds / 1_000), writesLog)
        reach.oldestSeconds = age(coverage.oldestTime)
        // A snapshot that is dated in the future is at least as old as the log after it.
        if let time = coverage.oldestTime, time > wall, let logTime = coverage.earliestLogTime {
            reach.oldestSeconds = age(logTime)
        }
        reach.snapshotSeconds = age(coverage.newestSnapshot?.time)
        reach.unbrokenSeconds = age(coverage.unbrokenSince)
        if coverage.newestSnapshot != nil {
            // A snapshot behind a gap is newer than the last time at which the log was whole.
            let limit = reach.unbrokenSeconds ?? .max
            reach.newestSeconds = lagMilliseconds.map { min(UInt64(clamping: $0) / 1_000, limit) }
        }
        reach.leftoverBytes = UInt64(clamping: progress.leftoverBytes)
        reach.freeBytes = progress.freeBytes.map { UInt64(clamping: $0) }
        reach.failure = Duty.allCases.compactMap { progress.failures[$0] }.first ?? ""
        return reach
    }

    /// The age of the newest restorable state. It comes from the files until `wholeAt` is set, and
    /// while they end at a gap, which may lie before that time.
    var lagMilliseconds: Int64? {
        let (wholeAt, coverage) = progress.withLock { ($0.wholeAt, $0.coverage) }
        if let wholeAt, !coverage.endsAtGap { return HostClock.monotonic() - wholeAt }
        return coverage.newestTime.map { max(0, HostClock.wall() - max($0, 0)) }
    }

    /// Counts a failure, and shows it in the overview until `succeed`.
    /// - Returns: whether the duty has worked until now.
    @discardableResult
    func fail(_ duty: Duty, reason: String) -> Bool {
        metrics.backupFailed()
        return progress.withLock { $0.failures.updateValue(reason, forKey: duty) == nil }
    }

    func succeed(_ duty: Duty) { progress.withLock { $0.failures[duty] = nil } }

    func isFailing(_ duty: Duty) -> Bool { progress.withLock { $0.failures[duty] != nil } }

    func stop() {
        hasStopped.store(true, ordering: .releasing)
        logWakeup.signal()
    }

    /// Makes room for a further file by deleting the log's oldest files, since the newest writes
    /// matter more than the oldest.
    /// - Throws: if the file would take space that the server or the next snapshot needs.
    func makeRoom(in log: LogFolder, forLog isLog: Bool) throws {
        if !isLog { try giveUpConveniences(forLog: false) }
        guard let (needed, free, isShared) = try shortage(forLog: isLog) else { return }
        let newest = progress.withLock {
            $0.snapshot?.opening == $0.opening ? $0.snapshot?.index : nil
        }
        let freed = try log.free(byteCount: needed - free, newestSnapshot: newest ?? .zero)
        try count(log)
        if let through = freed.through {
            guard displacements.isDue() else { return }
            return logger.warning(
                "the backups' volume is full; deleted the oldest files of the log",
                metadata: ["directory": "\(log.path)", "through": "\(through.rawValue)"]
            )
        }
        // A gap in the log costs more than the history does.
        if isLog, try giveUpConveniences(forLog: true) { return }
        if isLog, newest != nil { progress.withLock { $0.needsRoom = freed.needsSnapshot } }
        // Try a snapshot on a separate volume anyway: it is often smaller than the state's file.
        guard isLog || isShared else { return }
        throw ExportError.volumeFull(needed: needed, free: free, isShared: isShared)
    }

    private var isOnDataDisk: Bool {
        get throws {
            try FileSystem.status(backups.directory).device
                == FileSystem.status(engine.snapshots.directory).device
        }
    }

    /// On the data's own volume, the server makes room for a file as far as it can.
    /// - Returns: whether there is room now.
    @discardableResult
    private func giveUpConveniences(forLog isLog: Bool) throws -> Bool {
        guard let (needed, _, _) = try shortage(forLog: isLog) else { return true }
        guard try isOnDataDisk else { return false }
        let wanted = max(needed, isLog ? progress.withLock { $0.logBytes } : 0)
        // After a refusal the shortage remains, and is reported.
        try? engine.borrowRoom().require(max(0, wanted - StorageLimits.snapshotFreeBytesMin))
        return try shortage(forLog: isLog) == nil
    }

    /// The room for a snapshot's file, which must be held while that is written.
    /// - Returns: nil if the backups have a volume of their own.
    func borrowRoom(forSnapshotAt path: String) throws -> BorrowedRoom? {
        guard try isOnDataDisk else { return nil }
        let stateBytes = try engine.currentState.environment.usedBytes()
        let room = engine.borrowRoom()
        do { try room.require(stateBytes, at: path) } catch { throw ExportError.noRoom(error) }
        return room
    }

    func count(_ log: LogFolder) throws {
        let byteCount = try log.byteCount()
        progress.withLock { $0.logBytes = byteCount }
    }

    /// Returns the needed and the free bytes, or nil if the volume has room for a further file.
    func shortage(forLog isLog: Bool) throws -> (needed: Int, free: Int, isShared: Bool)? {
        guard let space = try BackupVolume.space(at: backups.directory) else { return nil }
        let device = try FileSystem.status(backups.directory).device
        let isShared = try [engine.directory.path, engine.directory.logPath].contains { path in
            // Subvolumes of btrfs have different device numbers, so compare the sizes too.
            try FileSystem.status(path).device == device
                || FileSystem.space(at: path).totalBytes == space.totalBytes
                    && !FileSystemKind(at: path).keepsAllocatedBlocks
        }
        var needed = Retention.freeBytesMin(
            forLog: isLog,
            stateBytes: try engine.currentState.environment.usedBytes(),
            volumeBytes: space.totalBytes,
            isShared: isShared
        )
        // On the data's own volume, the backup's log must leave as much space free as it takes.
        if isLog, isShared {
            needed = max(needed, (progress.withLock { $0.logBytes } + space.freeBytes) / 2)
        }
        if isLog, try isOnDataDisk {
            let leftFree = engine.grantedRoom.leftFreeBytes(by: .extra)
            needed = max(needed, min(leftFree, space.totalBytes))
        }
        return space.freeBytes < needed ? (needed, space.freeBytes, isShared) : nil
    }
}
