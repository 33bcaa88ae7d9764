package import Clocks

/// Limits and timings of this module.
package enum StorageLimits {
    /// How often the disk's room is measured, and the log's size is compared with the state's.
    package static let checkMilliseconds: Milliseconds = 100
    /// The pause before a checkpoint or an installation that ran out of disk space is retried.
    package static let diskFullRetryMilliseconds: Milliseconds = 200
    /// The pause before deletes that a full disk blocks are merged anew, which copies their layer.
    static let deletesRetryMilliseconds: Milliseconds = 5_000
    /// The longest pause between two steps of a checkpoint.
    static let checkpointPauseMillisecondsMax: Milliseconds = 20
    /// A stop merges the state's buffer for this long, and leaves the rest to the next start.
    static let closingMergeMilliseconds: Milliseconds = 20_000
    /// The rates of the scan for damage: normally; in the first pass over a state that was opened
    /// unverified; and in the pass that a new snapshot waits for.
    static let scanBytesPerSecond = 2 << 20
    static let firstScanBytesPerSecond = 32 << 20
    static let snapshotScanBytesPerSecond = 200 << 20
    static let scanStepBytes = 256 << 10
    /// The pause between two passes of the scan, and of the checks of log and snapshots.
    static let scanPauseMilliseconds: Milliseconds = 10_000
    /// The bytes of a step that checks the log or a snapshot, and the time until the next: usually
    /// one each time that an idle server wakes, and more for a snapshot that a follower refused.
    static let checkStep: (bytes: Int, pause: Milliseconds) = (128 << 10, 900)
    static let hurriedCheckStep: (bytes: Int, pause: Milliseconds) = (2 << 20, 10)
    /// How often the state is checked for free pages, the pause after a failed rewrite, and the
    /// pause between two steps of a rewrite.
    static let shrinkCheckMilliseconds: Milliseconds = 1_000
    static let shrinkRetryMilliseconds: Milliseconds = 10_000
    static let shrinkStepMilliseconds: Milliseconds = 4
    /// The state is rewritten at most this often, unless the disk needs the space. With large
    /// values that change often, the file would grow again at once.
    static let shrinkPauseMilliseconds: Milliseconds = 600_000
    /// The write rate of snapshots, which leaves bandwidth for the log's flushes.
    package static let snapshotBytesPerSecond = 100 << 20
    /// Disk space that must stay free for log and state while a snapshot is copied.
    package static let snapshotFreeBytesMin = 32 << 20
    /// After this long without a snapshot, a log of an eighth of the state makes one due.
    static let oldSnapshotMilliseconds: Milliseconds = 600_000
    static let oldSnapshotLogDivisor = 8
    /// How long a file system may take to count the blocks of a deleted file as free.
    static let roomSettlingMilliseconds: Milliseconds = 5_000
    /// How long the log before a new snapshot stays although room is short, for followers and
    /// backups that are a little behind.
    static let coveredLogMilliseconds: Milliseconds = 1_000
    /// Writers are slowed so that the log's headroom lasts at least this long.
    static let headroomMillisecondsMin: Milliseconds = 2_000
    /// How long `WritePace.slowest` takes to write `snapshotFreeBytesMin`.
    static let reserveSecondsAtSlowestPace = 32
    /// The log is kept for a follower's transfer up to this many times the state with its margin.
    /// Beyond that another snapshot is far cheaper.
    static let transferLogCopiesMax = 4
    /// How long a node counts as full after it has refused a snapshot that it needs.
    static let refusedOfferMilliseconds: Milliseconds = 6_000
    /// The pause after old snapshots could not be deleted.
    static let pruneRetryMilliseconds: Milliseconds = 1_000
    /// The pause after a failed snapshot.
    static let snapshotRetryMilliseconds: Milliseconds = 5_000

    /// How long a claim waits for room, and how long a transfer that stands still keeps its room.
    /// That is 15 s, plus the time for copying or verifying `bytes` at 10 MB/s.
    static func claimMilliseconds(for bytes: Int) -> Milliseconds {
        Milliseconds(15_000 + Int64(bytes / 10_000))
    }
}
