package import Raft
package import RaftStore

/// What the log's full disk did not accept. It is retried at each tick.
struct StorageBacklog {
    /// The write that failed and all later ones, in order. Until they are stored, the node neither
    /// leads nor campaigns.
    var writes: [LogWrite] = []
    /// The newest snapshot that is not on record.
    var snapshot: SnapshotManifest? { didSet { hasSnapshot = snapshot != nil } }
    /// Asked at each write, for which a comparison of `snapshot` with nil would copy it.
    private var hasSnapshot = false
    /// What the log is to give up for room; see `ReplicaInput`.
    var dropsOlderSnapshot = false
    var checkpoint: LogIndex?
    /// The log is compacted up to here as soon as no follower's transfer needs those entries.
    var compaction: LogIndex?
    /// Whether upkeep has found the disk full since the last tick.
    var pausesUpkeep = false

    /// Whether a snapshot or a request for room may need a `LogUpkeep`.
    var hasRequests: Bool { hasSnapshot || dropsOlderSnapshot || checkpoint != nil }

    /// Whether a write installs this snapshot.
    func installs(_ snapshot: SnapshotDescriptor) -> Bool {
        writes.contains { $0.snapshot == snapshot }
    }
}

/// What the log is storing. Meanwhile nothing else may change it.
enum WriteUnderWay {
    case entries
    /// A write that replaces the log by a leader's snapshot.
    case snapshot
    /// A `LogUpkeep`. Raft does not know of it, so its ticks without progress are counted here.
    case upkeep(ticks: Int)
}

/// Writes to the log, and snapshots on record.
extension Consensus {
    /// Prepares a write of `advance`. If this returns true, the owner passes it to `log.write`, and
    /// then calls `finish`. Otherwise the disk is full, and the write is retried at each tick.
    /// Until that succeeds, the node does not lead, and does only what needs no disk.
    package mutating func begin(_ write: LogWrite) throws(ReplicaError) -> Bool {
        precondition(
            backlog.writes.last.map { $0.id < write.id } ?? true,
            "writes are stored in order"
        )
        precondition(writeUnderWay == nil, "one write is under way at a time")
        guard backlog.writes.isEmpty, try prepare(write) else {
            postpone(write)
            return false
        }
        writeUnderWay = write.snapshot == nil ? .entries : .snapshot
        running.beginWrite()
        return true
    }

    /// Call `advance` afterwards.
    /// - Parameter error: the error of `log.write`. It is thrown, unless the disk is full.
    package mutating func finish(
        _ write: LogWrite,
        error: StoreError?,
        _ effects: inout [ConsensusEffect]
    ) throws(ReplicaError) {
        precondition(writeUnderWay != nil, "a write ends once")
        writeUnderWay = nil
        running.endWrite()
        if let error {
            guard case .diskFull = error else { throw .log(error) }
            return postpone(write)
        }
        stored(write, &effects)
        try continueCompaction()
        try beginReplacement(&effects)
    }

    /// Whether the node processes inputs. It does not while the disk seems to hang, or a write
    /// replaces the log. It is silent then, so peers, probes and clients treat it as down.
    package var takesInputs: Bool {
        switch writeUnderWay {
        case nil: true
        case .entries: !node.isStorageStalled
        case .snapshot: false
        case .upkeep(let ticks): ticks < node.limits.storageStallTicks
        }
    }

    /// Whether to take Raft's next write. A due snapshot is recorded first, since under load there
    /// is always another write.
    var takesWrite: Bool {
        writeUnderWay == nil && !(backlog.hasRequests && isUpkeepDue)
    }

    private var isUpkeepDue: Bool {
        @inline(never) get { dueSnapshot != nil || soleSnapshot != nil }
    }

    private mutating func postpone(_ write: LogWrite) {
        // A write that replaces the log stands for all before it, whose entries may never fit. It
        // has the newest hard state and all memberships, and their messages wait for it.
        if write.snapshot != nil { backlog.writes.removeAll() }
        backlog.writes.append(write)
        node.storageFailed()
    }

    mutating func tickStorage(_ effects: inout [ConsensusEffect]) throws(ReplicaError) {
        if case .upkeep(let ticks) = writeUnderWay {
            writeUnderWay = .upkeep(ticks: ticks + 1)
            if !takesInputs { handOver() }
            return
        }
        backlog.pausesUpkeep = false
        try retryWrites(&effects)
        if writeUnderWay == nil { try continueCompaction() }
    }

    private mutating func retryWrites(_ effects: inout [ConsensusEffect]) throws(ReplicaError) {
        guard !backlog.writes.isEmpty else { return }
        precondition(writeUnderWay == nil, "no write overtakes another")
        while let write = backlog.writes.first {
            guard try prepare(write) else { return }
            do { try log.write(write) } catch {
                guard case .diskFull = error else { throw .log(error) }
                return
            }
            stored(write, &effects)
            backlog.writes.removeFirst()
        }
        node.storageRecovered()
    }

    /// - Returns: false if the disk is full; nothing has changed then.
    private mutating func prepare(_ write: LogWrite) throws(ReplicaError) -> Bool {
        guard let snapshot = write.snapshot else { return true }
        do { try record(snapshot) } catch {
            guard case .diskFull = error else { throw .log(error) }
            return false
        }
        return true
    }

    private mutating func stored(_ write: LogWrite, _ effects: inout [ConsensusEffect]) {
        if let snapshot = write.snapshot { install(snapshot, &effects) }
        node.persisted(write.id)
    }

    // MARK: Received snapshots

    /// Records a received snapshot, which protects its file. Only then is the log restarted and the
    /// state replaced, so after a crash in between, a start rebuilds the state from the snapshot.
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
        precondition(snapshot.index <= node.commit, "only a committed state is installed")
        guard let manifest = log.manifests.last(where: { $0.descriptor == snapshot }) else {
            preconditionFailure("snapshot \(snapshot.index.rawValue) was not received")
        }
        writes.skip(upTo: snapshot, &effects)
        let isCorrupt = corruption.isCorrupt
        (compactedUpTo, backlog.compaction) = (min(compactedUpTo, manifest.index), nil)
        corruption.replacementBegan(at: manifest.index, commit: node.commit)
        effects.append(.order(isCorrupt ? .refill(manifest) : .install(manifest)))
    }

    // MARK: Own snapshots

    mutating func snapshotTaken(_ manifest: SnapshotManifest) {
        // A snapshot of a corrupt state is useless.
        if corruption.divergence == nil { backlog.snapshot = manifest }
    }

    private var dueSnapshot: SnapshotManifest? {
        guard let manifest = backlog.snapshot, !backlog.pausesUpkeep else { return nil }
        guard let newest = log.newestManifest else { return manifest }
        // A snapshot of the leader may have arrived meanwhile. Another copy of the same index is
        // recorded, since it may replace a damaged one.
        return manifest.index < newest.index || manifest == newest ? nil : manifest
    }

    /// The newest snapshot, if it is due to become the only one.
    private var soleSnapshot: SnapshotManifest? {
        guard backlog.dropsOlderSnapshot, !backlog.pausesUpkeep, let newest = log.newestManifest,
            mayDrop(upTo: newest.index)
        else { return nil }
        return newest
    }

    private func mayDrop(upTo index: LogIndex) -> Bool {
        index <= min(node.status().applied, node.settled)
    }

    /// A corrupt state stands in for no entry. But the majority that has outvoted it has applied
    /// the entries up to the comparison, so only later ones must stay.
    private func soundEnd(of index: LogIndex) -> LogIndex {
        guard corruption.isCorrupt, let divergence = corruption.divergence else { return index }
        return min(index, divergence.differsAt)
    }

    /// Call it when `advance` has no write. The owner passes the result to `log.perform`, and then
    /// calls `finish`. Turns may go on in between, so that a slow flush delays no heartbeat.
    package mutating func beginUpkeep() -> LogUpkeep? {
        guard writeUnderWay == nil, !backlog.pausesUpkeep, backlog.hasRequests || log.hasGarbage
        else { return nil }
        return chooseUpkeep()
    }

    @inline(never)
    private mutating func chooseUpkeep() -> LogUpkeep? {
        if backlog.snapshot != nil { backlog.snapshot = dueSnapshot }
        if let index = backlog.checkpoint.take().map({ soundEnd(of: $0) }), mayDrop(upTo: index) {
            log.compact(upToCheckpoint: index)
            compacted(upTo: index)
        }
        let sole = soleSnapshot
        backlog.dropsOlderSnapshot = false
        guard backlog.snapshot != nil || sole != nil || log.hasGarbage else { return nil }
        writeUnderWay = .upkeep(ticks: 0)
        running.beginWrite()
        return backlog.snapshot.map { .record($0, keeping: ReplicaLimits.snapshotsOnRecord) }
            ?? sole.map { .record($0, keeping: 1) } ?? .collectGarbage
    }

    /// Call `advance` afterwards.
    /// - Parameter error: the error of `log.perform`. It is thrown, unless the disk is full: then
    ///   the upkeep is retried after the next tick, and nothing is dropped until then.
    package mutating func finish(
        _ upkeep: LogUpkeep,
        error: StoreError?,
        _ effects: inout [ConsensusEffect]
    ) throws(ReplicaError) {
        precondition(writeUnderWay != nil, "upkeep ends once")
        writeUnderWay = nil
        running.endWrite()
        if let error {
            guard case .diskFull = error else { throw .log(error) }
            backlog.pausesUpkeep = true
        } else if case .record(let manifest, keeping: 1) = upkeep {
            if mayDrop(upTo: manifest.index) { try compact(upTo: soundEnd(of: manifest.index)) }
        } else if case .record(let manifest, _) = upkeep {
            if backlog.snapshot == manifest { backlog.snapshot = nil }
            try compact(behind: manifest)
        }
        try beginReplacement(&effects)
    }

    /// Compacts the log up to the snapshot before this one, keeping `trailingEntries` for followers
    /// that lag a little.
    private mutating func compact(behind manifest: SnapshotManifest) throws(ReplicaError) {
        let kept = log.byteCount <= limits.trailingLogBytesMax ? limits.trailingEntries : 0
        // The older snapshot is useful only with the entries after it.
        guard let oldest = log.manifests.first, log.manifests.count > 1,
            manifest.index.rawValue > kept
        else { return }
        try compact(upTo: min(LogIndex(manifest.index.rawValue - kept), oldest.index))
    }

    private mutating func compact(upTo target: LogIndex) throws(ReplicaError) {
        backlog.compaction = max(backlog.compaction ?? target, target)
        try continueCompaction()
    }

    private mutating func continueCompaction() throws(ReplicaError) {
        guard let wanted = backlog.compaction else { return }
        let target = min(wanted, catchUps.neededAfter ?? wanted)
        if target == wanted { backlog.compaction = nil }
        do { try log.compact(upTo: target) } catch { throw .log(error) }
        compacted(upTo: target)
    }

    private mutating func compacted(upTo target: LogIndex) {
        compactedUpTo = max(compactedUpTo, target)
        node.compacted(upTo: target)
    }
}
