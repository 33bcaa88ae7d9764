package import HistoryStore
package import LMDB
package import Platform
package import RaftStore

/// Sizes of the node's files.
package struct StorageMetrics: Sendable {
    package var log: SlotPool.Sizes
    /// The bytes written to the log since the last snapshot.
    package var bytesSinceSnapshot: Int
    package var lastSnapshot: SnapshotManifest?
    /// The size of the state; nil if it is unknown.
    package var stateBytes: Int?
    package var buffer: BufferUse
    package var checkpoints: CheckpointFigures
    package var space: FileSystemSpace?
    package var history: HistoryStatus

    package init(
        log: SlotPool.Sizes,
        bytesSinceSnapshot: Int,
        lastSnapshot: SnapshotManifest?,
        stateBytes: Int?,
        buffer: BufferUse,
        checkpoints: CheckpointFigures,
        space: FileSystemSpace?,
        history: HistoryStatus
    ) {
        self.log = log
        self.bytesSinceSnapshot = bytesSinceSnapshot
        self.lastSnapshot = lastSnapshot
        self.stateBytes = stateBytes
        self.buffer = buffer
        self.checkpoints = checkpoints
        self.space = space
        self.history = history
    }
}
