package import LMDB
import LogCommands
import Platform
package import Raft
package import RaftStore
package import StateMachine

/// Creates the data directory of a new single-node cluster from a state. The log begins after the
/// state, and above the indexes that the old cluster has used. The cluster has a new ID, so that
/// nodes of the old one refuse it; further nodes join it.
package enum SnapshotRestore {
    /// How the new cluster begins.
    package struct Beginning: Sendable {
        /// The name of its node.
        let name: String
        /// The lowest index that clients see, if that is to be even higher.
        let firstIndex: LogIndex
        /// Whether it ends all sessions and grants no lock in its first minute, since holders
        /// of the old cluster that the state lacks may be at work.
        let delaysLocks: Bool
        /// When the state was saved, in milliseconds since 1970, if that is known.
        package var savedAt: Int64?

        package init(name: String, firstIndex: LogIndex = .zero, delaysLocks: Bool = true) {
            (self.name, self.firstIndex, self.delaysLocks) = (name, firstIndex, delaysLocks)
        }
    }

    /// Where an interrupted restore of 0.6.0 or older left its log.
    private static let unfinishedLog = "begun"
    /// The folder in which a restore or an import builds its state.
    package static let scratchName = "restoring"
    /// The file that lists a directory's imports until a server starts on it.
    package static let importsName = "imported"

    /// Creates a data directory from an open state, and modifies that state in doing so.
    /// - Parameter index: the last applied entry, and its term.
    package static func begin(
        _ path: String,
        as beginning: Beginning,
        machine: Machine,
        environment: Environment,
        at index: LogIndex,
        _ term: Term
    ) throws -> SnapshotManifest {
        try making(path) { directory throws(BackupError) in
            do throws(StoreError) {
                return try fill(directory, beginning, machine, environment, index, term)
            } catch { throw .store(error) }
        }
    }

    /// Creates a data directory from a backup, which is verified first.
    package static func restore(
        _ file: BackupFile,
        to path: String,
        as beginning: Beginning,
        progress: (Int) -> Void = { _ in }
    ) throws -> ArchiveHead {
        try making(path) { directory in
            let place = try makeScratch(in: directory)
            let head = try file.unpack(to: "\(place)/data.mdb", progress: progress)
            do {
                let environment = try ScratchFile.open(place)
                let tables = try StateTables.open(environment)
                let machine = try Machine(environment: environment, tables: tables)
                let (index, term) = (head.manifest.index, head.manifest.term)
                var dated = beginning
                dated.savedAt = head.time
                _ = try fill(directory, dated, machine, environment, index, term)
            } catch let error as StateError { throw StoreError.database("\(place): \(error)") }
            try FileSystem.removeDirectory(place)
            return head
        }
    }

    /// Creates a data directory from a state that is rebuilt on the new directory's disk.
    /// - Parameter rebuild: builds the state in a scratch folder. Its second result is returned.
    package static func restore<Made>(
        to path: String,
        as beginning: Beginning,
        rebuild: (_ scratch: String) throws -> (ReplayedState, Made)
    ) throws -> Made {
        try making(path) { directory in
            let place = try makeScratch(in: directory)
            let (state, made) = try rebuild(place)
            let summary = state.machine.summary
            let (index, term) = (LogIndex(summary.appliedIndex), Term(summary.appliedTerm))
            _ = try fill(directory, beginning, state.machine, state.environment, index, term)
            try FileSystem.removeDirectory(place)
            return made
        }
    }

    /// Creates the scratch folder, whose presence marks the data directory as unfinished.
    private static func makeScratch(in directory: DataDirectory) throws -> String {
        let place = "\(directory.path)/\(scratchName)"
        try FileSystem.makeDirectory(place)
        try FileSystem.syncDirectory(directory.path)
        return place
    }

    /// Locks the directory while it is filled; deletes what was created if that fails.
    private static func making<Made>(
        _ path: String,
        _ fill: (DataDirectory) throws -> Made
    ) throws -> Made {
        try checkIsNew(path)
        let wasThere = FileSystem.exists(path)
        // Lock outside the cleanup below, which must not delete another process's directory.
        let directory: DataDirectory
        do throws(StoreError) { directory = try DataDirectory(path) } catch {
            throw BackupError.store(error)
        }
        // Keeps the lock until the cleanup is done.
        defer { extendLifetime(directory) }
        guard !WriteAheadLog.exists(directory.logPath), !FileSystem.exists("\(path)/\(scratchName)")
        else {
            throw BackupError.occupied(path: path, reason: "directory is in use by another process")
        }
        do { return try fill(directory) } catch {
            let cause = error
            do { try undo(path, keepsDirectory: wasThere) } catch {
                throw BackupError.store(
                    .system("\(cause); failed to delete the partial directory: \(error)")
                )
            }
            throw cause
        }
    }

    private static func fill(
        _ directory: DataDirectory,
        _ beginning: Beginning,
        _ machine: Machine,
        _ environment: Environment,
        _ last: LogIndex,
        _ term: Term
    ) throws(StoreError) -> SnapshotManifest {
        let index: LogIndex
        do throws(StateError) {
            if beginning.delaysLocks {
                // The server would raise the level only after it has begun to serve.
                try machine.raiseLevel(to: .newest)
                try machine.endAllSessions()
            }
            let summary = machine.summary
            let used = max(summary.clientIndex, machine.laterIndex)
            let origin: RestoredIndex.Origin = beginning.savedAt.map { .saved(at: $0) } ?? .undated
            let first = RestoredIndex.first(above: used, of: origin, now: wallMilliseconds())
            let skipped = max(first, beginning.firstIndex.rawValue) - 1
            index = max(last, LogIndex(summary.restores.entry(ofClientIndex: skipped)))
            try machine.forgetMembers(skippingTo: index.rawValue)
            try machine.markRestored(delaysLocks: beginning.delaysLocks)
        } catch { throw .database("\(directory.path): \(error)") }
        let manifest = try writeSnapshot(
            of: environment,
            format: machine.summary.format,
            at: index,
            term: term,
            in: directory
        )
        try createLog(in: directory, name: beginning.name, behind: manifest)
        return manifest
    }

    private static let node = NodeID(1)

    /// Stores a state as the snapshot of a cluster with one voter.
    package static func writeSnapshot(
        of environment: Environment,
        format: Int,
        at index: LogIndex,
        term: Term,
        in directory: DataDirectory
    ) throws(StoreError) -> SnapshotManifest {
        let voters = Membership(voters: [node])
        do throws(SnapshotError) {
            let store = try SnapshotStore(directory: directory.snapshotsPath)
            return try store.create(of: environment, bytesPerSecondMax: nil) { _ in
                SnapshotCoverage(
                    index: index,
                    term: term,
                    membership: MembershipRecord(index: index, membership: voters),
                    formatVersion: format
                )
            }
        } catch { throw StoreError(error) }
    }

    /// Creates the log. This must be the last step, because a server starts on any directory that
    /// has one.
    package static func createLog(
        in directory: DataDirectory,
        name: String,
        behind manifest: SnapshotManifest
    ) throws(StoreError) {
        try WriteAheadLog.create(
            directory.logPath,
            identity: NodeIdentity(clusterID: randomID(), node: node, name: name),
            memberships: [],
            behind: manifest
        )
    }

    private static func randomID() -> [UInt8] {
        (0..<16).map { _ in UInt8.random(in: .min ... .max) }
    }

    private static func checkIsNew(_ path: String) throws(BackupError) {
        guard FileSystem.exists(path) else { return }
        var names: [String]
        do throws(DiskError) {
            names = try FileSystem.listStored(path)
            // An empty wal folder is allowed, because it may be a mount point.
            if names.contains("wal"), try FileSystem.listStored("\(path)/wal").isEmpty {
                names.removeAll { $0 == "wal" }
            }
        } catch { throw .disk(error) }
        guard !names.isEmpty else { return }
        // A directory with a log belongs to a node, whatever else it has.
        let isUnfinished =
            (try? FileSystem.isPresent("\(path)/wal/data.mdb")) == false
            && (names.contains(scratchName) || names.contains(unfinishedLog))
        throw .occupied(
            path: path,
            reason: isUnfinished
                ? "left by an interrupted restore; delete it and retry"
                : "already exists and is not empty"
        )
    }

    /// Deletes the scratch folder that a killed restore or import has left in a complete directory,
    /// and closes the directory to further imports. The server calls this while it holds the lock.
    package static func removeLeftovers(_ directory: DataDirectory) throws(BackupError) {
        guard WriteAheadLog.exists(directory.logPath) else { return }
        do throws(DiskError) {
            try FileSystem.remove("\(directory.path)/\(importsName)")
            try FileSystem.removeDirectory("\(directory.path)/\(scratchName)")
        } catch { throw .disk(error) }
    }

    /// Deletes a partial directory. The log goes first, because no server starts without one.
    private static func undo(_ path: String, keepsDirectory: Bool) throws {
        try WriteAheadLog.remove("\(path)/wal")
        for name in [scratchName, "state", "snapshots"] {
            try FileSystem.removeDirectory("\(path)/\(name)")
        }
        try FileSystem.remove("\(path)/LOCK")
        if !keepsDirectory { try FileSystem.removeDirectory(path) }
    }
}
