package import Clocks
import LMDB
package import Raft
package import RaftStore

/// What the driver has for a worker.
enum Next<Job: Equatable & Sendable>: Equatable, Sendable {
    case perform(Job)
    /// There is no job before this time, unless the worker is woken.
    case wait(until: MonotonicTime)
}

/// A piece of work on the state's file. These jobs are performed one at a time.
package enum FileJob: Equatable, Sendable {
    case measureRoom
    /// Frees the memory of merged layers, or keeps it for the next layer while writes go on.
    case releaseMemory
    /// Selects the rows of a checkpoint. Nothing reaches the file yet.
    case begin(CheckpointPolicy.Checkpoint)
    case flushHistory
    /// Merges the frozen layer by one commit, unless that would change more pages than `bytesMax`.
    case mergeAtOnce(bytesMax: Int)
    /// Commits one step of the checkpoint.
    case advance(bytes: Int)
    /// Reads rows of the file, to compare them with their sums.
    case scan(bytes: Int, beginsPass: Bool)
    case beginShrinkingIfDue(onlyIfUrgent: Bool)
    case continueShrinking
    case stopShrinking
    /// Puts the smaller file in the old one's place.
    case finishShrinking
    /// Replaces the state by a snapshot.
    case install(SnapshotManifest)
    /// The same without room for a copy: the snapshot's file becomes the state's.
    case move(SnapshotManifest)
    /// Saves all rows, and merges them until the deadline.
    case close(deadline: MonotonicTime)
}

/// What a `FileJob` has found or reached.
package enum FileOutcome: Equatable, Sendable {
    case done
    case room(StateRoom)
    /// The scan's pass has ended, or the smaller file has all rows.
    case complete
    /// The state has another file now. `isVerified` says whether its rows were read.
    case replaced(isVerified: Bool)
}

/// The state's buffer and file between two jobs.
struct FileFacts {
    var use = BufferUse()
    /// The newest commit of the buffer that survives a crash.
    var durableID: UInt64 = 0
    /// Whether a run is being written.
    var isSaving = false
    /// Whether `FileJob.advance` has something to do.
    var hasWork = false
    /// The share of the frozen layer that is merged; 1 without such a layer.
    var mergedShare = 1.0
    var isShrinking = false

    /// A commit that changed no row has a number too, but needs no checkpoint.
    func isDurable(commit id: UInt64) -> Bool {
        durableID >= id || !isSaving && use.active.isEmpty && !use.active.hasEmptiedTable
    }
}

/// A piece of work on the snapshots. These jobs are performed one at a time, beside the `FileJob`s.
package enum SnapshotJob: Equatable, Sendable {
    /// Checks that the file of a recorded snapshot exists.
    case lookFor(SnapshotManifest)
    /// Verifies the next bytes of the log or a snapshot. The replica is told of a damaged log.
    case checkLog(bytes: Int, begins: Bool)
    case check(SnapshotManifest, bytes: Int, begins: Bool)
    /// Removes a snapshot that has this damage, or whose file is missing.
    case setAside(SnapshotManifest, damage: String?)
    /// Copies the log, which has this damage, if there is room.
    case keepLog(damage: String)
    /// Deletes the snapshots that are older than the recorded ones.
    case prune(recorded: [SnapshotManifest])
    /// Makes room for a copy, and fixes the moment that the copy will show.
    case beginCopy(stateBytes: Int)
    case copy(bytes: Int)
    case flushHistory
    /// Makes the copy durable, and reads it back from the disk.
    case seal
    /// Gives the copy its name and manifest. From then on a start may use it.
    case publish(SnapshotManifest)
    /// Tells the replica, which records the snapshot and drops `logBytes` bytes of its log.
    case announce(SnapshotManifest, logBytes: Int)
    /// Deletes the copy that is not published.
    case discard
    /// Deletes a snapshot that is published but not announced, or that Raft has ignored.
    case withdraw(SnapshotManifest)
    /// Deletes the snapshots up to this index, recorded or not, and a damaged state's file, to make
    /// way for the leader's snapshot.
    case dropOutdated(through: LogIndex)
}

/// What a `SnapshotJob` has found or reached.
package enum SnapshotOutcome: Equatable, Sendable {
    case done
    /// The recorded snapshot's file is missing or incomplete.
    case missing
    case damaged(reason: String)
    /// The copy has all rows, or a check has reached the end of its file.
    case complete
    case sealed(SnapshotManifest)
}

/// What decides whether a snapshot is due.
struct SnapshotFacts {
    /// The snapshots that the log records, oldest first.
    var recorded: [SnapshotManifest] = []
    /// The size of the log after the newest recorded snapshot, and the log's last index.
    var logBytes = 0
    var lastIndex = LogIndex.zero
    var stateBytes = 0
    /// False while a node that has joined applies entries from before the first members it knows.
    var knowsMembers = true
    /// Whether a restore is being staged, or its rows are not merged yet.
    var isRestoring = false
}
