import Platform
package import Raft

/// What a server's files in a directory of backups restore. It follows from the files alone, so it
/// is the same after a restart. Times are milliseconds since 1970.
package struct BackupCoverage: Sendable {
    /// The time of the oldest intact snapshot; nil if there is none.
    package var oldestTime: Int64?
    /// The earliest date at which a file of the newest unbroken part of the log ends.
    package var earliestLogTime: Int64?
    package var newestSnapshot: KeptSnapshot?
    /// The time of the newest state that can be restored.
    package var newestTime: Int64?
    /// If the log has a gap, the time of the first snapshot after it.
    package var unbrokenSince: Int64?
    /// The newest damaged file of the log, with its last entry.
    package var damage: (flaw: FileFlaw, through: LogIndex)?
    /// Two files with different entries at one index, which a copy of the cluster causes.
    package var conflict: FileFlaw?

    package init() {}
}

/// Finds a running server's `BackupCoverage` again and again. It reads the end of each file of the
/// log once, and again if the file's size changes. `ChainCheck` reads everything.
package struct BackupSurvey: Sendable {
    private struct Reading {
        let byteCount: Int
        var flaw: FileFlaw?
        var time: Int64?
        /// The path of a file in the same folder that disagrees with this one.
        var rival: String?
    }

    private var readings: [LogFileName: Reading] = [:]

    package init() {}

    package mutating func run(_ backups: inout BackupDirectory) throws -> BackupCoverage {
        let snapshots = try backups.snapshots().own
            .compactMap { kept in kept.index.map { (index: $0, kept: kept) } }
            .sorted { $0.index < $1.index }
        let sized = try backups.log.sizedFiles()
        // A folder that belongs to another user fills no gap. Its own server reports its faults.
        let others = try backups.otherLogs().map { (try? $0.files()) ?? [] }
        try read(sized)
        let own = sized.map(\.name)
        let intact = own.filter { readings[$0]?.flaw == nil }
        let chain = BackupChain(
            snapshots: snapshots.map { ($0.index, $0.kept.hasLog) },
            files: (intact + others.joined()).map(\.range)
        )
        var coverage = BackupCoverage()
        coverage.oldestTime = snapshots.first?.kept.time
        coverage.newestSnapshot = snapshots.last?.kept
        if let newest = snapshots.last, let span = chain.spans.last {
            let times = intact.filter { span.contains($0.last) }.compactMap { readings[$0]?.time }
            coverage.newestTime = max(newest.kept.time, times.last ?? 0)
            coverage.earliestLogTime = times.filter { $0 > 0 }.min()
        }
        if let gap = chain.gaps.last {
            coverage.unbrokenSince = snapshots.first { $0.index >= gap.upperBound }?.kept.time
        }
        coverage.damage = own.compactMap { name in readings[name]?.flaw.map { ($0, name.last) } }
            .max { $0.1 < $1.1 }
        coverage.conflict = conflict(of: intact, with: others).map { own, other in
            FileFlaw(
                path: own,
                reason: "it disagrees with \(other), so a copy of the cluster writes here too; "
                    + "give the copy its own directory, and move its files there"
            )
        }
        return coverage
    }

    /// Reads the newest files first, and leaves a long log to later runs.
    private mutating func read(_ files: [SizedFile]) throws {
        let all = files.map(\.name)
        var (found, budget) = ([LogFileName: Reading](), BackupLimits.surveyFilesMax)
        for (name, byteCount) in files.reversed() {
            if let known = readings[name], known.byteCount == byteCount {
                found[name] = known
                continue
            }
            guard budget > 0 else { continue }
            budget -= 1
            var reading = Reading(byteCount: byteCount)
            do {
                reading.time = try Self.entry(at: name.last, in: name)?.time
                reading.rival = Self.rival(of: name, among: all)
            } catch let error as BackupError {
                reading.flaw = FileFlaw(path: name.path, error: error)
            } catch let error as DiskError where error.isMissing {
                // The log's thread has made room.
                continue
            }
            found[name] = reading
        }
        readings = found
    }

    /// Logs that have parted never agree again, so each other server's is compared only where the
    /// shorter one ends.
    private func conflict(of own: [LogFileName], with others: [[LogFileName]]) -> (String, String)?
    {
        for name in own.reversed() {
            if let rival = readings[name]?.rival, FileSystem.exists(rival) {
                return (name.path, rival)
            }
        }
        let last = own.map(\.last).max() ?? .zero
        for files in others {
            guard let end = files.last(where: { $0.first <= last }) else { continue }
            if let rival = Self.rival(of: end, among: own) { return (rival, end.path) }
        }
        return nil
    }

    /// Compares the last entry that a file shares with the newest of those that overlap it. A file
    /// that cannot be read contradicts nothing.
    private static func rival(of name: LogFileName, among files: [LogFileName]) -> String? {
        let overlapping = files.filter { $0.range.overlaps(name.range) && $0 != name }
        let newest = overlapping.sorted { $0.last > $1.last }.prefix(BackupLimits.comparedFilesMax)
        return newest.first { file in
            let index = min(name.last, file.last)
            guard let one = try? entry(at: index, in: name),
                let other = try? entry(at: index, in: file)
            else { return false }
            return one != other
        }?.path
    }

    private static func entry(at index: LogIndex, in file: LogFileName) throws -> Entry? {
        try LogFileCursor(file).entries(from: index).first
    }
}
