internal import Bytes
internal import ChangeRecords
internal import Fairness
import Invariants
internal import LMDB
internal import LogCommands

/// One LMDB write transaction, and the entry being applied in it.
///
/// The rules are extensions of this type. They keep these invariants:
/// - Single rows are written through `put` and `delete`, which feed the digest.
///   The digest depends on the order of writes, so even reordering them needs a new cluster level.
/// - A refused command is an `Outcome`, and its entry counts as applied. A thrown `StateError`
///   means that this node cannot apply the entry, and discards the whole batch.
/// - The stored summary is written only before the commit. Within a batch, `summary` is current and
///   `view.summary` is not.
/// - The level and the indexes that clients see never go back.
/// - An entry's memory does not grow with the state; see `PortionLimits`.
struct ApplyTransaction: ~Copyable {
    var transaction: WriteTransaction
    let tables: StateTables
    var summary: StateSummary
    var caches: ApplyCaches
    var changes = ChangeList()
    var quotaExcesses: [QuotaExcess] = []
    /// Writes the batch's change records; nil if none are made.
    var recorder: ChangeRecorder?
    var resultBytesMax = TransactionOutcome.bytesMax
    var entry = EntryContext()
    /// Running hash of the records that the entry wrote, deleted or scrubbed.
    private var effect: UInt64 = 0
    /// See `Machine.meter`.
    var meter: StepBudget?
    /// Set between `beginWork` and `endWork`.
    var work: EntryWork?
    /// The highest level that this version applies.
    let levelMax: ClusterLevel

    init(
        _ environment: Environment,
        _ tables: StateTables,
        _ summary: StateSummary,
        _ caches: consuming ApplyCaches,
        levelMax: ClusterLevel
    ) throws(StateError) {
        self.levelMax = levelMax
        do throws(LMDBError) {
            transaction = try WriteTransaction(environment)
        } catch {
            throw .storage(error)
        }
        self.tables = tables
        self.summary = summary
        self.caches = caches
    }

    @inline(__always)
    var view: StateView {
        @_lifetime(borrow self)
        get {
            StateView(transaction.reader, tables: tables, budget: meter, work: work)
        }
    }

    /// For a read that not every member makes; see `EntryWork`.
    @inline(__always)
    var uncountedView: StateView {
        @_lifetime(borrow self)
        get {
            StateView(transaction.reader, tables: tables, budget: meter, work: nil)
        }
    }

    /// Reads a row without `view`, whose copy costs about 1 % of a pipelined write.
    @_lifetime(borrow self) @inline(__always)
    func row(_ key: RawSpan, in table: Table) throws(StateError) -> RawSpan? {
        let value = try uncountedRow(key, in: table)
        charge(rowBytes: value?.byteCount ?? 0)
        return value
    }

    /// Whether a key that is about to be created has a row. It is charged like `row`.
    func isTaken(_ key: RawSpan, in table: Table) throws(StateError) -> Bool {
        do throws(LMDBError) {
            let byteCount = try transaction.reader.get(likelyAbsent: key, in: table)?.byteCount
            charge(rowBytes: byteCount ?? 0)
            return byteCount != nil
        } catch {
            throw .storage(error)
        }
    }

    /// See `uncountedView`.
    @_lifetime(borrow self) @inline(__always)
    func uncountedRow(_ key: RawSpan, in table: Table) throws(StateError) -> RawSpan? {
        do throws(LMDBError) {
            return try transaction.get(key, in: table)
        } catch {
            throw .storage(error)
        }
    }

    @inline(__always)
    private func charge(rowBytes: Int) {
        work?.add(rowBytes: rowBytes)
        meter?.take(steps: ReadSteps.perRow + rowBytes)
    }

    /// Writes the summary and commits.
    consuming func finish(
        _ willCommit: () -> Void
    ) throws(StateError) -> (StateSummary, ApplyCaches) {
        try storeSummary()
        let end = (summary, caches)
        try commit(willCommit)
        return end
    }

    mutating func storeSummary() throws(StateError) {
        var writer = takeWriter()
        summary.encode(into: &writer)
        let key = StateView.summaryKey
        do throws(LMDBError) {
            try transaction.put(key.rawSpan, writer.bytes.rawSpan, in: tables.meta)
        } catch {
            throw .storage(error)
        }
        giveBack(writer)
    }

    /// Call `storeSummary` first.
    consuming func commit(_ willCommit: () -> Void) throws(StateError) {
        transaction.verifyOverflow()
        willCommit()
        do throws(LMDBError) { try transaction.commit() } catch { throw .storage(error) }
    }

    // MARK: - An entry

    mutating func apply(_ committed: CommittedEntry) throws(StateError) -> Outcome {
        guard committed.index == summary.appliedIndex + 1 else {
            throw .outOfOrder(index: committed.index, applied: summary.appliedIndex)
        }
        let index = summary.restores.clientIndex(ofEntry: committed.index)
        entry.begin(committed, at: index)
        effect = 0
        let level = summary.level
        let (indexOffset, changeCount) = (summary.restores.indexOffset, changes.count)
        var outcome = Outcome.none
        if !committed.payload.isEmpty {
            outcome = try dispatch(committed.payload.rawSpan)
            if work != nil { caches.lastSteps = endWork() }
            try endRecord()
        }
        invariant(!transaction.hasSavepoint, "an entry keeps its operations or rolls them back")
        invariant(!outcome.isRefusal || changes.count == changeCount, "a refusal wakes no watch")
        invariant(summary.level >= level, "the level never falls")
        invariant(summary.restores.indexOffset >= indexOffset, "clients' indexes never go back")
        if Scrubber.isDue(at: committed.index) {
            beginWork()
            try sweepAccessLists()
            try scrub()
            work?.emptyRanges.expire()
            endWork()
        }
        summary.appliedIndex = committed.index
        summary.appliedTerm = committed.term
        invariant(summary.clientIndex == entry.index, "rows have the index that clients see")
        digest(committed)
        if summary.level != level { beginDigest() }
        return outcome
    }

    /// Restarts the digest at a new level, since what it covers may depend on the level.
    private mutating func beginDigest() {
        summary.digest = XXH64.combine(UInt64(summary.level.number), summary.appliedIndex)
        summary.digestSince = summary.appliedIndex
    }

    private mutating func digest(_ committed: CommittedEntry) {
        let payload = XXH64.hash(committed.payload, seed: committed.term)
        let withIndex = XXH64.combine(summary.digest, committed.index)
        summary.digest = XXH64.combine(XXH64.combine(withIndex, payload), effect)
    }

    /// Adds the hash of scrubbed records.
    mutating func mix(_ read: UInt64) { effect = XXH64.combine(effect, read) }

    // MARK: - Writing

    /// - Parameter append: the key is greater than all others in the table; LMDB then fills pages
    ///   completely.
    mutating func put(
        _ key: RawSpan,
        _ value: RawSpan,
        in table: Table,
        append: Bool = false
    ) throws(StateError) {
        charge(rowBytes: key.byteCount &+ value.byteCount)
        if work != nil || caches.hasEmptyRanges {
            (work ?? caches.work)?.emptyRanges.split(at: key, in: table)
        }
        effect = XXH64.hash(value, seed: XXH64.hash(key, seed: effect))
        do throws(LMDBError) {
            try transaction.put(key, value, in: table, append: append)
        } catch {
            throw .storage(error)
        }
    }

    @discardableResult
    mutating func delete(_ key: RawSpan, in table: Table, isKnownToExist: Bool = false)
        throws(StateError) -> Bool
    {
        charge(rowBytes: key.byteCount)
        effect = XXH64.hash(key, seed: ~effect)
        do throws(LMDBError) {
            return try transaction.delete(key, in: table, isKnownToExist: isKnownToExist)
        } catch {
            throw .storage(error)
        }
    }

    mutating func deleteAll(in table: Table) throws(StateError) {
        do throws(LMDBError) { try transaction.removeAll(in: table) } catch {
            throw .storage(error)
        }
    }

    /// Adds a change for the watches and blocking queries.
    @inline(__always)
    mutating func report(_ change: consuming Change) throws(StateError) {
        try changes.append(change, beside: transaction.environment)
    }

    /// A reusable writer, to be returned with `giveBack`. Nested calls get a new one.
    mutating func takeWriter() -> ByteWriter {
        var writer = ByteWriter()
        swap(&writer, &caches.writer)
        writer.bytes.removeAll(keepingCapacity: true)
        return writer
    }

    mutating func giveBack(_ writer: consuming ByteWriter) {
        if writer.bytes.capacity <= Self.spareBytesMax { caches.writer = writer }
    }

    private static let spareBytesMax = 1 << 16

    // MARK: - Rolling back

    /// What `rollBack` restores in addition to the rows.
    struct Savepoint {
        fileprivate var summary: StateSummary
        fileprivate var changeCount: Int
        fileprivate var effect: UInt64
        fileprivate var records: RecordWriter.Savepoint?
        fileprivate var catalog: CatalogChanges?
        fileprivate var rangesVersion: Int?
    }

    mutating func beginOperations() -> Savepoint {
        transaction.beginSavepoint()
        return Savepoint(
            summary: summary,
            changeCount: changes.count,
            effect: effect,
            records: recorder?.writer.savepoint,
            catalog: recorder?.catalog,
            rangesVersion: work?.emptyRanges.version
        )
    }

    mutating func keepOperations() { transaction.releaseSavepoint() }

    mutating func rollBack(to savepoint: Savepoint) throws(StateError) {
        invariant(
            savepoint.summary.appliedIndex == summary.appliedIndex,
            "a rollback stays in its entry"
        )
        invariant(savepoint.summary.level == summary.level, "no operation changes the level")
        invariant(
            savepoint.summary.zooKeeperSessionCount == summary.zooKeeperSessionCount,
            "the cache of sessions needs no rollback"
        )
        do { try transaction.rollBackToSavepoint() } catch { throw .storage(error) }
        // A range that was found since the savepoint may get its rows back.
        if work?.emptyRanges.version != savepoint.rangesVersion { work?.emptyRanges.removeAll() }
        summary = savepoint.summary
        effect = savepoint.effect
        changes.removeAll(from: savepoint.changeCount)
        if let records = savepoint.records { recorder?.writer.rollBack(to: records) }
        if let catalog = savepoint.catalog { recorder?.catalog = catalog }
        entry.znodes = ZnodeWork()
    }
}

/// The entry being applied, as the rules see it.
struct EntryContext {
    /// The entry's index as clients see it; see `RestoreMarks.indexOffset`.
    var index: UInt64 = 0
    var term: UInt64 = 0
    var header = CommandHeader()
    var hasResponse = true
    var payload: [UInt8] = []
    /// Blobs and tombstones that the entry has created so far; also the next one's ordinal.
    var blobCount: UInt32 = 0
    var tombstoneCount: UInt32 = 0
    /// Whether the entry's locks were compared with the lock-delays before it changed anything.
    var hasCheckedDelays = false
    var znodes = ZnodeWork()
    /// The nodes whose services already have this entry's index, so that a command with many
    /// operations updates them once. It is nil for other commands.
    var touchedNodes: Set<ByteString>?

    var timeMilliseconds: Int64 { header.timeMilliseconds }
    /// The time by which durations are measured. A step of the wall clock does not move it.
    var steadyMilliseconds: Int64 { header.steadyMilliseconds ?? header.timeMilliseconds }

    /// Resets the context for a new entry. A command's header is left for `dispatch` to overwrite.
    mutating func begin(_ committed: CommittedEntry, at index: UInt64) {
        (self.index, term) = (index, committed.term)
        (hasResponse, payload) = (committed.hasResponse, committed.payload)
        (blobCount, tombstoneCount, hasCheckedDelays) = (0, 0, false)
        (znodes, touchedNodes) = (ZnodeWork(), nil)
        if payload.isEmpty { header = CommandHeader() }
    }
}

extension Outcome {
    /// Whether a rule for znodes, keys or expiries has turned the command down.
    fileprivate var isRefusal: Bool {
        switch self {
        case .znode(.failed), .znode(.sessionRefused), .znode(.expiryOutdated),
            .consul(.key(false)), .consul(.expiryOutdated):
            true
        default: false
        }
    }
}
