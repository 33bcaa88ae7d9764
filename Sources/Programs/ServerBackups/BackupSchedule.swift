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
/// Errors are counted, logged once, and retried.
struct BackupSchedule {
    private let shared: SharedBackup
    private let exporter: Exporter
    private var backups: BackupDirectory
    private var timing: SnapshotTiming
    /// The `Progress.opening` at which the directory was read.
    private var opening: Int?
    private var hasCaughtUp = false
    private var isFailing = false

    init(_ shared: SharedBackup, exporter: Exporter) {
        (self.shared, self.exporter, backups) = (shared, exporter, shared.backups)
        timing = SnapshotTiming(interval: shared.intervalMilliseconds, now: HostClock.monotonic())
    }

    private var isStopping: Bool { shared.isStopped || shared.status.isStopping }

    mutating func run() {
        while !isStopping {
            do { try step(at: HostClock.monotonic()) } catch { fail(error) }
            let pause = UInt64(SnapshotTransferLimits.backupPollMilliseconds)
            sleepThread(nanoseconds: pause * 1_000_000)
        }
    }

    private mutating func step(at now: Int64) throws {
        // A server that has lost its disk starts empty, and that must not be its backup.
        hasCaughtUp = hasCaughtUp || shared.status.isReady
        let progress = shared.progress.withLock { $0 }
        guard hasCaughtUp, let series = progress.series, !timing.isPaused(at: now) else { return }
        guard opening == progress.opening else {
            backups.series = series
            return try open(progress.opening, at: now)
        }
        let applied = LogIndex(shared.status.applied)
        let hasGap = !progress.isWhole && progress.snapshotIndexMin.map { $0 <= applied } == true
        switch timing.due(at: now, hasGap: hasGap || progress.needsRoom) {
        case nil: return
        case .merge:
            timing.complete(.merge, at: now)
            try merge()
        case let work?:
            let path = try writeSnapshot(isExtra: work == .extra)
            timing.complete(work, at: HostClock.monotonic())
            try prune(after: path)
        }
        isFailing = false
    }

    private mutating func open(_ number: Int, at now: Int64) throws {
        try backups.prepare()
        try backups.adoptNewestBranch()
        let (own, foreignCount) = try backups.snapshots()
        if opening == nil, foreignCount > 0 {
            shared.logger.notice(
                "found backups of another cluster, or unreadable ones; they are never deleted",
                metadata: ["directory": "\(backups.directory)", "snapshots": "\(foreignCount)"]
            )
        }
        let wall = HostClock.wall()
        // Later the timing is this process's own, which a step of the clock does not disturb.
        if opening == nil, let time = own.last(where: \.isScheduled)?.time, time >= 0, time <= wall
        {
            shared.metrics.backupFound(at: Double(time / 1_000))
            timing.complete(.scheduled, at: now - (wall - time))
        }
        opening = number
        publish(snapshotAt: own.compactMap(\.index).max())
    }

    private mutating func merge() throws {
        let (log, snapshots) = (backups.log, try backups.snapshots().own.compactMap(\.index))
        try shared.count(log)
        let damage = try log.merge(snapshots: snapshots) {
            try shared.makeRoom(in: log, forLog: true)
        }
        guard let damage else { return }
        shared.progress.withLock { $0.damagedThrough = damage.through }
        throw damage.flaw
    }

    /// Extra snapshots must not keep scheduled ones from a volume that was sized for those.
    private mutating func makeRoom() throws {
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
        }
    }

    private mutating func writeSnapshot(isExtra: Bool) throws -> String {
        let began = HostClock.monotonic()
        try backups.prepare()
        try makeRoom()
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

    private mutating func prune(after path: String) throws {
        let all = try backups.snapshots().own
        let expired = Retention.expired(of: all, keeping: shared.keptMax, newest: path)
        for old in expired { try delete(old) }
        if !expired.isEmpty { try FileSystem.syncDirectory(backups.directory) }
        // A snapshot that is unreadable now may still need its log.
        if let oldest = Set(all).subtracting(expired).map({ $0.index ?? .zero }).min() {
            try backups.log.prune(oldestSnapshot: oldest)
            try shared.count(backups.log)
        }
    }

    private mutating func fail(_ error: any Error) {
        guard !isStopping else { return }
        timing.fail(at: HostClock.monotonic())
        shared.metrics.backupFailed()
        if !isFailing {
            shared.logger.error(
                "backup failed, or an old one could not be deleted",
                metadata: ["directory": "\(backups.directory)", "reason": "\(error)"]
            )
        }
        isFailing = true
    }

    /// YYYYMMDDTHHMMSSZ.
    private static let timeFormat = Date.ISO8601FormatStyle(
        dateSeparator: .omitted,
        timeSeparator: .omitted
    )
}
