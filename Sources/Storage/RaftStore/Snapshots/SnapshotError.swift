package import LMDB
package import Platform

/// An error of snapshots. The log and the state are unaffected.
package enum SnapshotError: Error, Hashable, Sendable {
    case disk(DiskError)
    /// The rest of a snapshot does not fit beside the space that must stay free.
    case noRoom(path: String, wanted: Int, free: Int)
    /// The state could not be copied.
    case copy(LMDBError)
    case manifest(path: String, reason: String)
    case newerFormat(path: String, found: UInt64, known: UInt64)
    /// The file does not match its manifest.
    case sizeDiffers(path: String, found: Int, wanted: Int)
    case checksumDiffers(path: String, found: String, wanted: String)
    /// The disk does not have what was written to a new copy.
    case damagedCopy(path: String, reason: String)
    /// The copy was given up, since the server stops or its state is about to be replaced.
    case cancelled
    /// The state that was copied could not be checked for damage.
    case unverified
    /// The log could not be opened for a check.
    case unchecked(reason: String)
    /// The copy has no applied index.
    case undescribed(path: String, reason: String)
    /// Snapshots exist, but none is intact.
    case noneVerifies(directory: String)
}

extension SnapshotError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .disk(let error): "\(error)"
        case .noRoom(let path, let wanted, let free):
            "\(path): not enough disk space: a snapshot needs \(wanted) bytes, and the "
                + "\(free) that are free include the reserve for deletes"
        case .copy(let error): "failed to copy the state: \(error)"
        case .manifest(let path, let reason): "\(path): \(reason)"
        case .newerFormat(let path, let found, let known):
            "\(path): format \(found) is newer than \(known), the newest supported"
        case .sizeDiffers(let path, let found, let wanted):
            "\(path): size is \(found) bytes, expected \(wanted)"
        case .checksumDiffers(let path, let found, let wanted):
            "\(path): SHA-256 is \(found), expected \(wanted)"
        case .damagedCopy(let path, let reason): "\(path): damaged on the disk: \(reason)"
        case .cancelled: "the server stops"
        case .unverified: "the state cannot be verified while its disk is full or the server stops"
        case .unchecked(let reason): reason
        case .undescribed(let path, let reason): "\(path): \(reason)"
        case .noneVerifies(let directory): "\(directory): no valid snapshot"
        }
    }
}
