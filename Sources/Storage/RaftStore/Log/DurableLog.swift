package import Raft

/// A replica's log. Implemented by `WriteAheadLog`, and by the simulator's observer around one.
///
/// When `write`, `record` or `perform` returns, its effect survives a power failure; when it
/// throws `diskFull`, nothing was changed.
package protocol DurableLog: LogStorage {
    var hardState: HardState { get }
    /// The recorded snapshots, oldest first.
    var manifests: [SnapshotManifest] { get }
    /// Whether there is space for writes.
    var room: Room { get }
    /// A counter that grows with each part of a write that the disk has finished.
    var progress: UInt64 { get }
    /// The bytes written to the segments that are in use.
    var byteCount: Int { get }
    /// Whether `LogUpkeep.collectGarbage` has work.
    var hasGarbage: Bool { get }
    /// What a read or a scan has found. Compaction beyond it is the repair.
    var damage: LogDamage? { get }

    /// Sets space aside for an entry of the next write.
    /// - Parameter freesRoom: whether the entry may use the reserve; asked only if space is short.
    /// - Returns: why there is no space; nil if there is.
    func reserve(entryBytes: Int, freesRoom: () -> Bool) -> String?
    /// The longest entry that could be stored, if `room` allows one. Like `room`, it goes by the
    /// last measurement of the disk.
    func entryBytesMax() -> Int
    /// Stores `write` atomically.
    /// - Parameter wait: is told whenever this waits for the disk.
    func write(_ write: LogWrite, wait: (any DiskWait)?) throws(StoreError)
    /// Records a durable snapshot, and drops the records of all but the newest ones.
    func record(_ manifest: SnapshotManifest, keeping count: Int) throws(StoreError)
    /// Records a durable snapshot, and drops all other records, older and newer.
    func recordAlone(_ manifest: SnapshotManifest) throws(StoreError)
    /// Drops the entries up to `index` with the next write; a recorded snapshot must cover them.
    func compact(upTo index: LogIndex) throws(StoreError)
    /// The same for entries that only the state's file covers, durably and without damage.
    func compact(upToCheckpoint index: LogIndex)
    /// - Parameter wait: is told whenever this waits for the disk.
    func perform(_ upkeep: LogUpkeep, wait: (any DiskWait)?) throws(StoreError)
    /// Takes the finding of a `LogScan`.
    func noteDamage(inSegment number: UInt64, reason: String)
    /// Marks the log as closed cleanly. It must not be used afterwards.
    func close() throws(StoreError)
}

/// A change of the log that needs a flush, and that Raft does not wait for.
package enum LogUpkeep: Sendable {
    /// Records a snapshot, as `DurableLog.record` does.
    indirect case record(SnapshotManifest, keeping: Int)
    /// Frees the room of dropped entries, which any write does too, and ends a damaged segment.
    case collectGarbage
}

/// Is told when a write starts and stops waiting for the disk. In between, another thread may
/// reserve space and read the log, which has all earlier writes and perhaps the start of this one.
/// That thread must have finished when `end` returns.
package protocol DiskWait: AnyObject {
    func begin()
    func end()
}

extension WriteAheadLog: DurableLog {}

extension DurableLog {
    package func write(_ write: LogWrite) throws(StoreError) { try self.write(write, wait: nil) }

    /// The newest recorded snapshot.
    package var newestManifest: SnapshotManifest? { manifests.last }

    /// Restarts the log after `manifest`, for a node that stopped after it installed that snapshot
    /// but before the log recorded it. The old entries are covered by the snapshot, or were never
    /// committed.
    package func beginBehind(_ manifest: SnapshotManifest) throws(StoreError) {
        try record(manifest, keeping: 1)
        var hardState = self.hardState
        if manifest.term > hardState.term {
            hardState = HardState(term: manifest.term, vote: nil, commit: hardState.commit)
        }
        hardState.commit = max(hardState.commit, manifest.index)
        try write(
            LogWrite(
                id: .zero,
                hardState: hardState,
                snapshot: manifest.descriptor,
                memberships: [manifest.membership]
            )
        )
    }
}
