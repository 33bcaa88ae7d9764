package import Raft
package import RaftStore

/// What a `ReplicaDriver` tells the owner of the node's state and snapshots.
package enum StorageEvent: Equatable, Sendable {
    /// The log has grown by this many bytes. `memberships` is nil unless the write changes them.
    case logWritten(bytes: Int, memberships: [MembershipRecord]?)
    /// The log records these snapshots now. This event comes at each tick.
    case snapshotsRecorded([SnapshotManifest])
    /// A follower that got a snapshot needs the entries after this one. It comes at each tick.
    case logNeeded(after: LogIndex?)
    /// A snapshot is needed whatever the log's size; `snapshotTaken` is to be posted to the inbox.
    case snapshotWanted
    /// The leader's snapshot, the last of the recorded ones, is about to replace the state.
    case installOrdered(recorded: [SnapshotManifest])
    /// A leader's snapshot has arrived, but the log has its entries, or that leader is deposed.
    case snapshotIgnored(SnapshotManifest)
    /// A transfer of the newest snapshot has failed, perhaps because its file is damaged.
    case snapshotRefused
    /// The log has damage, which the next snapshot replaces.
    case logDamaged(reason: String)
    /// The state has applied a change of the members, or of the cluster's level.
    case clusterChanged
    /// The state is corrupt. Nil means that the corrupt state has been replaced.
    case diverged(Divergence?)
}
