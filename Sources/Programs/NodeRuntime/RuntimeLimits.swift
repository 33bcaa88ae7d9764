/// Limits and timings of this module.
package enum RuntimeLimits {
    /// Default maximum of event loops. Each one processes every applied batch; more than two have
    /// not been measured.
    static let eventLoopsByDefaultMax = 4
    /// Raft's tick.
    package static let tickMilliseconds: Int64 = 50
    /// The Raft thread does not poll after a commit of more entries: the other threads have use for
    /// the processors.
    static let pollEntriesMax = 64
    /// A wait for the log's disk is slow after so long; the relief thread then takes Raft's turns.
    static let slowDiskMicroseconds: Int64 = 3_000
    /// How often that thread looks for such a wait, and takes a turn during one.
    static let reliefCheckMilliseconds: Int64 = 50
    static let reliefTurnMilliseconds: Int64 = 1
    /// Entries applied in one state transaction.
    static let appliedEntriesMax = 8_192
    /// Small batches that the Raft thread applies itself: entries, and bytes of each.
    static let inlineApplyEntriesMax = 4
    static let inlineApplyBytesMax = 4_096
    /// The smallest batch that is prefetched.
    static let prefetchEntriesMin = 16
    /// It is if the last sample of entries waited for the disk more than once in so many.
    static let prefetchSampleEntries = 128
    static let prefetchEntriesPerFaultMax = 8
    /// Each takes one of the state's 126 readers.
    static let prefetchThreadsMax = 16
    static let prefetchRowsPerThreadMin = 4
    static let prefetchStackBytes = 256 << 10
    /// Rows that are prefetched for one entry, and the number at which no further entry is taken.
    static let prefetchRowsPerEntryMax = 64
    static let prefetchRowsMax = 16_384
    /// Pause before a checkpoint or an installation that ran out of disk space is retried.
    static let diskFullRetryMilliseconds: Int64 = 200
    /// How often the apply thread looks whether a merge still holds it back.
    static let heldBackMilliseconds: Int64 = 1
    /// The longest pause between two steps of a checkpoint.
    static let checkpointPauseMillisecondsMax: Int64 = 20
    /// A stop merges the state's buffer for so long, and leaves the rest to the next start.
    static let closingMergeMilliseconds: Int64 = 20_000
    /// The rates of the scan for damage: as a rule; in the first pass over a state that was opened
    /// unverified; and in the pass that a new snapshot waits for.
    static let scanBytesPerSecond = 2 << 20
    static let firstScanBytesPerSecond = 32 << 20
    static let snapshotScanBytesPerSecond = 200 << 20
    static let scanStepBytes = 256 << 10
    /// Between two passes.
    static let scanPauseMilliseconds: Int64 = 10_000
    /// How often a snapshot looks whether its pass has ended.
    static let verificationCheckNanoseconds: UInt64 = 5_000_000
    /// A node without a state repeats its request for the leader's after a refusal, and in any case
    /// after the longer time.
    static let refillRetryMilliseconds: Int64 = 1_000
    static let refillRepeatMilliseconds: Int64 = 600_000
    /// How often the state is looked at for free pages, the pause after writing it anew failed, and
    /// that between two steps.
    static let shrinkCheckMilliseconds: Int64 = 1_000
    static let shrinkRetryMilliseconds: Int64 = 10_000
    static let shrinkStepMilliseconds: Int64 = 4
    /// Between two times that it is written anew, unless the disk needs the space: large values
    /// that change often need many free pages, and would get them back at once.
    static let shrinkPauseMilliseconds: Int64 = 600_000
    /// Pause between two requests to a full file system to free the blocks of deleted files.
    static let reclaimMilliseconds: Int64 = 2_000
    /// How often the maintenance thread runs.
    static let maintenanceMilliseconds: Int64 = 100
    /// Write rate of snapshots, which leaves bandwidth for the log's flushes.
    package static let snapshotBytesPerSecond = 100 << 20
    /// Disk space that must stay free for log and state while a snapshot is copied.
    static let snapshotFreeBytesMin = 32 << 20
    /// How often the state is compared with the machine's memory, and mapped memory with its limit.
    static let memoryCheckMilliseconds: Int64 = 1_000
    static let residentCheckMilliseconds: Int64 = 20
    /// How often stale LMDB readers are cleared.
    static let readerCheckMilliseconds: Int64 = 1_000
    /// After so long without a snapshot, a log of an eighth of the state makes one due.
    static let oldSnapshotMilliseconds: Int64 = 600_000
    static let oldSnapshotLogDivisor = 8
    /// Pause after a failed snapshot.
    static let snapshotRetryMilliseconds: Int64 = 5_000
    /// A single node must be ready this long after its start, or after the last entry it applied.
    static let startSeconds: Int64 = 60
    /// How often a long start says what it does.
    static let startReportMilliseconds: Int64 = 10_000
    /// For an hour, while the data directory is opened.
    static let openingReportsMax = 360
}
