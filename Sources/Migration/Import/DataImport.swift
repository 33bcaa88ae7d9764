internal import Platform
internal import RaftStore
internal import StateMachine

package struct ImportOptions: Sendable {
    /// The file or directory that is read.
    package var source: String
    /// The directory to import into; nil only for a dry run.
    package var dataDirectory: String?
    /// The node's name. It defaults to that of an earlier import into the directory, or n1.
    package var name: String?
    package var isDryRun = false
    /// The lowest index at which the new log may begin.
    package var firstIndex: UInt64 = 1
    /// Whether an `OldBackup` loses its sessions, and begins with a minute without locks.
    package var delaysLocks = true
    /// The date, by which a snapshot's age is judged.
    package var nowMilliseconds = wallMilliseconds()

    package init(source: String, dataDirectory: String?) {
        self.source = source
        self.dataDirectory = dataDirectory
    }
}

package struct ImportResult: Sendable {
    package enum Outcome: String, Sendable {
        case imported
        /// The directory held this import already.
        case unchanged
        case dryRun = "dry run"
    }

    package var outcome: Outcome
    package var report: ImportReport
    package var name: String
    /// The index of the new log's first entry.
    package var firstIndex: UInt64
}

/// Runs an import: fills a scratch state, and makes a data directory of it.
package enum DataImport {
    package typealias Fill = (ImportJob) throws(ImportError) -> ImportReport
    static let defaultName = "n1"

    package static func run(
        _ kind: ImportKind,
        _ options: ImportOptions,
        progress: @escaping ImportProgress,
        fill: Fill
    ) throws(ImportError) -> ImportResult {
        do {
            guard let path = options.dataDirectory, !options.isDryRun else {
                return try rehearse(options, progress: progress, fill: fill)
            }
            let directory = try ImportDirectory(path, name: options.name)
            let result: ImportResult
            do {
                result = try run(kind, options, in: directory, progress: progress, fill: fill)
            } catch let cause {
                do { try directory.abandon() } catch {
                    let reason = "\(converted(cause)); failed to delete what was written: \(error)"
                    throw StoreError.system(reason)
                }
                throw cause
            }
            try directory.removeScratch()
            return result
        } catch { throw converted(error) }
    }

    /// Whether Consul's tokens were imported into the directory, and no server has run on it yet.
    package static func awaitsACLMode(in dataDirectory: String) -> Bool {
        // An unreadable directory ends the start later, with a better message.
        (try? ImportDirectory.entries(in: dataDirectory))?.contains(where: \.hasTokens) == true
    }

    private static func converted(_ error: any Error) -> ImportError {
        if let error = error as? SnapshotError { return .store(StoreError(error)) }
        if let error = error as? StateError { return .state(error) }
        return error as? ImportError ?? .store(error as? StoreError ?? .system("\(error)"))
    }

    private static func run(
        _ kind: ImportKind,
        _ options: ImportOptions,
        in directory: ImportDirectory,
        progress: @escaping ImportProgress,
        fill: Fill
    ) throws -> ImportResult {
        let earlier = directory.imports.first { $0.kind == kind }
        let base = earlier == nil ? try directory.verifiedState() : nil
        let scratch = try ScratchState(at: directory.scratchPath, copyOf: base)
        let indexMin = max(directory.index + 1, max(options.firstIndex, 1) - 1)
        var report = try scratch.fill(
            from: options.source,
            indexMin: indexMin,
            progress: progress,
            fill
        )
        try OldBackup(report, options)?.protect(scratch, noting: &report)
        if let earlier {
            guard earlier.fingerprint == report.fingerprint,
                options.firstIndex <= directory.index + 1
            else {
                let reason = "has another import from \(kind); delete it, or use another directory"
                throw ImportError.occupied(path: directory.path, reason: reason)
            }
            try directory.beginLogBehindState()
        } else {
            progress("writing", 0, nil)
            try directory.adopt(scratch, of: kind, report)
        }
        if let zxid = report.lastZxid {
            try ZooKeeperPosition.record(zxid, in: directory.path)
            if earlier == nil { try SkipACLMark.record(in: directory.path) }
        }
        return ImportResult(
            outcome: earlier == nil ? .imported : .unchanged,
            report: report,
            name: directory.name,
            firstIndex: directory.index + 1
        )
    }

    /// Does a dry run, with the scratch state in the system's temporary directory.
    private static func rehearse(
        _ options: ImportOptions,
        progress: @escaping ImportProgress,
        fill: Fill
    ) throws -> ImportResult {
        if let path = options.dataDirectory { try ImportDirectory.checkIsUsable(path) }
        let path = try FileSystem.makeTemporaryDirectory("roost-import")
        let outcome = Result {
            let scratch = try ScratchState(at: path)
            var report = try scratch.fill(
                from: options.source,
                indexMin: max(options.firstIndex, 2) - 1,
                progress: progress,
                fill
            )
            try OldBackup(report, options)?.protect(scratch, noting: &report)
            return ImportResult(
                outcome: .dryRun,
                report: report,
                name: options.name ?? defaultName,
                firstIndex: scratch.index + 1
            )
        }
        try FileSystem.removeDirectory(path)
        return try outcome.get()
    }
}
