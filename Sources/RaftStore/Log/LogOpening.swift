internal import Bytes
internal import Disk
internal import LMDB
package import Raft

/// What a new log begins with.
struct NewLog {
    var identity: NodeIdentity
    var standing: BootstrapRecord
    var memberships: [MembershipRecord]
    var manifests: [SnapshotManifest] = []
    var commit = LogCommit()

    /// - Parameter standing: nil for a single-node cluster.
    init(
        _ identity: NodeIdentity,
        _ standing: BootstrapRecord?,
        _ memberships: [MembershipRecord]
    ) {
        self.identity = identity
        self.standing = standing ?? BootstrapRecord(singleNode: identity)
        self.memberships = memberships
    }

    fileprivate func records() throws(StoreError) -> StateRecords {
        var records = StateRecords()
        var salt = ByteWriter()
        salt.integer(UInt64.random(in: 1...UInt64.max))
        try records.seal(identity.body, under: StoreKey.identity)
        try records.seal(standing.body, under: StoreKey.standing)
        try records.seal(salt.bytes, under: StoreKey.salt)
        for manifest in manifests { try records.seal(manifest.body, under: manifest.key) }
        return records
    }
}

extension WriteAheadLog {
    /// Whether the directory has a log.
    package static func exists(_ directory: String) -> Bool {
        FileSystem.exists("\(directory)/data.mdb")
    }

    /// Creates a log with its initial records, atomically: after a power failure the directory is
    /// complete or missing.
    /// - Parameters:
    ///   - standing: nil for a single-node cluster.
    ///   - firstIndex: that of the first entry.
    package static func create(
        _ directory: String,
        identity: NodeIdentity,
        standing: BootstrapRecord? = nil,
        memberships: [MembershipRecord],
        firstIndex: LogIndex = LogIndex(1),
        settings: LogSettings = .init()
    ) throws(StoreError) {
        let temporary = "\(directory).new"
        do {
            try FileSystem.removeDirectory(temporary)
            try FileSystem.makeDirectory(temporary)
        } catch { throw StoreError(error) }
        var new = NewLog(identity, standing, memberships)
        new.commit.firstIndex = firstIndex
        new.commit.lastIndex = firstIndex.previous
        try fill(temporary, with: new, settings)
        do {
            try FileSystem.syncDirectory(temporary)
            try FileSystem.rename(temporary, to: directory)
            try FileSystem.syncDirectory(parentDirectory(of: directory))
        } catch { throw StoreError(error) }
    }

    /// Writes a new log to an empty directory.
    static func fill(
        _ directory: String,
        with new: NewLog,
        _ settings: LogSettings
    ) throws(StoreError) {
        let path = "\(directory)/data.mdb"
        let records = try new.records()
        let table = try openTable(directory, settings)
        let slot = try table.begin(records, slotBytes: settings.segmentBytes)
        let file = try SegmentWriter(path, salt: records.salt, isSynced: settings.isSynced)
        var writer = LogFrameWriter()
        _ = writer.encode(
            new.commit,
            [],
            memberships: new.memberships,
            opening: SegmentOpening(number: 1, older: []),
            at: 0,
            mark: file.reading.mark(of: 1),
            previous: 0
        )
        do { try file.append(writer.bytes.rawSpan, at: 0, of: slot) } catch {
            throw StoreError(error)
        }
    }

    /// Opens the log, and drops a last write that is incomplete. A log of format 1 is carried over
    /// first.
    package static func open(
        _ directory: String,
        settings: LogSettings = .init()
    ) throws(StoreError) -> WriteAheadLog {
        try open(directory, settings: settings, bootID: SystemIdentity.bootID())
    }

    static func open(
        _ directory: String,
        settings: LogSettings,
        bootID: String
    ) throws(StoreError) -> WriteAheadLog {
        let start = monotonicNanoseconds()
        let path = "\(directory)/data.mdb"
        let marker = IntegrityMarker(directory: directory, bootID: bootID)
        let verdict = try marker.verdict()
        if case .untrusted = verdict {
            // The page cache may show what a failed flush did not write.
            do { try File(path, .readOnly).dropCachedPages() } catch { throw StoreError(error) }
        }
        var report = RecoveryReport(verdict)
        if try LogTableContents.isFirstFormat(path) {
            report.carried = try FirstFormat.carryOver(
                directory,
                settings: settings,
                mayBeTorn: verdict.mayBeTorn
            )
        }
        let contents = try LogTableContents.read(path)
        let file = try SegmentWriter(
            path,
            salt: contents.records.salt,
            isSynced: settings.isSynced
        )
        let isTrusted = report.outcome != .verified
        let loaded = try LoadedLog.load(file.reading, contents.slots, isTrusted: isTrusted)
        report.finish(loaded, since: start)
        // Makes the last write of a crashed process durable before it is used.
        do { try file.sync() } catch { throw marker.flushFailed(error) }
        try contents.meta.extend(path)
        let table = try openTable(directory, settings)
        if settings.isSynced { try marker.markOpen() }
        let log = try WriteAheadLog(
            directory: directory,
            table: table,
            file: file,
            contents: contents,
            loaded: loaded,
            settings: settings,
            marker: marker,
            recovery: report
        )
        try log.slots.growAhead()
        return log
    }

    /// Drops an incomplete last write, as `open` does. The caller holds the directory's lock.
    package static func recover(_ directory: DataDirectory) throws(StoreError) {
        try open(directory.logPath).close()
    }

    private static func openTable(
        _ directory: String,
        _ settings: LogSettings
    ) throws(StoreError) -> LogTable {
        try LogTable(path: "\(directory)/data.mdb") { () throws(StoreError) in
            try openEnvironment(directory, settings)
        }
    }

    private static func openEnvironment(
        _ directory: String,
        _ settings: LogSettings
    ) throws(StoreError) -> Environment {
        var options = EnvironmentOptions()
        options.isUnsynced = !settings.isSynced
        options.mapBytes = try MapSize.choices(at: directory, given: settings.mapBytes)[0]
        return try LockFile(in: directory).opening { () throws(StoreError) in
            do throws(LMDBError) { return try Environment(path: directory, options: options) } catch
            {
                throw StoreError(error, directory)
            }
        }
    }
}

/// The parent directory of `path`.
func parentDirectory(of path: String) -> String {
    guard let slash = path.lastIndex(of: "/") else { return "." }
    return slash == path.startIndex ? "/" : String(path[..<slash])
}
