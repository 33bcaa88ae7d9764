internal import LMDB
internal import Platform

/// A node's data directory, locked by one process at a time.
///
///     LOCK                        locked while a process serves (see `File.tryLock`)
///     wal/{data.mdb,lock.mdb,trust}
///     wal.damaged                 a copy of the last damaged log, if there was one
///     repairs                     see `RepairRecord`
///     state/                      see `StateDirectory`
///     state.damaged               the last damaged file of a state, if there was one
///     snapshots/INDEX-TERM.{mdb,manifest}
///     snapshots/damaged           the last damaged snapshot, if there was one
///     trial.mdb                   only while an unknown LMDB is tested
package final class DataDirectory: Sendable {
    package let path: String
    private let lock: File
    private static let lockAttempts = 50
    private static let lockPauseNanoseconds: UInt64 = 20_000_000

    /// Creates the directory if needed, accessible only to its owner, and locks it.
    package init(_ given: String) throws(StoreError) {
        guard !given.isEmpty else { throw .system("the path of the data directory is empty") }
        // Trailing slashes are dropped, so that `parentDirectory` finds the directory to sync.
        let trimmed = String(given.reversed().drop { $0 == "/" }.reversed())
        let path = trimmed.isEmpty ? "/" : trimmed
        self.path = path
        lock = try DataDirectory.takeLock(path)
        do throws(DiskError) {
            try FileSystem.makeDirectory(statePath)
            try FileSystem.makeDirectory(snapshotsPath)
            try FileSystem.syncDirectory(path)
        } catch { throw StoreError(error) }
    }

    /// Locks an existing data directory; creates nothing.
    package init(existing path: String) throws(StoreError) {
        self.path = path
        guard WriteAheadLog.exists(DataDirectory.logPath(path)) else {
            throw .system("\(path): not a Roost data directory")
        }
        lock = try DataDirectory.takeLock(path)
    }

    /// Tries an LMDB of an unknown version, and throws if Roost cannot work with it.
    /// - Returns: the warning to log at startup; nil if the version is known.
    package func tryUnknownLibrary() throws(StoreError) -> String? {
        guard !LibraryVersion.loaded.isKnown else { return nil }
        let warning =
            "this system has LMDB \(LibraryVersion.loaded), and Roost knows only "
            + "\(LibraryVersion.knownText); a full disk may end the server"
        do { try LibraryTrial.run(at: "\(path)/trial.mdb") } catch {
            if case .unusableLibrary = error { throw .system("\(error)") }
            // A server must start on a full disk, so that its clients can delete data.
            return "\(warning); page splits and shared reads could not be tested: \(error)"
        }
        return "\(warning); page splits and shared reads passed their test"
    }

    /// Refuses an LMDB of another format, before any file is created or taken for damaged.
    static func checkLibrary() throws(StoreError) {
        do { try LibraryVersion.loaded.checkFormat() } catch { throw .system("\(error)") }
    }

    private static func takeLock(_ path: String) throws(StoreError) -> File {
        try checkLibrary()
        do {
            try makeWithParents(path)
            let file = try File("\(path)/LOCK", .create)
            // Retries for a second: a server that was just killed may still be exiting.
            for attempt in 0..<lockAttempts {
                if attempt > 0 { sleepThread(nanoseconds: lockPauseNanoseconds) }
                if try file.tryLock() { return file }
            }
        } catch { throw StoreError(error) }
        throw .directoryInUse(path: path)
    }

    package var logPath: String { DataDirectory.logPath(path) }
    package var statePath: String { "\(path)/state" }
    package var snapshotsPath: String { DataDirectory.snapshotsPath(path) }

    package static func logPath(_ path: String) -> String { "\(path)/wal" }
    package static func snapshotsPath(_ path: String) -> String { "\(path)/snapshots" }

    /// Creates a directory and its missing parents, and syncs each one's parent for durability.
    private static func makeWithParents(_ path: String) throws(DiskError) {
        let parent = parentDirectory(of: path)
        do {
            guard try FileSystem.makeDirectory(path) else { return }
        } catch {
            guard error.isMissing, parent != path else { throw error }
            try makeWithParents(parent)
            try FileSystem.makeDirectory(path)
        }
        try FileSystem.syncDirectory(parent)
    }
}
