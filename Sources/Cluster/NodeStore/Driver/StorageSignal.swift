package import Clocks
package import Raft
package import RaftStore
package import Replica

/// What the driver asks of its owner, beside the jobs.
enum StorageSignal: Equatable, Sendable {
    case wake(StorageParty)
    /// The verifications up to this number have ended.
    case verified(through: Int, succeeded: Bool)
    case room(claim: Int, RoomAnswer)
    case notice(StorageNotice)
}

/// The parties that wait for the driver. In a server each is a thread.
package enum StorageParty: Sendable {
    case fileWorker, snapshotWorker, applier
}

/// An event for the server's log and metrics.
package enum StorageNotice: Equatable, Sendable {
    /// Writes are refused from now on since the state has no room, or are accepted again.
    case room(isFull: Bool)
    case shrunk(milliseconds: Milliseconds)
    case shrinkingFailed(StoreError)
    case scanFailed(StoreError)
    /// The last checkpoint before a stop found no room.
    case closedWithoutCheckpoint
    /// The state is corrupt, and the marker which says so could not be written.
    case markingFailed(StoreError)
    case snapshotTaken(SnapshotManifest, milliseconds: Milliseconds)
    /// `isRepeated` says that the attempt before this one failed too.
    case snapshotFailed(SnapshotError, isRepeated: Bool)
    case snapshotLost(SnapshotManifest)
    /// The log or a snapshot is damaged, and is being replaced.
    case repairing(RepairedFile, reason: String)
    /// The log or a snapshot could not be checked, or a damaged one could not be kept.
    case checkingFailed(SnapshotError)
    case pruningFailed(SnapshotError)
    /// The disk's room could not be measured, or the log's free space could not be returned.
    case keepingRoomFailed(StoreError)
    /// This node asks for another pace of writes.
    case pace(WritePace)
    /// The log makes way for a snapshot; see `LogRescue`.
    case droppingLog(through: LogIndex)
    /// The node's own snapshots up to this index make way for the leader's.
    case droppingSnapshots(through: LogIndex)
    /// The leader's snapshot has become the state; see `FileJob.move`.
    case movedSnapshot(SnapshotManifest)

    /// Why writes are refused after `room(isFull: true)`.
    package static let fullText = "no disk space for the state"
}
