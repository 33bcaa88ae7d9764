internal import Glibc
internal import Synchronization

/// The buffer after one commit. Whoever holds it can read its layers.
///
/// `@unchecked Sendable`: it is constant, and so are the nodes and rows that its layers reach,
/// until `ChangeBuffer` holds the last reference to it.
final class BufferVersion: @unchecked Sendable {
    /// The number of the commit.
    let id: UInt64
    let active: OwnedLayer
    /// The layer below `active`, which is being merged into the file.
    let frozen: OwnedLayer?

    init(id: UInt64, active: OwnedLayer, frozen: OwnedLayer?) {
        self.id = id
        self.active = active
        self.frozen = frozen
    }

    var layers: Layers { Layers(active: active.layer, frozen: frozen?.layer ?? .none) }
}

/// What a reader sees above the file.
struct Layers {
    var active = Layer.none
    var frozen = Layer.none

    func concern(_ table: Table) -> Bool { active.concerns(table) || frozen.concerns(table) }

    func hideFile(in table: Table) -> Bool {
        active.emptied.contains(table) || frozen.emptied.contains(table)
    }

    /// The newest version of the row, or its mark; nil if no layer has one.
    /// - Parameter hash: the key's `KeyIndex.hash`.
    func find(_ key: RawSpan, hash: UInt64, in table: Table) -> BufferedRow? {
        if let row = active.find(key, hash: hash, in: table) { return row }
        return active.emptied.contains(table) ? nil : frozen.find(key, hash: hash, in: table)
    }

    func prefetch(_ hash: UInt64) {
        active.index?.prefetch(hash)
        frozen.index?.prefetch(hash)
    }
}

/// The rows of a buffered environment that its file does not have yet.
///
/// One writer at a time makes the next `BufferVersion`, under the write lock. Readers take the
/// newest one. Nodes that a commit has replaced are used again when no reader holds an earlier
/// version.
///
/// `@unchecked Sendable`: `newest` has its own lock, `isWriting` is atomic, and all other mutable
/// state is used only under `writeLock`.
@safe
final class ChangeBuffer: @unchecked Sendable {
    private let newest: Mutex<(version: BufferVersion, file: HeldView)>
    /// The lock is held for a whole transaction, so a `Mutex` with its closure cannot be used.
    private let writeLock: UnsafeMutablePointer<pthread_mutex_t>
    let options: BufferOptions
    /// Whether a write transaction is open.
    let isWriting = Atomic(false)
    /// Earlier versions of the active layer, oldest first. `retiredCount` is the number of nodes in
    /// `retired` that can be reused once no reader holds that version or an older one.
    private var earlier: [(version: BufferVersion, retiredCount: Int)] = []
    private var retired: [RowNode] = []

    convenience init(frozen: OwnedLayer?, over file: HeldView, options: BufferOptions)
        throws(LMDBError)
    {
        let first = BufferVersion(id: 1, active: try OwnedLayer(options), frozen: frozen)
        self.init(first, over: file, options: options)
    }

    private init(_ first: BufferVersion, over file: HeldView, options: BufferOptions) {
        newest = Mutex((first, file))
        self.options = options
        unsafe writeLock = .allocate(capacity: 1)
        unsafe pthread_mutex_init(writeLock, nil)
    }

    deinit {
        unsafe pthread_mutex_destroy(writeLock)
        unsafe writeLock.deallocate()
    }

    var version: BufferVersion { newest.withLock { $0.version } }

    /// The newest version, and the view of the file below it, which all readers share.
    var newestView: (version: BufferVersion, file: HeldView) { newest.withLock { $0 } }

    // MARK: Transactions

    /// Takes the write lock, which `end` releases.
    func begin() -> BufferedWrite {
        unsafe pthread_mutex_lock(writeLock)
        let (before, file) = newestView
        isWriting.store(true, ordering: .relaxed)
        return BufferedWrite(to: self, after: before, draft: makeDraft(before), file: file)
    }

    /// Publishes a transaction's changes; the write lock is held.
    func commit(_ draft: LayerDraft, after before: BufferVersion) {
        retired += draft.retired
        let next = BufferVersion(id: before.id + 1, active: draft.owned, frozen: before.frozen)
        publish(next, retiredCount: draft.retired.count)
    }

    func end() {
        isWriting.store(false, ordering: .relaxed)
        unsafe pthread_mutex_unlock(writeLock)
    }

    private func makeDraft(_ before: BufferVersion) -> LayerDraft {
        reclaim()
        var draft = LayerDraft(before.active)
        draft.retired.reserveCapacity(64)
        return draft
    }

    private func publish(_ next: BufferVersion, retiredCount: Int) {
        earlier.append((newest.withLock { exchange(&$0.version, with: next) }, retiredCount))
    }

    /// Returns to the arena the nodes that no reader can reach. New readers get only the newest
    /// version, so a version that only `earlier` holds will never be read again.
    private func reclaim() {
        var (versionCount, nodeCount) = (0, 0)
        while versionCount < earlier.count,
            isKnownUniquelyReferenced(&earlier[versionCount].version)
        {
            nodeCount += earlier[versionCount].retiredCount
            versionCount += 1
        }
        guard versionCount > 0 else { return }
        atomicMemoryFence(ordering: .acquiring)
        earlier[0].version.active.arena.reuse(retired[..<nodeCount])
        retired.removeFirst(nodeCount)
        earlier.removeFirst(versionCount)
    }

    // MARK: Checkpoints

    /// Gives new readers a newer view of the file. The frozen layer hides all that a merge changes.
    /// - Returns: the previous view.
    func share(_ file: HeldView) -> HeldView { newest.withLock { exchange(&$0.file, with: file) } }

    private func betweenWrites<Result>(
        _ body: () throws(LMDBError) -> Result
    ) throws(LMDBError) -> Result {
        unsafe pthread_mutex_lock(writeLock)
        defer { unsafe pthread_mutex_unlock(writeLock) }
        return try body()
    }

    /// Ends the active layer's run: rows that change from now on belong to the next.
    /// - Returns: the last version of the run.
    func endRun() throws(LMDBError) -> BufferVersion {
        try betweenWrites {
            let last = version
            var active = last.active
            active.beginNextRun()
            publish(
                BufferVersion(id: last.id, active: active, frozen: last.frozen),
                retiredCount: 0
            )
            return last
        }
    }

    /// Freezes the active layer, joined with the frozen one if there is one, and begins another.
    /// - Returns: the new version.
    func freeze(tables: [Table]) throws(LMDBError) -> BufferVersion {
        try betweenWrites { () throws(LMDBError) in
            let last = version
            var joined = makeDraft(last)
            if let below = last.frozen {
                for table in tables { try joined.absorb(table, of: below.layer) }
                // The copies have new checksums, which would hide a page that was lost meanwhile.
                below.arena.verify()
            }
            let active = try OwnedLayer(options, rowCount: joined.owned.size.rowCount)
            let next = BufferVersion(id: last.id, active: active, frozen: joined.owned)
            publish(next, retiredCount: 0)
            // The retired nodes belong to the frozen layer's arena, so the new layer cannot reuse
            // them.
            (earlier, retired) = ([], [])
            return next
        }
    }

    /// Drops the frozen layer. Call this once the shared view has all of that layer's rows.
    func dropFrozen() throws(LMDBError) {
        try betweenWrites {
            let last = version
            publish(BufferVersion(id: last.id, active: last.active, frozen: nil), retiredCount: 0)
        }
    }

    /// Lets go of the versions that no reader holds, as the next transaction would.
    func releaseEarlierVersions() throws(LMDBError) { try betweenWrites { reclaim() } }

    /// Returns a buffer that continues from the newest version, over a file with the same rows.
    /// This buffer stays readable, but must not be written to.
    func handOver(to file: HeldView) throws(LMDBError) -> ChangeBuffer {
        try betweenWrites {
            let next = ChangeBuffer(version, over: file, options: options)
            swap(&next.earlier, &earlier)
            swap(&next.retired, &retired)
            return next
        }
    }
}
