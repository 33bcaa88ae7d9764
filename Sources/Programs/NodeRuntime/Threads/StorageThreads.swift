import NodeStore
import RaftStore

/// The threads that work on the state, the snapshots and the history.
struct StorageThreads: Sendable {
    let store: RunningStore
    let applier: ApplyThread
    let maintenance: MaintenanceThread
    let history: HistoryThread
    let checkpoints: CheckpointThread

    func start() throws {
        try history.start()
        try maintenance.start()
        try checkpoints.start()
        try applier.start()
    }

    /// Ends them, and writes all applied entries to the state's file. The Raft thread must hand
    /// over no more entries.
    func stop() throws(StoreError) {
        applier.stop()
        store.stop()
        maintenance.stop()
        history.stop()
        // Closing the state flushes the history, which may produce a notice to log.
        defer { history.logNotices() }
        try checkpoints.stop()
    }
}
