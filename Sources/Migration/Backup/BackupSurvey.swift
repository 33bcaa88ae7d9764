import Platform
package import Raft

/// Describes which states a server's backups can restore. It is derived from the files alone, so it
/// is the same after a restart. Times are milliseconds since 1970.
package struct BackupCoverage: Sendable {
    /// The time of the oldest intact snapshot; nil if there is none. Snapshots from before an
    /// unbroken log was turned on do not count, since the times between them cannot be restored.
    package var oldestTime: Int64?
    /// The earliest end time among the files in the newest unbroken part of the log.
    package var earliestLogTime: Int64?
    package var newestSnapshot: KeptSnapshot?
    /// The time of the newest state that can be restored.
    package var newestTime: Int64?
    /// If the log has a gap, the time from which every state up to `newestTime` can be restored.
    package var unbrokenSince: Int64?
    /// Whether the server's log goes on behind a gap or damage that no snapshot follows yet.
    package var endsAtGap = false
    /// The newest damaged file of the log, with its last entry.
    package var damage: (flaw: FileFlaw, through: LogIndex)?
    /// The paths of the server's snapshots that are cut off or unreadable.
    package var damagedSnapshots: [String] = []
    /// A file that disagrees with another about an entry, which happens if a copy of the cluster
    /// writes here too.
    package var conflict: FileFlaw?

    package init() {}
}

/// Keeps a running server's `BackupCoverage` up to date. It reads only the end of each file of the
/// log, and does so again only if the file's size changes. `ChainCheck` reads everything.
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

    /// - Parameter isLogWritten: whether the server's log is being copied without errors. It then
    ///   reaches the newest snapshot within moments, so the entries before that count as present.
    package mutating func run(_ backups: inout BackupDirectory, isLogWritten: Bool) throws
        -> BackupCoverage
    {
        let all = try backups.snapshots().own
        let snapshots =
            all
            .compactMap { kept in kept.index.map { (index: $0, kept: kept) } }
            .sorted { $0.index < $1.index }
        let sized = try backups.log.sizedFiles()
        // Another server's folder may be unreadable for this user. It then counts as empty, and
        // that server reports its own faults.
        let others = try backups.otherLogs().map { (try? $0.files()) ?? [] }
        try read(sized)
        let own = sized.map(\.name)
        let intact = own.filter { readings[$0]?.flaw == nil }
        var ranges = (intact + others.joined()).map(\.range)
        if isLogWritten, let end = own.map(\.last).max() ?? snapshots.first?.index,
            let newest = snapshots.last?.index, end < newest
        {
            ranges.append(end.next...newest)
        }
        let chain = BackupChain(
            snapshots: snapshots.map { ($0.index, $0.kept.hasLog) },
            files: ranges
        )
        var coverage = BackupCoverage()
        coverage.damagedSnapshots = all.filter { $0.index == nil }.map(\.path)
        coverage.newestSnapshot = snapshots.last?.kept
        if let newest = snapshots.last, let span = chain.spans.last {
            let times = intact.filter { span.contains($0.last) }.compactMap { readings[$0]?.time }
            coverage.newestTime = max(newest.kept.time, times.last ?? 0)
            coverage.earliestLogTime = times.filter { $0 > 0 }.min()
            coverage.endsAtGap = own.contains { $0.last > span.upperBound }
            let followsGap = snapshots.contains { $0.kept.hasLog && $0.index < span.lowerBound }
            if coverage.endsAtGap || followsGap {
                coverage.unbrokenSince = snapshots.first { span.contains($0.index) }?.kept.time
            }
            let claimsAll = newest.kept.hasLog && coverage.unbrokenSince == nil
            coverage.oldestTime = snapshots.first { $0.kept.hasLog || !claimsAll }?.kept.time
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

    /// Reads the ends of new files, newest first. Files beyond the limit are left to later runs.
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
                // The log's thread has just deleted the file to make room.
                continue
            }
            found[name] = reading
        }
        readings = found
    }

    /// Finds two files that disagree about an entry. Logs that have diverged never agree again, so
    /// two servers' logs are compared only where the shorter one ends.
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

    /// Finds a file that disagrees with `name` about their last common entry. Only the newest
    /// overlapping files are compared, and unreadable ones are skipped.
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
