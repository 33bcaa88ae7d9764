import ByteStreams
import Bytes
import Platform
import RaftStore
import StateMachine

/// Fills a state from the files of a ZooKeeper server: its newest valid snapshot, and the logs
/// after that. It fails if acknowledged writes are missing, even where ZooKeeper would start.
package struct ZooKeeperImport {
    private typealias DataFile = ZooKeeperDirectory.DataFile

    private let job: ImportJob
    private let directory: ZooKeeperDirectory
    private let isForced: Bool
    private let tree: ImportedTree
    private var report = ImportReport()
    /// Whether the snapshot was uploaded for a restore. It then counts as complete, whatever its
    /// name.
    private var isUpload = false
    /// Whether nothing is kept, so that a running server loses no write.
    private var isDryRun = false

    /// The snapshot that was loaded; nil if the tree begins empty.
    private var snapshot: DataFile?
    /// The tree has all transactions up to this one.
    private var zxid: UInt64 = 0
    /// The logs must reach this transaction, or the fuzzy snapshot leaves the tree inconsistent.
    private var fuzzyZxid: UInt64 = 0
    /// The newest snapshot that could not be used.
    private var skipped: (file: DataFile, error: SourceError)?
    private var snapshotDigest: (zxid: UInt64, value: UInt64)?
    /// The last zxid at which the tree was compared with a digest; nil if there was none to
    /// compare.
    private var comparedZxid: UInt64?
    /// The error for the first mismatch of digests. A later match clears it.
    private var digestError: SourceError?
    private var replayed = 0

    /// - Parameters:
    ///   - path: `dataDir`, its `version-2`, or one snapshot.
    ///   - logDirectory: `dataLogDir`, if the logs are not beside the snapshots.
    ///   - isForced: whether a wrong digest, or logs that are missing, end too early or still
    ///     grow, only cause a warning.
    package static func fill(
        _ job: ImportJob,
        from path: String,
        logDirectory: String? = nil,
        isForced: Bool = false,
        isDryRun: Bool = false,
        isUpload: Bool = false
    ) throws(ImportError) -> ImportReport {
        do {
            var run = ZooKeeperImport(
                job: job,
                directory: try ZooKeeperDirectory(path, logDirectory: logDirectory),
                isForced: isForced,
                tree: try ImportedTree(job.state)
            )
            (run.isUpload, run.isDryRun) = (isUpload, isDryRun)
            return try run.run()
        } catch { throw ImportError(any: error, path: path) }
    }

    /// Makes the state that a restore into a running cluster takes its znodes from.
    package static func convert(
        fileAt path: String,
        to directory: String,
        claimRoom: @escaping RoomClaim
    ) throws(ImportError) -> (state: ScratchState, report: ImportReport) {
        let state = try ScratchState(
            at: directory,
            blobRange: .restoredZnodes,
            claimRoom: claimRoom
        )
        let report = try state.fill(from: path) { job throws(ImportError) in
            try fill(job, from: path, isUpload: true)
        }
        return (state, report)
    }

    private init(job: ImportJob, directory: ZooKeeperDirectory, isForced: Bool, tree: ImportedTree)
    {
        self.job = job
        self.directory = directory
        self.isForced = isForced
        self.tree = tree
    }

    private mutating func run() throws -> ImportReport {
        guard !directory.snapshots.isEmpty || !directory.logs.isEmpty else {
            let reason =
                directory.passedLog == nil
                ? "no snapshot.* and no log.* here; name the dataDir of ZooKeeper's zoo.cfg"
                : "it has logs and no snapshot, and --log-dir has no logs; swap the two"
            throw SourceError(.foreign, path: directory.path, offset: nil, reason: reason)
        }
        let isRunning = directory.hasWriter
        if isRunning { try refuseRunningServer() }
        if !directory.isSingleFile { try checkHasLogs() }
        for file in directory.snapshots where snapshot == nil { try load(file) }
        if snapshot == nil { try checkLogsAreComplete() }
        // A file that is no snapshot has a better error by now.
        if directory.isSingleFile, !isUpload { try checkHasLogs() }
        try tree.addOwnZnodes()
        compareSnapshotDigest()
        try replayLogs()
        try checkEnd()
        try finishTree()
        if !isRunning, try directory.hasChanged() { try refuseRunningServer() }
        return try describe()
    }

    private mutating func refuseRunningServer() throws(ImportError) {
        let reason =
            "ZooKeeper is still running here, so its later writes will be missing; for the move, "
            + "stop it first"
        if isDryRun { return report.warn("\(directory.path): \(reason)") }
        try refuseUnlessForced(.refused(path: directory.path, reason: reason))
    }

    // MARK: The snapshot

    /// Loads a snapshot into the tree. A damaged file is skipped, as ZooKeeper does.
    private mutating func load(_ file: DataFile) throws {
        let progress = job.progress
        var isVerified = false
        do {
            let source = try FileSource(file.path) { offset in
                progress("reading \(file.name)", offset, file.byteCount)
            }
            var sorted = try SortedSnapshot(source, scratch: job.scratchPath)
            try sorted.read(checkRoom: job.checkRoom)
            isVerified = true
            try sorted.load(into: tree) { progress("writing znodes", $0, $1) }
            (snapshot, snapshotDigest, fuzzyZxid) = (file, sorted.digest, sorted.newestZxid)
        } catch let error as SourceError where error.kind != .unreadable && !isVerified {
            skipped = skipped ?? (file, error)
            return report.warn("skipped a snapshot: \(error)")
        }
        // A download from the admin server has no zxid in its name, and counts as complete.
        let isNameless = directory.isSingleFile && DataFileName(file.name) == nil
        if isUpload, snapshotDigest == nil {
            report.warn("it has no digest: if ZooKeeper wrote it under load, it may lack writes")
        } else if isNameless, snapshotDigest == nil {
            let reason = "its name does not tell where it begins; name it snapshot.ZXID again"
            try refuseUnlessForced(.refused(path: file.path, reason: reason))
        }
        zxid = isNameless ? fuzzyZxid : file.zxid
        try checkIsInRange(max(zxid, fuzzyZxid), path: file.path)
    }

    private mutating func checkHasLogs() throws {
        if let passed = directory.passedLog {
            let reason = "is newer than all logs of --log-dir; correct that flag, or leave it out"
            try refuseUnlessForced(.refused(path: passed.path, reason: reason))
        }
        guard directory.logs.isEmpty else { return }
        let text =
            directory.isSingleFile
            ? "a snapshot lacks all later writes, which are in the transaction logs; name "
                + "ZooKeeper's dataDir instead of this file, or the logs with --log-dir"
            : "no transaction logs, so all writes after the newest snapshot are missing; if "
                + "zoo.cfg sets dataLogDir, name it with --log-dir"
        try refuseUnlessForced(.refused(path: directory.path, reason: text))
    }

    /// Without a snapshot, the logs must reach back to the first transaction. ZooKeeper 3.4 writes
    /// no snapshot before its log has grown.
    private mutating func checkLogsAreComplete() throws {
        let first = directory.logs.first?.zxid ?? 0
        let isFirstEver = Zxid.counter(of: first) == 1 && Zxid.epoch(of: first) <= 1
        if let skipped, !isFirstEver { throw skipped.error }
        guard skipped == nil else { return }
        guard Zxid.counter(of: first) == 1 else {
            let reason =
                "no snapshot, and the logs begin at \(Zxid.text(first)); name dataDir, and "
                + "dataLogDir with --log-dir"
            throw ImportError.refused(path: directory.path, reason: reason)
        }
        report.warn(
            "\(directory.path) has no snapshot, which is normal only in ZooKeeper 3.4; the tree is "
                + "built from the logs alone, which begin at \(Zxid.text(first))"
        )
    }

    // MARK: The logs

    private mutating func replayLogs() throws {
        let logs = directory.logs(after: zxid)
        let (progress, whole) = (job.progress, logs.reduce(0) { $0 + $1.byteCount })
        var done = 0
        for file in logs {
            let source = try FileSource(file.path) { [done] offset in
                progress("replaying logs", done + offset, whole)
            }
            try replay(file, from: source)
            done += file.byteCount
        }
    }

    private mutating func replay(_ file: DataFile, from source: FileSource) throws {
        if file.zxid > zxid { try checkFollows(file.zxid, path: file.path, offset: 0) }
        var reader = try LogReader(source)
        var repeated = 0
        while let transaction = try reader.next() {
            guard transaction.zxid > zxid else {
                if replayed > 0 { repeated += 1 }
                continue
            }
            try checkFollows(transaction.zxid, path: file.path, offset: reader.offset)
            try tree.apply(transaction)
            let before = zxid
            zxid = transaction.zxid
            replayed += 1
            if let digest = transaction.digest {
                compare(digest, path: file.path, offset: reader.offset)
            } else {
                // A failed request has no digest, and leaves the tree as it was.
                if transaction.operations.isEmpty, comparedZxid == before { comparedZxid = zxid }
                compareSnapshotDigest()
            }
        }
        if repeated > 0 {
            report.warn("\(file.path): skipped \(repeated) transactions whose zxid came before")
        }
        guard let torn = reader.tornOffset else { return }
        if reader.isCut {
            let reason =
                "it ends within the record at \(torn), without the zeros that ZooKeeper "
                + "preallocates; copy it again, or import another server's files"
            let cut = SourceError(
                .truncated,
                path: file.path,
                offset: source.byteCount,
                reason: reason
            )
            return try refuseUnlessForced(.source(cut))
        }
        report.warn(
            "\(file.path): dropped an incomplete record at offset \(torn), as ZooKeeper does; a "
                + "server that is killed leaves one, and has not acknowledged it"
        )
    }

    private func checkFollows(_ next: UInt64, path: String, offset: Int) throws {
        try checkIsInRange(next, path: path)
        guard !Zxid.follows(next, after: zxid) else { return }
        var reason =
            "transactions between \(Zxid.text(zxid)) and \(Zxid.text(next)) are missing; import "
            + "another server's files"
        if let skipped { reason += ". A newer snapshot is unusable: \(skipped.error)" }
        throw SourceError(.damaged, path: path, offset: offset, reason: reason)
    }

    private func checkIsInRange(_ zxid: UInt64, path: String) throws(ImportError) {
        guard zxid >= ImportLimits.indexMax else { return }
        throw .refused(
            path: path,
            reason: "zxid \(Zxid.text(zxid)) leaves too few for later writes"
        )
    }

    // MARK: Checks

    private mutating func compareSnapshotDigest() {
        guard let snapshot, let snapshotDigest, snapshotDigest.zxid == zxid else { return }
        compare(snapshotDigest.value, path: snapshot.path, offset: nil)
    }

    /// Compares the tree with a digest. A mismatch is expected while the snapshot is ahead of the
    /// log. Each digest covers the whole tree, so the last comparison decides.
    private mutating func compare(_ digest: UInt64, path: String, offset: Int?) {
        comparedZxid = zxid
        if tree.digest.matches(digest) { return digestError = nil }
        guard digestError == nil, zxid >= fuzzyZxid else { return }
        let reason =
            "the tree does not match ZooKeeper's digest from transaction \(Zxid.text(zxid)) on; "
            + "import another server's files"
        digestError = SourceError(.damaged, path: path, offset: offset, reason: reason)
    }

    private mutating func checkEnd() throws {
        if let skipped, zxid < skipped.file.zxid, Zxid.counter(of: skipped.file.zxid) > 0 {
            throw skipped.error
        }
        if let snapshot, zxid < fuzzyZxid {
            let reason =
                "it was written while transactions up to \(Zxid.text(fuzzyZxid)) were applied, "
                + "and the logs end at \(Zxid.text(zxid)); name dataLogDir with --log-dir, or "
                + "import another server's files"
            try refuseUnlessForced(.refused(path: snapshot.path, reason: reason))
            (zxid, comparedZxid) = (fuzzyZxid, nil)
        }
        if let digestError { try refuseUnlessForced(.source(digestError)) }
    }

    private mutating func refuseUnlessForced(_ error: ImportError) throws(ImportError) {
        if isForced { return report.warn("ignored because of --force: \(error)") }
        let advice = isUpload ? "" : " (--force imports the tree as it is)"
        switch error {
        case .source(var cause):
            cause.reason += advice
            throw .source(cause)
        case .refused(let path, let reason): throw .refused(path: path, reason: reason + advice)
        default: throw error
        }
    }

    // MARK: The result

    private mutating func finishTree() throws {
        let orphans = try tree.settleOwners(zxid: zxid)
        if orphans > 0 {
            report.leaveOut("ephemeral znodes", orphans, because: "their sessions do not exist")
        }
        try tree.addOwnZnodes()
        try tree.forgetServers()
        try tree.countQuotas()
        if let first = tree.withoutList.min() {
            report.warn(
                "the files lack the access lists of \(tree.withoutList.count) znodes, such as "
                    + "\(first); only the superuser (--super-digest) can use them until it sets one"
            )
        }
        for scheme in tree.unknownSchemes.sorted() {
            report.warn("access lists name the scheme \(scheme), which no client of Roost can have")
        }
        if tree.largestBytes > ZooKeeperFileLimits.defaultBufferBytes {
            report.warn(
                "a znode has had \(tree.largestBytes) bytes; to write so many, all servers need "
                    + "--jute-max-buffer, or jute.maxbuffer in JVMFLAGS"
            )
        }
        if tree.ttlCount > 0 {
            report.serverFlags.append("--extended-types-enabled true")
            report.warn("the tree has TTL znodes; start all servers with --extended-types-enabled")
        }
    }

    private mutating func describe() throws -> ImportReport {
        try checkIsInRange(Zxid.start(ofEpoch: directory.epoch), path: directory.path)
        report.lastIndex = Zxid.start(ofEpoch: max(Zxid.epoch(of: zxid), directory.epoch) + 1)
        report.lastZxid = max(zxid, directory.snapshots.first?.zxid ?? 0)
        let verdict = digestError == nil ? "matches at" : "differs at"
        let digest = comparedZxid.map { "\(verdict) \(Zxid.text($0))" }
        report.source = [
            ImportReport.Fact("snapshot", snapshot?.name ?? "none"),
            ImportReport.Fact("transactions", "\(replayed)"),
            ImportReport.Fact("last zxid", Zxid.text(zxid)),
            ImportReport.Fact("digest", digest ?? "none in these files"),
        ]
        let summary = job.state.summary
        report.count("znodes", Int(summary.znodeCount))
        report.count("ephemeral znodes", Int(summary.ephemeralCount))
        report.count("containers", tree.containerCount)
        report.count("TTL znodes", tree.ttlCount)
        report.count("sessions", Int(summary.zooKeeperSessionCount))
        return report
    }
}

extension ImportError {
    /// Wraps an error of one of the underlying modules.
    init(any error: any Error, path: String) {
        switch error {
        case let error as ImportError: self = error
        case let error as SourceError: self = .source(error)
        case let error as StateError: self = .state(error)
        case let error as StoreError: self = .store(error)
        case let error as DiskError: self = .store(StoreError(SnapshotError.disk(error)))
        default: self = .store(.system("\(path): \(error)"))
        }
    }
}
