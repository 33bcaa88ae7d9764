internal import Glibc
package import LMDB
internal import Platform

/// The state's file, open with its buffer. One thread at a time uses it; `environment` may be read
/// and written by others.
///
///     data.mdb, lock.mdb   LMDB's; every commit is flushed, and `Checkpointer` makes them
///     applied              `AppliedMarker`
///     trust, sums          `ClosingMarker`
///     suspect              `SuspectMarker`
///     diverged             `DivergenceMarker`
package final class StateDirectory {
    package let path: String
    package let checkpointer: Checkpointer
    /// How the state was opened or rebuilt, for the log message.
    package let origin: StateOrigin
    /// Whether all rows were verified when the state was opened.
    package let isVerified: Bool
    let settings: StateSettings
    var space: StateSpace
    var mover: StateMover?
    var isShrinkingUrgent = false

    package var environment: Environment { checkpointer.environment }

    /// Opens a state that `StateFile.examine` has passed.
    init(
        _ path: String,
        found: StateFile.Findings,
        origin: StateOrigin,
        settings: StateSettings
    ) throws(StoreError) {
        try Self.convertIfDue(path, found: found, settings)
        let file = try Self.openFile(path, settings)
        space = try StateSpace(of: file, at: StateFile.path(in: path))
        do throws(LMDBError) {
            // Whoever has copied the file may not have flushed it.
            try file.sync()
            if settings.sealsRows { try file.sealIfEmpty() }
            checkpointer = try Checkpointer(
                file,
                tables: settings.tables,
                sums: found.sums,
                label: settings.summaryPlace,
                options: settings.bufferOptions(overflowIn: path)
            )
            var sums = found.sums
            sums.isSealed = file.isSealed
            if !settings.owner.isEmpty { sums.owner = settings.owner }
            if checkpointer.sums != sums || !found.hasRecord {
                checkpointer.sums = sums
                try checkpointer.storeSums()
            }
        } catch { throw StoreError(error, StateFile.path(in: path)) }
        (self.path, self.origin, self.settings) = (path, origin, settings)
        isVerified = found.isVerified
        try ClosingMarker(directory: path).markOpen()
        try SuspectMarker(directory: path).remove()
        watchForDamage()
    }

    /// Continues from `old`, whose file was replaced by one with the same rows.
    init(continuing old: StateDirectory) throws(StoreError) {
        (path, origin, settings, isVerified) = (old.path, .shrunk, old.settings, false)
        let file = try Self.openFile(path, settings)
        space = try StateSpace(of: file, at: StateFile.path(in: path))
        do throws(LMDBError) {
            checkpointer = try Checkpointer(file, continuing: old.checkpointer)
            if checkpointer.sums.isSealed != file.isSealed {
                checkpointer.sums.isSealed = file.isSealed
                try checkpointer.storeSums()
            }
        } catch { throw StoreError(error, old.path) }
        watchForDamage()
    }

    private func watchForDamage() {
        guard let end = settings.endAtDamage else { return }
        checkpointer.file.endAtDamage { [origin] in end(origin) }
    }

    static func openFile(
        _ directory: String,
        _ settings: StateSettings
    ) throws(StoreError) -> Environment {
        var options = EnvironmentOptions()
        options.tablesMax = StateSettings.tablesMax
        options.mapBytes = try MapSize.bytes(at: directory, given: settings.mapBytes, isState: true)
        if let file = try openAtNewestCommit(directory, options) { return file }
        try LockFile(in: directory).replace()
        guard let file = try openAtNewestCommit(directory, options) else {
            throw .directoryInUse(path: directory)
        }
        return file
    }

    /// Opens the file; nil if LMDB does not show its newest commit. That happens when a reader of
    /// the replaced file has left that file's transaction number in the lock file.
    private static func openAtNewestCommit(
        _ directory: String,
        _ options: EnvironmentOptions
    ) throws(StoreError) -> Environment? {
        let file = try LockFile(in: directory).opening { () throws(StoreError) in
            do throws(LMDBError) { return try Environment(path: directory, options: options) } catch
            {
                throw StoreError(error, directory)
            }
        }
        do throws(LMDBError) {
            try file.clearStaleReaders()
            let newest = try file.information().lastTransaction
            let reading = try ReadTransaction(file)
            return reading.id == newest ? file : nil
        } catch { throw StoreError(error, directory) }
    }

    /// Runs `body`, which works on the file. After a failed flush the page cache may show pages
    /// that the disk lacks, so the next start reads all of them from the disk.
    package func withCheckpointer<Result>(
        _ body: (Checkpointer) throws(LMDBError) -> Result
    ) throws(StoreError) -> Result {
        do { return try body(checkpointer) } catch {
            let failure = StoreError(error, StateFile.path(in: path))
            guard failure.isFatal else { throw failure }
            throw .flushFailed(path: path, error) { () throws(StoreError) in
                try SuspectMarker(directory: path).write()
            }
        }
    }

    /// Reserves blocks for deletes past the file's end, and returns how much the file can grow.
    package func measureRoom() throws(StoreError) -> StateRoom { try space.measure() }

    /// Merges the buffer, and leaves a file without runs. Nothing may be written
    /// afterwards; the environment closes with its last reference.
    /// - Parameter mayGoOn: asked between the steps of a long merge, once all rows are durable. If
    ///   it is false, the next start finishes the merge.
    package func close(mayGoOn: () -> Bool = { true }) throws(StoreError) {
        try stopShrinking()
        let use = environment.bufferUse
        // The rows are written in a run, and again in their tables.
        let bytes = 2 * (use.active.writtenBytes + (use.frozen?.writtenBytes ?? 0))
        if !space.keepsBlocks, try !measureRoom().leavesRoomForLog(afterWriting: bytes) {
            throw .diskFull(path: path, reason: "\(path): no space for a last checkpoint")
        }
        let isMerged = try withCheckpointer { checkpointer throws(LMDBError) in
            try checkpointer.mergeAll(
                bytesPerStep: CheckpointPolicy.urgentStepBytes,
                mayGoOn: mayGoOn
            )
        }
        guard isMerged else { return }
        let marker = ClosingMarker(directory: path)
        let last = try withCheckpointer { checkpointer throws(LMDBError) in
            try checkpointer.file.information().lastTransaction
        }
        try marker.write(checkpointer.sums, ofTransaction: last + 1)
        try withCheckpointer { checkpointer throws(LMDBError) in try checkpointer.removeTable() }
        try marker.markClosed()
    }
}

/// How the state in a directory was opened or rebuilt.
package enum StateOrigin: Hashable, Sendable, CustomStringConvertible {
    case new
    case closedCleanly
    /// The process or the machine stopped without closing the state.
    case crash
    /// The last process marked it as suspect, but all its pages and rows were found intact.
    case cleared
    case rebuilt(from: SnapshotManifest, reason: String)
    /// A snapshot replaced the state.
    case installed(SnapshotManifest)
    /// The state's file was rewritten without its free pages.
    case shrunk
    /// There is no snapshot, so the state is rebuilt from the log alone.
    case begunAnew(reason: String)
    /// Snapshots and log cannot rebuild the state, so it is empty until a leader's snapshot comes.
    case awaitsLeader(reason: String)

    package var description: String {
        switch self {
        case .new: "state is new"
        case .closedCleanly: "state closed cleanly"
        case .crash: "state intact after a crash"
        case .cleared: "state verified after a failure"
        case .rebuilt(let manifest, let reason):
            "\(reason); rebuilding the state from snapshot \(manifest.name)"
        case .installed(let manifest): "state installed from snapshot \(manifest.name)"
        case .shrunk: "state written anew without its free pages"
        case .begunAnew(let reason): "\(reason); rebuilding the state from the log"
        case .awaitsLeader(let reason):
            "\(reason); snapshots and log cannot rebuild it, so the leader's state will replace it"
        }
    }
}

/// What the state's file holds, and its limits.
package struct StateSettings: Sendable {
    static let tablesMax = 64

    package let tables: [String]
    /// The table and key of the summary row, which records the applied index.
    package let summaryPlace: (table: String, key: [UInt8])?
    /// The ID of the log's cluster, which the state must match. If it is empty, any state matches.
    package var owner: [UInt8] = []
    /// The memory of the machine or container. The buffer's limits are shares of it.
    package var memoryBytes = 64 << 20
    /// Whether the file's rows get seals. Otherwise they lose them, for an older version.
    var sealsRows = true
    /// Ends the process when a read finds damage in the state of that origin. If it is nil, the
    /// read fails.
    package var endAtDamage: (@Sendable (StateOrigin) -> Never)?
    /// Gets the bytes that the disk lacks, if the rows stay without seals for that reason.
    package var reportUnsealed: @Sendable (Int) -> Void = { _ in }
    /// Is told of damage that a start has repaired.
    package var reportRepair: @Sendable (RepairedFile, _ reason: String) -> Void = { _, _ in }
    /// The bytes that rewriting the file must save at least.
    package var shrinkingBytesMin = 32 << 20
    /// The bytes that are rewritten in one step.
    package var shrinkingStepBytes = 512 << 10
    /// The size of LMDB's map; if nil, `MapSize` derives it from the size of the file system.
    package var mapBytes: Int?
    package let room = GrantedRoom()

    package init(tables: [String], summaryPlace: (table: String, key: [UInt8])? = nil) {
        self.tables = tables
        self.summaryPlace = summaryPlace
    }

    /// The memory that a layer of the buffer fills before it overflows into files.
    package var bufferBytes: Int { 2 * CheckpointPolicy.layerBytesMax(memoryBytes: memoryBytes) }

    fileprivate func bufferOptions(overflowIn directory: String) -> BufferOptions {
        var options = BufferOptions()
        options.memoryBytes = bufferBytes
        // If the overflow file cannot be created, rows stay in memory, so deletes still work.
        options.openOverflowFile = { [room] byteCount in
            room.expect(bytes: byteCount, for: .spill)
            guard let bytes = try? room.bytes(for: .spill, in: directory), bytes >= byteCount else {
                return nil
            }
            return try? Self.openOverflowFile(in: directory, byteCount: byteCount)
        }
        options.closeLater = closeInBackground
        return options
    }

    private static func openOverflowFile(
        in directory: String,
        byteCount: Int
    ) throws(DiskError) -> Int32? {
        let file = try File("\(directory)/overflow.tmp", .replace)
        try FileSystem.remove(file.path)
        try file.allocate(at: 0, count: byteCount)
        let descriptor = fcntl(file.descriptor, F_DUPFD_CLOEXEC, 0)
        extendLifetime(file)
        return descriptor < 0 ? nil : descriptor
    }
}
