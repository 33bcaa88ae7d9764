package import Raft
package import RaftStore

/// What the log's full disk did not accept. It is retried at each tick.
struct StorageBacklog {
    /// The write that failed and all later ones, in order. Until they are stored, the node neither
    /// leads nor campaigns.
    var writes: [LogWrite] = []
    /// The newest snapshot that is not on record.
    var snapshot: SnapshotManifest?

    /// Whether a write installs this snapshot.
    func installs(_ snapshot: SnapshotDescriptor) -> Bool {
        writes.contains { $0.snapshot == snapshot }
    }
}

/// Writes to the log, and snapshots on record.
extension Consensus {
    /// Makes a write durable; call `advance` again afterwards. If the disk is full, the write is
    /// retried at each tick. Until it succeeds, the node does not lead, and does only what needs no
    /// disk. Other errors are thrown.
    package mutating func store(
        _ write: LogWrite,
        _ effects: inout [ConsensusEffect]
    ) throws(ReplicaError) {
        assert(backlog.writes.last.map { $0.id < write.id } ?? true, "writes are stored in order")
        if backlog.writes.isEmpty, try tryStore(write, &effects) { return }
        backlog.writes.append(write)
        node.storageFailed()
    }

    mutating func retryStorage(_ effects: inout [ConsensusEffect]) throws(ReplicaError) {
        try retryWrites(&effects)
        if let snapshot = backlog.snapshot { try recordSnapshot(snapshot) }
    }

    private mutating func retryWrites(_ effects: inout [ConsensusEffect]) throws(ReplicaError) {
        guard !backlog.writes.isEmpty else { return }
        while let write = backlog.writes.first {
            guard try tryStore(write, &effects) else { return }
            backlog.writes.removeFirst()
        }
        node.storageRecovered()
    }

    /// - Returns: false if the disk is full; nothing has changed then.
    private mutating func tryStore(
        _ write: LogWrite,
        _ effects: inout [ConsensusEffect]
    ) throws(ReplicaError) -> Bool {
        assert((backlog.writes.first?.id ?? write.id) == write.id, "no write overtakes another")
        do {
            if let snapshot = write.snapshot { try record(snapshot) }
            try log.write(write)
        } catch {
            guard case .diskFull = error else { throw .log(error) }
            return false
        }
        if let snapshot = write.snapshot { install(snapshot, &effects) }
        node.persisted(write.id)
        return true
    }

    // MARK: Received snapshots

    /// Records a received snapshot. This comes before the log restarts behind it, and that before
    /// the state is replaced: after a crash in between, the next start rebuilds the state from the
    /// snapshot. A recorded snapshot keeps its file.
    private mutating func record(_ snapshot: SnapshotDescriptor) throws(StoreError) {
        guard let manifest = received[snapshot] else { return }
        if corruption.isCorrupt {
            try log.recordAlone(manifest)
        } else {
            try log.record(manifest, keeping: ReplicaLimits.snapshotsOnRecord)
        }
        received[snapshot] = nil
    }

    private mutating func install(
        _ snapshot: SnapshotDescriptor,
        _ effects: inout [ConsensusEffect]
    ) {
        assert(snapshot.index <= node.commit, "only a committed state is installed")
        guard let manifest = log.manifests.last(where: { $0.descriptor == snapshot }) else {
            preconditionFailure("snapshot \(snapshot.index.rawValue) was not received")
        }
        let lost = pending.skip(upTo: snapshot.index)
        if !lost.isEmpty { effects.append(.refuse(lost, .noLeader)) }
        let isCorrupt = corruption.isCorrupt
        corruption.replacementBegan(at: manifest.index, commit: node.commit)
        effects.append(.order(isCorrupt ? .refill(manifest) : .install(manifest)))
    }

    // MARK: Own snapshots

    /// Records a snapshot and compacts the log up to the one before it, keeping `trailingEntries`
    /// for followers that lag a little. If the disk is full, recording is retried at the next tick,
    /// and nothing is dropped until then.
    package mutating func recordSnapshot(_ manifest: SnapshotManifest) throws(ReplicaError) {
        backlog.snapshot = nil
        // A snapshot of a corrupt state is useless.
        guard corruption.divergence == nil else { return }
        // A snapshot of the leader may have arrived meanwhile.
        if let newest = log.newestManifest, manifest.index <= newest.index { return }
        let kept = limits.trailingEntries
        let target: LogIndex
        do {
            try log.record(manifest, keeping: ReplicaLimits.snapshotsOnRecord)
            // The older snapshot is useful only with the entries after it.
            guard let oldest = log.manifests.first, log.manifests.count > 1,
                manifest.index.rawValue > kept
            else { return }
            target = min(LogIndex(manifest.index.rawValue - kept), oldest.index)
            try log.compact(upTo: target)
        } catch {
            guard case .diskFull = error else { throw .log(error) }
            backlog.snapshot = manifest
            return
        }
        compactedUpTo = target
        node.compacted(upTo: target)
    }

    /// Frees some of the room of dropped entries; call it when idle. A full disk is tolerated: a
    /// later call tries again.
    package mutating func collectGarbage() throws(ReplicaError) {
        do { try log.collectGarbage() } catch {
            guard case .diskFull = error else { throw .log(error) }
        }
    }
}
