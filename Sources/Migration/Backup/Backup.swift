package import Platform
package import RaftStore
package import StateMachine

/// Backups: a node's state in one file, and its committed log in many.
///
/// A snapshot is a gzipped tar with the members and checksums of Consul's, so `consul
/// snapshot save` and `inspect` work with Roost, and standard tools can unpack it. The state in it
/// is Roost's: a compact copy, as in a node's own snapshots. gzip's blocks are stored, not
/// compressed, so the length is known in advance and no buffering is needed.
///
/// This module opens no connection and decides nothing by a clock of its own. It never changes a
/// state that is in use, or a backup's file that has its name.
///
/// Map: `ArchiveLayout` has the byte diagram, `ArchiveHead` the description. `ArchiveWriter` and
/// `ArchiveReader` work in pieces; `BackupFile` reads a file, `StateCheck` verifies the state in
/// it. `SnapshotRestore` creates a data directory from a state. `BackupDirectory` names a server's
/// backups; `SnapshotTiming` and `Retention` decide which come and go. `Log/` writes the log's
/// files, `Chain/` reads a directory of several servers' files, and `Replay/` applies entries.
/// `BackupSurvey` tells a server what its files restore. `BackupVolume` allows for network shares.
package enum BackupError: Error, Sendable {
    case disk(DiskError)
    case store(StoreError)
    case state(StateError)
    /// The file is not a backup of Roost.
    case foreign(String)
    case newerFormat(what: String, found: UInt64, known: UInt64)
    /// The file is incomplete.
    case truncated(at: Int)
    case damaged(String)
    /// The target already exists or is in use.
    case occupied(path: String, reason: String)
}

extension BackupError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .disk(let error): "\(error)"
        case .store(let error): "\(error)"
        case .state(let error): "\(error)"
        case .foreign(let reason): "not a Roost snapshot: \(reason)"
        case .newerFormat(let what, let found, let known):
            "\(what) has format \(found), newer than \(known), the newest supported; "
                + "upgrade Roost"
        case .truncated(let offset): "incomplete: ends after \(offset) bytes"
        case .damaged(let what): "damaged: \(what)"
        case .occupied(let path, let reason): "\(path): \(reason)"
        }
    }

    /// Whether the file may be intact, and only needs a newer version to be read.
    package var isOfNewerVersion: Bool {
        switch self {
        case .newerFormat, .state(.newerLevel): true
        default: false
        }
    }

    init(_ error: SnapshotError) {
        if case .disk(let cause) = error {
            self = .disk(cause)
        } else {
            self = .store(StoreError(error))
        }
    }
}

/// Limits of this module.
enum BackupLimits {
    /// The description and the checksums; usually a few hundred bytes.
    static let memberBytesMax = 1 << 20
    /// Bytes per read and write.
    static let pieceBytes = 1 << 18
    /// Errors that a check lists.
    static let flawsMax = 20
    /// Nesting of the description's JSON.
    static let jsonDepthMax = 16

    /// No index comes near this, so that adding to one cannot overflow.
    static let indexMax: UInt64 = 3 << 61
    /// A block of the log ends after so many bytes, and so fits a processor's cache.
    static let blockBytes = 256 << 10
    /// The largest valid block; more than any block with the longest entry needs.
    static let blockBytesMax = 256 << 20
    /// A file of the log ends after so many bytes.
    static let logFileBytes = 64 << 20
    /// The amount of waiting log at which a file is written ahead of schedule.
    static let urgentBytes = 8 << 20
    /// A longer flush would delay those of a log on the same disk.
    static let unsyncedBytesMax = 8 << 20
    /// Smaller files of the log are merged, at this interval.
    static let smallFileBytes = 1 << 20
    static let mergeMilliseconds: Int64 = 15 * 60_000
    /// Snapshots that are kept beside the scheduled ones, and the pause between two.
    static let extraSnapshotsMax = 2
    static let extraPauseMilliseconds: ClosedRange<Int64> = 2_000...600_000
    /// The pause after a failed snapshot.
    static let retryMilliseconds: ClosedRange<Int64> = 2_000...60_000
    /// What backups leave free of the data's own disk, beside room for copies of the state.
    static let sharedMarginBytes = 1 << 30
    /// Files of the log that one survey reads, and with how many others it compares each.
    static let surveyFilesMax = 256
    static let comparedFilesMax = 3
    /// How often a command begins to read a directory whose files are deleted meanwhile.
    static let readAttemptsMax = 5
    /// Levels of folders in which backups are looked for.
    static let folderDepthMax = 4
    /// By how much the end of a backup's log may precede a time that it should reach.
    static let lagMilliseconds: Int64 = 60_000
    /// Entries that are searched for one with a time.
    static let timeSearchEntries: UInt64 = 64
    /// Entries and payload bytes per step of a replay.
    static let replayEntriesMax = 8_192
    static let replayBytesMax = 8 << 20
}
