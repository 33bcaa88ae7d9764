import Backup
import Bytes
import Foundation
import Logging
import NodeRuntime
import Platform
import Raft
import Replica
import ReplicaMetrics
import Synchronization

/// Writes snapshots of this node's state into the directory of backups: at an interval, and when
/// the log there has a gap. Also deletes old files and merges small ones. The newest scheduled
/// snapshot says when the next one is due, also after a restart.
///
/// Errors are counted, logged once, shown in the overview, and retried.
struct BackupSchedule {
    private let shared: SharedBackup
    private let exporter: Exporter
    private var backups: BackupDirectory
    private var timing: SnapshotTiming
    /// The value of `Progress.opening` when the directory was last read.
    private var opening: Int?
    private var hasCaughtUp = false
    /// The last snapshot that this process has written.
    private var writtenPath: String?
    private var survey = BackupSurvey()
    /// When the next survey is due, in monotonic milliseconds.
    private var surveyAt: Int64 = 0
    /// The value of `Progress.snapshotIndexMin` that last caused a survey.
    private var surveyedIndexMin: LogIndex?
    /// Whether the newest snapshot was deleted or cut off.
    private var hasLostSnapshot = false
    /// The damaged snapshots that were logged.
    private var damagedSnapshots: [String] = []
    /// The wall clock when the newest snapshot was completed.
    private var snapshotWallTime: Int64?

    /// A step of the wall clock must exceed this to make a snapshot overdue.
    private static let clockStepMilliseconds: Int64 = 60_000

    init(_ shared: SharedBackup, exporter: Exporter) {
        (self.shared, self.exporter, backups) = (shared, exporter, shared.backups)
        timing = SnapshotTiming(interval: shared.intervalMilliseconds, now: HostClock.monotonic())
    }

    private var isStopping: Bool { shared.isStopped || shared.status.isStopping }

    /// Whether the newest snapshot is too old by the wall clock. After the clock has stepped
    /// forward, that happens before the schedule says so.
    private var isOverdue: Bool {
        guard let time = snapshotWallTime else { return false }
        let age: Int64 = HostClock.wall() - time
        return age - Self.clockStepMilliseconds > shared.intervalMilliseconds
    }

    mutating func run() {
        while !isStopping {
            do { try step(at: HostClock.monotonic()) } catch {
                timing.fail(at: HostClock.monotonic())
                fail(.snapshot, error)
            }
            let pause = UInt64(SnapshotTransferLimits.backupPollMilliseconds)
            sleepThread(nanoseconds: pause * 1_000_000)
        }
    }

    private mutating func step(at now: Int64) throws {
        // Wait until caught up, so as not to back up the empty state after a lost disk.
        hasCaughtUp = hasCaughtUp || shared.status.isReady
        let progress = shared.progress.withLock { $0 }
        guard hasCaughtUp, let series = progress.series, !timing.isPaused(at: now) else { return }
        // The survey runs even if nothing can be written, so that the overview shows the backups'
        // age.
        defer { if now >= surveyAt { attempt(.survey) { try $0.surveyFiles() } } }
        guard opening == progress.opening else {
            if backups.series != series { shared.progress.withLock { $0.damagedThrough = .zero } }
            backups.series = series
            return try open(progress.opening, at: now)
        }
        // A gap must show before the next snapshot extends the reported times across it.
        if progress.snapshotIndexMin != surveyedIndexMin {
            surveyedIndexMin = progress.snapshotIndexMin
            attempt(.survey) { try $0.surveyFiles() }
        }
        let applied = LogIndex(shared.status.applied)
        let hasGap = !progress.isWhole && progress.snapshotIndexMin.map { $0 <= applied } == true
        let needsExtra = hasGap || progress.needsRoom || hasLostSnapshot || isOverdue
        switch timing.due(at: now, hasGap: needsExtra) {
        case nil: shared.succeed(.snapshot)
        case .merge:
            timing.complete(.merge, at: now)
            attempt(.merge) { try $0.merge() }
            if shared.isFailing(.pruning) { attempt(.pruning) { try $0.prune() } }
        case let work?:
            writtenPath = try writeSnapshot(isExtra: work == .extra)
            timing.complete(work, at: HostClock.monotonic())
            snapshotWallTime = HostClock.wall()
            shared.succeed(.snapshot)
            attempt(.pruning) { try $0.prune() }
            (surveyAt, hasLostSnapshot) = (now, false)
        }
    }

    /// Does work whose failure must not hold up the next snapshot.
    private mutating func attempt(_ duty: SharedBackup.Duty, _ work: (inout Self) throws -> Void) {
        do {
            try work(&self)
            shared.succeed(duty)
        } catch { fail(duty, error) }
    }

    private mutating func surveyFiles() throws {
        surveyAt = HostClock.monotonic() + SnapshotTransferLimits.surveyMilliseconds
        // As after a start, a directory that is gone is created and filled again.
        try FileSystem.makeDirectory(backups.directory)
        let isLogWritten = !shared.isFailing(.log)
        let coverage = try survey.run(&backups, isLogWritten: isLogWritten)
        let expected = shared.progress.withLock {
            $0.coverage = coverage
            return $0.snapshot?.index
        }
        // A listing may be stale, so a lost snapshot is replaced only at the pace of extra
        // snapshots.
        if let expected { hasLostSnapshot = coverage.newestSnapshot?.index ?? .zero < expected }
        note(damagedSnapshots: coverage.damagedSnapshots)
        if let damage = coverage.damage { note(damage.flaw, through: damage.through) }
        if let conflict = coverage.conflict {
            shared.progress.withLock { [series = backups.series] in $0.spoiledSeries = series }
            throw conflict
        }
        let leftover = try backups.leftoverBytes(members: shared.status.servers.map(\.name))
        let free = try BackupVolume.space(at: backups.directory)?.freeBytes
        shared.progress.withLock { ($0.leftoverBytes, $0.freeBytes) = (leftover, free) }
    }

    private mutating func note(damagedSnapshots paths: [String]) {
        for path in paths where !damagedSnapshots.contains(path) {
            shared.logger.error(
                "a snapshot of the backups is cut off or damaged, and cannot be restored",
                metadata: ["file": "\(path)"]
            )
        }
        damagedSnapshots = paths
    }

    /// Reports a damaged file once. A snapshot follows if the newest state depends on the damaged
    /// file.
    private func note(_ flaw: FileFlaw, through: LogIndex) {
        guard shared.progress.withLock({ $0.damagedThrough }) < through else { return }
        shared.progress.withLock { $0.damagedThrough = through }
        shared.metrics.backupFailed()
        shared.logger.error(
            "a file of the backup's log is damaged; the backup goes on from a snapshot",
            metadata: ["file": "\(flaw.path)", "reason": "\(flaw.reason)"]
        )
    }

    private mutating func open(_ number: Int, at now: Int64) throws {
        try backups.prepare()
        // With a log, its thread chooses the branch. A newer one may be that of a copy.
        if !shared.writesLog { try backups.adoptNewestBranch() }
        let (own, foreignCount) = try backups.snapshots()
        if opening == nil, foreignCount > 0 {
            shared.logger.notice(
                "found backups of another cluster, or unreadable ones; they are never deleted",
                metadata: ["directory": "\(backups.directory)", "snapshots": "\(foreignCount)"]
            )
        }
        let wall = HostClock.wall()
        // Only the first opening takes the schedule from the files. After that it runs on the
        // monotonic clock, which a step of the wall clock does not disturb.
        if opening == nil, let time = own.last(where: \.isScheduled)?.time, time >= 0, time <= wall
        {
            shared.metrics.backupFound(at: Double(time / 1_000))
            timing.complete(.scheduled, at: now - (wall - time))
            snapshotWallTime = time
        }
        (opening, surveyAt) = (number, now)
        publish(snapshotAt: own.compactMap(\.index).max())
    }

    private mutating func merge() throws {
        let (log, snapshots) = (backups.log, try backups.snapshots().own.compactMap(\.index))
        try shared.count(log)
        let damage = try log.merge(snapshots: snapshots) {
            try shared.makeRoom(in: log, forLog: true)
        }
        if let damage { note(damage.flaw, through: damage.through) }
    }

    /// Frees space for a snapshot. Extra snapshots are deleted first, since the volume was sized
    /// for the scheduled ones.
    private mutating func makeRoom() throws {
        // If pruning is failing and space is short, it must succeed before more is written.
        if shared.isFailing(.pruning), try shared.shortage(forLog: true) != nil { try prune() }
        let all = try backups.snapshots().own
        for extra in all.dropLast() where try extra.isExtra && shared.shortage(forLog: false) != nil
        {
            try delete(extra)
        }
        try shared.makeRoom(in: backups.log, forLog: false)
    }

    private func delete(_ snapshot: KeptSnapshot) throws {
        try FileSystem.remove(snapshot.path)
        shared.logger.info("deleted old backup", metadata: ["file": "\(snapshot.path)"])
    }

    private func publish(snapshotAt index: LogIndex?) {
        shared.progress.withLock {
            $0.snapshot = index.map { ($0, opening ?? 0) }
            $0.needsRoom = false
            if $0.isWhole { $0.wholeAt = $0.writtenAt ?? $0.wholeAt }
        }
    }

    private mutating func writeSnapshot(isExtra: Bool) throws -> String {
        let began = HostClock.monotonic()
        try backups.prepare()
        try makeRoom()
        let room = try shared.borrowRoom(forSnapshotAt: backups.unfinishedPath)
        defer { extendLifetime(room) }
        let copy = try exporter.copyOnThisThread { head in
            let branch = backups.series.branch
            head.logBranch = shared.writesLog || branch > 0 ? branch : nil
            head.omitsLog = !shared.writesLog && branch > 0
            head.isExtra = isExtra
        }
        shared.progress.withLock { $0.copy = copy.archive }
        defer { shared.progress.withLock { $0.copy = nil } }
        let path = try UnfinishedFile.write(at: backups.unfinishedPath, in: backups.directory) {
            while let piece = try copy.archive.next() { try $0.append(piece.rawSpan) }
            copy.archive.discard(ifUnreadSince: .max)
            return backups.path(at: Date.now.formatted(Self.timeFormat), index: copy.index)
        }
        publish(snapshotAt: copy.entry)
        shared.metrics.backupWritten(
            milliseconds: HostClock.monotonic() - began,
            bytes: copy.byteCount,
            at: HostClock.wall()
        )
        shared.logger.info(
            "backup written",
            metadata: ["file": "\(path)", "index": "\(copy.index)", "bytes": "\(copy.byteCount)"]
        )
        return path
    }

    private mutating func prune() throws {
        guard let path = writtenPath, FileSystem.exists(path) else { return }
        let all = try backups.snapshots().own
        let expired = Retention.expired(of: all, keeping: shared.keptMax, newest: path)
        // A file that cannot be deleted must not prevent the deletion of the others.
        let deletions = expired.map { old in Result { try delete(old) } }
        if !expired.isEmpty { try BackupVolume.syncDirectory(backups.directory) }
        // A snapshot that is unreadable now may still need its log.
        if let oldest = Set(all).subtracting(expired).map({ $0.index ?? .zero }).min() {
            try backups.log.prune(oldestSnapshot: oldest)
            try shared.count(backups.log)
        }
        for deletion in deletions { try deletion.get() }
    }

    private func fail(_ duty: SharedBackup.Duty, _ error: any Error) {
        guard !isStopping, shared.fail(duty, reason: "\(error)") else { return }
        shared.logger.error(
            duty == .survey
                ? "failed to check the backups"
                : "backup failed, or an old one could not be deleted",
            metadata: ["directory": "\(backups.directory)", "reason": "\(error)"]
        )
    }

    /// Formats a time as YYYYMMDDTHHMMSSZ.
    private static let timeFormat = Date.ISO8601FormatStyle(
        dateSeparator: .omitted,
        timeSeparator: .omitted
    )
}
