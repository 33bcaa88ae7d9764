internal import Bytes
internal import ChangeRecords
internal import Fairness
import Invariants
public import LMDB
public import LogCommands

/// Applies committed entries to the state. Used by one thread at a time.
///
/// Every node must reach the same state from the same log, so the machine keeps these invariants:
/// - Entries are applied in order and without a gap. The applied index is committed together with
///   the rows, so a restart neither repeats nor skips an entry's effect.
/// - An entry's effect depends only on the entry and the state before it. Batch boundaries, caches
///   and `recording` differ between nodes, and must not affect the state.
/// - Readers see all of a batch or none of it.
public final class Machine {
    private let environment: Environment
    private let tables: StateTables
    /// The summary as of the last committed batch.
    public private(set) var summary: StateSummary
    /// The index of the newest state whose revocations this one has taken; it is not stored.
    public private(set) var laterIndex: UInt64 = 0
    /// How change records are made; nil turns them off.
    public var recording: Recording?
    /// A transaction's results are not collected beyond this size. That never affects the state.
    public var resultBytesMax = TransactionOutcome.bytesMax
    /// Called with each entry's offset in its batch, when its rule has ended.
    public var didApply: ((Int) -> Void)?
    /// Counts the steps of the rules, for measuring their cost. It must not run out.
    var meter: StepBudget?
    /// The `EntryWork.steps` of the last entry that was counted.
    var lastSteps: Int { caches.lastSteps }
    private var caches = ApplyCaches()
    private let levelMax: ClusterLevel

    /// Writes the initial znodes if the state is empty.
    /// - Parameters:
    ///   - beginning: the index before the first entry, if the state is empty.
    ///   - level: the level of an empty state; above `oldest` only in tests, since the log sets it.
    ///   - levelMax: the highest level to apply; lower than `newest` only in tests of upgrades.
    public init(
        environment: Environment,
        tables: StateTables,
        beginning: UInt64 = 0,
        level: ClusterLevel = .oldest,
        levelMax: ClusterLevel = .newest
    ) throws(StateError) {
        self.levelMax = levelMax
        self.environment = environment
        self.tables = tables
        summary = try Self.readSummary(environment, tables)
        guard summary.level <= levelMax else {
            throw .newerLevel(found: summary.level, newest: levelMax)
        }
        if try Self.isEmpty(environment, tables) { try writeInitialState(beginning, level) }
    }

    /// Applies the entries in one transaction: all of them or, on an error, none. They must follow
    /// the applied index without a gap.
    ///
    /// - Parameter willCommit: called with the complete result, right before the commit.
    public func apply(
        _ entries: [CommittedEntry],
        willCommit: (AppliedBatch) -> Void = { _ in }
    ) throws(StateError) -> AppliedBatch {
        do throws(StateError) {
            return try attempt(entries, willCommit)
        } catch {
            // The caches may hold values that were rolled back.
            caches = ApplyCaches()
            throw error
        }
    }

    private func attempt(
        _ entries: [CommittedEntry],
        _ willCommit: (AppliedBatch) -> Void
    ) throws(StateError) -> AppliedBatch {
        invariant(caches.sessions.count == ApplyCaches.slotCount, "a batch gives the caches back")
        var batch = try ApplyTransaction(environment, tables, summary, .none, levelMax: levelMax)
        // Swapping leaves one reference to each cache, and retains none.
        swap(&caches, &batch.caches)
        batch.resultBytesMax = resultBytesMax
        batch.meter = meter
        batch.recorder = recording.map { ChangeRecorder($0, entries: entries) }
        var applied: [AppliedEntry] = []
        applied.reserveCapacity(entries.count)
        batch.changes.reserveCapacity(entries.count)
        var marks: [StateMark] = []
        var digestSince: UInt64?
        let committed = entries.span
        for offset in committed.indices {
            let firstChange = batch.changes.count
            let outcome: Outcome
            do throws(StateError) { outcome = try batch.apply(committed[offset]) } catch {
                batch.transaction.verifyOverflowAfterError()
                throw error
            }
            applied.append(
                AppliedEntry(
                    outcome: outcome,
                    index: batch.summary.clientIndex,
                    changes: firstChange..<batch.changes.count
                )
            )
            didApply?(offset)
            let index = committed[offset].index
            if batch.summary.digestSince == index {
                marks.removeAll()
                digestSince = index
            }
            if StateMark.isCheckpoint(index) || offset + 1 == entries.count {
                marks.append(batch.summary.mark)
            }
        }
        let protection = batch.summary.protection
        let result = AppliedBatch(
            transactionID: batch.transaction.id,
            after: summary.clientIndex,
            restores: batch.summary.restores,
            protection: protection == summary.protection ? nil : protection,
            entries: applied,
            changes: batch.changes,
            endsSessions: !batch.changes.hasOnlyData
                && batch.changes.contains(where: \.endsSession),
            marks: marks,
            digestSince: digestSince,
            records: batch.recorder?.writer.records ?? [],
            quotaExcesses: batch.quotaExcesses
        )
        try batch.storeSummary()
        swap(&caches, &batch.caches)
        let end = batch.summary
        try batch.commit { willCommit(result) }
        summary = end
        if checksInvariants { check(result, of: entries) }
        return result
    }

    @inline(never)
    private func check(_ result: AppliedBatch, of entries: [CommittedEntry]) {
        invariant(summary.level <= levelMax, "this version can apply the state's level")
        invariant(
            entries.isEmpty || summary.appliedIndex == entries.last?.index,
            "a batch is applied whole"
        )
        invariant(
            entries.isEmpty || result.marks.last == summary.mark,
            "a batch ends with a digest"
        )
        invariant(
            (result.entries.last?.changes.upperBound ?? 0) == result.changes.count,
            "each change belongs to an entry"
        )
    }

    /// Deletes all member records, so that the state can start another cluster. Their node numbers
    /// are not reused; their names in the catalog are free for the new members.
    /// - Parameter appliedIndex: where the new cluster's log continues, if not at the state's
    ///   index.
    public func forgetMembers(skippingTo appliedIndex: UInt64? = nil) throws(StateError) {
        var batch = try begin()
        if let appliedIndex { batch.summary.appliedIndex = appliedIndex }
        try batch.dropStaging()
        for member in try batch.view.members {
            let key = MemberRecord.key(member.node)
            try batch.delete(key.rawSpan, in: tables.meta)
        }
        try batch.forgetEnsemble()
        for server in try batch.view.services(named: "consul") {
            try batch.releaseName(ofNode: server.node)
        }
        (summary, caches) = try batch.finish {}
    }

    /// Lets the state count as restored at its index, for a new cluster whose log skips indexes.
    /// Clients may have seen any of those in the old cluster.
    /// - Parameter delaysLocks: whether the cluster begins with a `FirstDelay`; needs level 14.
    public func markRestored(delaysLocks: Bool = false) throws(StateError) {
        guard summary.level >= .four else { return }
        var batch = try begin()
        if summary.level >= .twelve {
            batch.summary.restores.adoptRows(hash: 0, of: summary.restores)
            batch.summary.restores.mark(.everything, at: summary.clientIndex, level: summary.level)
        } else {
            // Queries would report a higher index than their rows. `raiseLevel` completes the mark.
            batch.summary.restores.znodesIndex = summary.clientIndex
        }
        try batch.planFirstDelay(isWanted: delaysLocks)
        (summary, caches) = try batch.finish {}
    }

    /// Changes a state that is about to be restored, outside any entry.
    /// - Parameter laterIndex: the index of the state from which the changes come.
    func edit(at laterIndex: UInt64, _ body: (inout ApplyTransaction) throws(StateError) -> Void)
        throws(StateError)
    {
        var batch = try begin()
        self.laterIndex = max(self.laterIndex, laterIndex)
        batch.entry.index = max(summary.clientIndex, laterIndex)
        try body(&batch)
        (summary, caches) = try batch.finish {}
    }

    /// The IDs of all sessions.
    func sessionIDs() throws(StateError) -> (zooKeeper: [SessionID], consul: [ByteString]) {
        let transaction = try Self.reading(environment)
        let view = StateView(transaction.reader, tables: tables)
        var (zooKeeper, consul) = ([SessionID](), [ByteString]())
        try view.forEachZooKeeperSession { zooKeeper.append($0.id) }
        try view.forEachConsulSession { consul.append($0.definition.id) }
        return (zooKeeper, consul)
    }

    private func begin() throws(StateError) -> ApplyTransaction {
        try ApplyTransaction(environment, tables, summary, caches, levelMax: levelMax)
    }

    private func writeInitialState(_ beginning: UInt64, _ level: ClusterLevel) throws(StateError) {
        var batch = try begin()
        batch.summary.appliedIndex = beginning
        try batch.writeFirstZnodes()
        try batch.raiseLevel(to: level)
        (summary, caches) = try batch.finish {}
    }

    private static func readSummary(
        _ environment: Environment,
        _ tables: StateTables
    ) throws(StateError) -> StateSummary {
        let transaction = try reading(environment)
        return try StateView(transaction.reader, tables: tables).summary
    }

    private static func isEmpty(
        _ environment: Environment,
        _ tables: StateTables
    ) throws(StateError) -> Bool {
        let transaction = try reading(environment)
        let view = StateView(transaction.reader, tables: tables)
        let key = StateView.summaryKey
        return try view.get(key.rawSpan, in: tables.meta) == nil
    }

    private static func reading(
        _ environment: Environment
    ) throws(StateError) -> ReadTransaction {
        do throws(LMDBError) {
            return try ReadTransaction(environment)
        } catch {
            throw .storage(error)
        }
    }
}

/// Values cached between batches. Looked up by key, never iterated.
struct ApplyCaches {
    var sessions: [SessionSlot]
    var rightsByScope: [RightsCache] = []
    var identityNames = IdentityNames()
    /// Whether /zookeeper/quota has children; nil until that has been looked up.
    var hasQuotas: Bool?
    /// The znodes whose access lists the current multi has restored.
    var relistedPaths: Set<ByteString> = []
    /// See `ApplyTransaction.takeWriter`.
    var writer = ByteWriter()
    var work: EntryWork?
    /// Whether `work` has empty ranges, as of the last `endWork`.
    var hasEmptyRanges = false
    var lastSteps = 0

    struct SessionSlot {
        var id = SessionID.none
        var connection: UInt64 = 0
    }

    static let slotCount = 1_024
    static var none: ApplyCaches { ApplyCaches(sessions: []) }

    init() {
        sessions = Array(repeating: SessionSlot(), count: Self.slotCount)
    }

    private init(sessions: [SessionSlot]) {
        self.sessions = sessions
    }

    private static func slot(of id: SessionID) -> Int {
        let mixed = UInt64(bitPattern: id.value) &* 0x9E37_79B1_85EB_CA87
        return Int(truncatingIfNeeded: mixed >> 54)
    }

    func connection(of id: SessionID) -> UInt64? {
        invariant(id != .none, "an empty slot is no session")
        let slot = sessions[Self.slot(of: id)]
        return slot.id == id ? slot.connection : nil
    }

    mutating func remember(_ id: SessionID, connection: UInt64) {
        sessions[Self.slot(of: id)] = SessionSlot(id: id, connection: connection)
    }

    mutating func forget(_ id: SessionID) {
        let slot = Self.slot(of: id)
        if sessions[slot].id == id { sessions[slot] = SessionSlot() }
    }
}
