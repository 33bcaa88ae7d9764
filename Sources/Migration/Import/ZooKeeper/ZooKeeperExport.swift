import CheckedFiles
import LMDB
import LogCommands
import Platform
import Raft
import RaftStore
import ZooKeeperProtocol

/// Writes the znodes and sessions of a state as the data directory of a ZooKeeper server:
/// `version-2` with a snapshot and the two epoch files. The folder appears only once complete.
package final class ZooKeeperExport {
    package struct Result: Equatable, Encodable, Sendable {
        package var snapshotPath = ""
        /// The snapshot's zxid. It begins a new epoch, so that it is above all that clients of
        /// Roost have seen.
        package var zxid: UInt64 = 0
        /// The term of the last entry that the snapshot has.
        package var term: UInt64 = 0
        package var index: UInt64 = 0
        /// Whether the stopped node was a follower. Its leader may have later entries.
        package var wasFollower = false
        package var znodes = 0
        package var ttlZnodes = 0
        /// The size of the longest data or path.
        package var largestBytes = 0
        package var sessions = 0
        /// The number of sessions whose password differs from the one ZooKeeper derives. They are
        /// exported, so their ephemeral znodes last until the timeout, but cannot be resumed.
        package var lostSessions = 0
    }

    /// The folder for temporary files; deleted by `close`.
    package let scratchPath: String

    private let path: String
    private let unfinishedPath: String
    private let progress: ImportProgress
    private var isNew = false
    /// The lock file, held while this export owns the temporary directories.
    private var lock: File?
    private var result = Result()

    package init(to path: String, progress: @escaping ImportProgress) {
        self.path = path
        self.progress = progress
        scratchPath = "\(path)/roost-export.tmp"
        unfinishedPath = "\(path)/version-2.unfinished"
    }

    private var lockPath: String { "\(path)/roost-export.lock" }

    /// Creates the directory if needed, and deletes what an interrupted export left there.
    package func open() throws(ImportError) {
        try converting {
            isNew = try FileSystem.makeDirectory(path)
            let target = "\(path)/version-2"
            if FileSystem.exists(target), try !FileSystem.list(target).isEmpty {
                let reason = "is not empty; move it away, so that ZooKeeper reads no older files"
                throw ImportError.occupied(path: target, reason: reason)
            }
            let file = try File(lockPath, .create)
            guard try file.tryLock() else {
                throw ImportError.occupied(path: path, reason: "another export is writing to it")
            }
            lock = consume file
            for temporary in [scratchPath, unfinishedPath] {
                try FileSystem.removeDirectory(temporary)
                try FileSystem.makeDirectory(temporary)
            }
        }
    }

    /// Deletes the temporary files, and also the directory if it is new and still empty.
    package func close() throws(ImportError) {
        guard let held = lock.take() else { return }
        try converting {
            try FileSystem.removeDirectory(scratchPath)
            try FileSystem.removeDirectory(unfinishedPath)
            try FileSystem.remove(lockPath)
            if isNew { try FileSystem.removeIfEmpty(path) }
        }
        extendLifetime(held)
    }

    /// Exports from a file of `roost snapshot save`.
    package func write(snapshot file: String) throws(ImportError) -> Result {
        try converting {
            try write(ExportedState.open(snapshot: file, scratch: scratchPath, progress: progress))
            return try publish()
        }
    }

    /// Exports from the data directory of a stopped node.
    /// - Parameter isForced: whether to export a follower, which may lack acknowledged writes.
    package func write(dataDirectory: String, isForced: Bool = false) throws(ImportError) -> Result
    {
        try converting {
            let directory = try InspectedDirectory(dataDirectory)
            let log = try directory.log.contents()
            let memberCount = log.memberships.last?.membership.members.count ?? 1
            let wasFollower = memberCount > 1 && log.commit?.hardState.vote != log.identity?.node
            guard isForced || !wasFollower else {
                throw ImportError.refused(
                    path: dataDirectory,
                    reason: "this node was not the last leader, and may lack acknowledged writes; "
                        + "export the leader's directory, or give --force if no other node's last "
                        + "entry has a higher term or index (see roost-log status)"
                )
            }
            try write(ExportedState.open(directory, scratch: scratchPath))
            result.wasFollower = wasFollower
            guard try !directory.wasChanged() else {
                let reason = "a server was started on it during the export"
                throw ImportError.occupied(path: dataDirectory, reason: reason)
            }
            return try publish()
        }
    }

    private func converting<Value>(_ body: () throws -> Value) throws(ImportError) -> Value {
        do { return try body() } catch { throw ImportError(any: error, path: path) }
    }

    // MARK: The snapshot

    private func write(_ environment: Environment) throws {
        let file = try CheckedFile(at: "\(unfinishedPath)/snapshot")
        let snapshot = ExportedSnapshot(scratchPath: scratchPath) { [progress] done, whole in
            progress("writing znodes", done, whole)
        }
        result = try snapshot.write(environment, to: file)
        let name = DataFileName(.snapshot, zxid: result.zxid).text
        result.snapshotPath = "\(path)/version-2/\(name)"
        try FileSystem.rename(file.path, to: "\(unfinishedPath)/\(name)")
        try file.confirm()
    }

    /// Writes the epoch files, and renames the folder to `version-2`. A member of an ensemble
    /// refuses a snapshot whose epoch is later than those files say.
    private func publish() throws -> Result {
        let epoch = Array("\(Zxid.epoch(of: result.zxid))".utf8)
        for name in ["currentEpoch", "acceptedEpoch"] {
            try FileSystem.create("\(unfinishedPath)/\(name)", with: epoch, mode: 0o600)
        }
        try FileSystem.syncDirectory(unfinishedPath)
        try FileSystem.rename(unfinishedPath, to: "\(path)/version-2")
        try FileSystem.syncDirectory(path)
        if isNew { try FileSystem.syncDirectory("\(path)/..") }
        return result
    }
}
