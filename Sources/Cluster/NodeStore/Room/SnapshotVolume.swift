import HistoryStore
import Platform
package import RaftStore

/// The disk that holds the snapshots: a server's file system, or the simulator's model of one.
package protocol SnapshotVolume {
    /// - Parameter recorded: the snapshots that the log records, oldest first.
    func measure(recorded: [SnapshotManifest]) throws(SnapshotError) -> SnapshotSpace
    /// Drops the oldest history on this disk, if there is so much.
    func dropHistory(byteCount: Int)
    /// Copies the log, if so much room is left then.
    func keepDamagedLog(leaving bytes: Int) throws(SnapshotError)
    /// Deletes that copy, and the last damaged snapshot.
    /// - Returns: whether there was any.
    func dropDamagedFiles() throws(SnapshotError) -> Bool
}

/// What is on the snapshots' disk, beside log and state.
package struct SnapshotSpace: Sendable {
    package var freeBytes: Int
    /// The free space of the log's disk, if that is another one.
    package var logFreeBytes: Int?
    package var historyBytes = 0
    /// The size of the newest recorded snapshot; 0 if there is none, or its file is lost.
    package var newestBytes = 0
    package var olderBytes = 0
    /// The size of the copy that is under way.
    package var copiedBytes = 0
    /// What has arrived of a leader's snapshot.
    package var incomingBytes = 0
    /// The size of a damaged state's file, which is kept until its room is needed.
    package var damagedBytes = 0
    /// What a copy leaves free for log and state. All margins of `RoomPlan` are parts of it.
    package var reserveBytes = StorageLimits.snapshotFreeBytesMin

    package init(freeBytes: Int) { self.freeBytes = freeBytes }
}

/// A server's `SnapshotVolume`. The log and the history may have volumes of their own.
package struct MountedVolume: SnapshotVolume {
    private let store: RunningStore
    private let logPath: String
    private let historyPath: String

    package init(of store: RunningStore, logPath: String, historyPath: String) {
        (self.store, self.logPath, self.historyPath) = (store, logPath, historyPath)
    }

    package func measure(recorded: [SnapshotManifest]) throws(SnapshotError) -> SnapshotSpace {
        let snapshots = store.snapshots
        do throws(DiskError) {
            let device = try FileSystem.status(snapshots.directory).device
            let free = try FileSystem.space(at: snapshots.directory).freeBytes
            var space = SnapshotSpace(freeBytes: free)
            if let log = try status(logPath), log.device != device {
                space.logFreeBytes = try FileSystem.space(at: logPath).freeBytes
            }
            if try status(historyPath)?.device == device {
                space.historyBytes = store.history.status.byteCount
            }
            if let newest = recorded.last,
                try status(snapshots.path(of: newest))?.size == newest.byteCount
            {
                space.newestBytes = newest.byteCount
            }
            for older in recorded.dropLast() {
                space.olderBytes += try status(snapshots.path(of: older))?.size ?? 0
            }
            space.incomingBytes = try status(snapshots.incomingPath)?.size ?? 0
            space.copiedBytes = try status(snapshots.copyPath)?.size ?? 0
            space.damagedBytes = try status(store.damagedPath)?.allocatedBytes ?? 0
            return space
        } catch { throw .disk(error) }
    }

    /// - Returns: nil if there is no such file.
    private func status(_ path: String) throws(DiskError) -> FileStatus? {
        do { return try FileSystem.status(path) } catch {
            guard error.isMissing else { throw error }
            return nil
        }
    }

    package func dropHistory(byteCount: Int) {
        store.history.upkeep.freeSpace(byteCount: byteCount, at: store.snapshots.directory)
    }

    package func keepDamagedLog(leaving bytes: Int) throws(SnapshotError) {
        do { try DamagedLogCopy(directory: logPath).write(leaving: bytes) } catch {
            throw .disk(error)
        }
    }

    package func dropDamagedFiles() throws(SnapshotError) -> Bool {
        let paths = DamagedLogCopy(directory: logPath).paths + [store.snapshots.damagedPath]
        let found = paths.filter(FileSystem.exists)
        do throws(DiskError) { for path in found { try FileSystem.remove(path) } } catch {
            throw .disk(error)
        }
        return !found.isEmpty
    }
}
