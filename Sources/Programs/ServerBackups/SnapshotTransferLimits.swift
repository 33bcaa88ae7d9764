/// Limits and timings of this module.
enum SnapshotTransferLimits {
    /// Concurrent exports of the state.
    static let exportsMax = 2
    /// An export fails once the Raft thread has waited this long for the disk.
    static let stalledExportSeconds = 10
    /// The disk space for a restore, as a multiple of its state's size. It covers the log, the
    /// staged rows and the last step.
    static let restoreCopies = 4
    /// An upload and a restore ask for disk space again after this many bytes.
    static let roomCheckBytes = 16 << 20
    /// The most objects that the log names as differing from a restored snapshot.
    static let loggedDifferencesMax = 100
    /// How often the threads of backups look for work.
    static let backupPollMilliseconds: Int64 = 100
    /// The interval between two files of the backup's log, and between two attempts.
    static let logFileMilliseconds: Int64 = 2_000
    /// The interval between two checks that the newest backup's files still exist.
    static let fileCheckMilliseconds: Int64 = 60_000
    /// The interval between two surveys of what the backup's files restore.
    static let surveyMilliseconds: Int64 = 30_000
    /// A server that has been ready for this long knows all that was committed before its start.
    static let catchUpMilliseconds: Int64 = 3_000
    /// A snapshot is given up if the backups' volume accepts none of its bytes for this long.
    static let backupStallMilliseconds: Int64 = 60_000
    /// How long a stop waits for the backup of the last entries.
    static let lastLogTimeout = Duration.seconds(2)
}
