/// Limits and timings of this module.
enum SnapshotTransferLimits {
    /// Concurrent exports of the state, and the disk space that must stay free beside one.
    static let exportsMax = 2
    static let exportFreeBytesMin = 32 << 20
    /// Disk space for a restore, in sizes of its state: the log, the staged rows, the last step.
    static let restoreCopies = 4
    /// A restore asks the other voters for their disk space again after so many bytes.
    static let roomCheckBytes = 16 << 20
    /// Longest pause after a failed backup.
    static let backupRetrySeconds = 60
    /// How often the first backup after a start asks whether the server has caught up.
    static let readinessPause = Duration.milliseconds(100)
}
