/// Limits and timings of this module; the modules below have their own.
enum ServerLimits {
    /// Default maximum of event loops. Each one processes every applied batch; more than two have
    /// not been measured.
    static let eventLoopsByDefaultMax = 4
    /// When a server first asks the others for their ACL modes, and how often then.
    static let aclModeFirstSeconds = 2
    static let aclModeSeconds = 10
    /// Size of a JAAS file.
    static let jaasBytesMax = 4 << 20
    /// Kerberos tickets that wait to be accepted; the clients of further ones are disconnected.
    static let waitingTicketsMax = 4_096
    /// Raft's tick.
    static let tickMilliseconds: Int64 = 50
    /// The Raft thread does not poll after a commit of more entries: the other threads have use for
    /// the processors.
    static let pollEntriesMax = 64
    /// Entries applied in one state transaction.
    static let appliedEntriesMax = 8_192
    /// Small batches that the Raft thread applies itself: entries, and bytes of each.
    static let inlineApplyEntriesMax = 4
    static let inlineApplyBytesMax = 4_096
    /// Upper estimate of what an entry adds to the state beside its payload.
    static let entryStateBytes = 512
    /// Disk space allocated ahead, so that entries already in the log can be applied on a full
    /// disk.
    static let stateReserveBytes = 1 << 20
    /// Pause before a batch that ran out of disk space is retried.
    static let diskFullRetryMilliseconds: Int64 = 200
    /// How often the state is looked at for free pages that the disk needs, and the pause after
    /// writing it anew failed.
    static let shrinkCheckMilliseconds: Int64 = 1_000
    static let shrinkRetryMilliseconds: Int64 = 10_000
    /// Pause between two requests to a full file system to free the blocks of deleted files.
    static let reclaimMilliseconds: Int64 = 2_000
    /// How often the maintenance thread runs.
    static let maintenanceMilliseconds: Int64 = 100
    /// Write rate of snapshots, which leaves bandwidth for the log's flushes.
    static let snapshotBytesPerSecond = 100 << 20
    /// Disk space that must stay free for log and state while a snapshot is copied.
    static let snapshotFreeBytesMin = 32 << 20
    /// How often the state is compared with the machine's memory, and mapped memory with its limit.
    static let memoryCheckMilliseconds: Int64 = 1_000
    static let residentCheckMilliseconds: Int64 = 20
    /// How often stale LMDB readers are cleared.
    static let readerCheckMilliseconds: Int64 = 1_000
    /// Pause after a failed snapshot.
    static let snapshotRetryMilliseconds: Int64 = 5_000
    /// Concurrent exports of the state, and the disk space that must stay free beside one.
    static let exportsMax = 2
    static let exportFreeBytesMin = 32 << 20
    /// Disk space for a restore, in sizes of its state: the log, the staged rows, the last step.
    static let restoreCopies = 4
    /// Longest pause after a failed backup.
    static let backupRetrySeconds = 60
    /// Size limit of the configuration file.
    static let settingsFileBytesMax = 1 << 20
    /// Connections waiting to be accepted; the kernel caps it at net.core.somaxconn.
    static let listenBacklog: Int32 = 4_096
    /// Reads of one connection before its event loop serves others.
    static let readsPerTurnMax: UInt = 4
    /// Pause before the services of configuration files are registered again after a failure.
    static let registerRetryMilliseconds = 200
    /// How long the response to a reload waits until the catalog has those services.
    static let reloadRegistrationMilliseconds = 3_000
    /// How often the services of configuration files look whether the cluster's level has risen.
    static let levelPollMilliseconds = 50
    /// A node that waits so long for its cluster tells the service manager that it has started.
    static let waitingReadyMilliseconds = 2_000
    /// Shutdown: timeout of draining connections, and the polling interval.
    static let drainMilliseconds: Int64 = 2_000
    static let drainPollMilliseconds = 5
    /// Pause between log lines of one kind that any client can cause.
    static let repeatedLogMilliseconds: Int64 = 10_000
    /// Idle time before TCP keep-alive probes, and between them, as in Go's servers.
    static let keepAliveSeconds = 15
    /// A node whose threads stall for so long is not ready, or not live.
    static let notReadyMilliseconds: Int64 = 5_000
    static let notLiveMilliseconds: Int64 = 30_000
    /// Longest duration of a temporary log level.
    static let logLevelMillisecondsMax: Int64 = 86_400_000
    /// A single node must be ready this long after its start.
    static let startSeconds: Int64 = 60
}
