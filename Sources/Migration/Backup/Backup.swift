package import Platform
package import RaftStore
package import StateMachine

/// Backups: a node's state in one file.
///
/// The file is a gzipped tar with the members and checksums of Consul's snapshots, so `consul
/// snapshot save` and `inspect` work with Roost, and standard tools can unpack it. The state in it
/// is Roost's: a compact copy, as in a node's own snapshots. gzip's blocks are stored, not
/// compressed, so the length is known in advance and no buffering is needed.
///
/// This module opens no connection and reads no clock. It never changes a state that is in use.
///
/// Map: `ArchiveLayout` has the byte diagram, `ArchiveHead` the description. `ArchiveWriter` and
/// `ArchiveReader` work in pieces; `BackupFile` reads a file, `StateCheck` verifies the state in
/// it. `SnapshotRestore` creates a data directory from a state. `BackupDirectory` names and prunes
/// scheduled backups.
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
}
