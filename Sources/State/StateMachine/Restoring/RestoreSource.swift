internal import Bytes
public import LMDB
public import LogCommands

/// Reads a snapshot's state as the pieces of a restore. Only `decide` may change that state.
public struct RestoreSource: Sendable {
    public let scope: RestoreScope
    public private(set) var summary: StateSummary
    /// The level at which the snapshot was saved, before it was raised to the cluster's.
    public var savedLevel: ClusterLevel
    /// Whether the restore also brings back the tokens that the cluster has deleted, and takes back
    /// all other changes of ACLs and of the znodes' access lists.
    public var revivesTokens = false
    public var lists: ListChoice?
    public var origin = RestoredIndex.Origin.undated
    /// Whether holders from the snapshot's cluster may still be at work, if that is another one.
    public var delaysLocks = true
    /// The ID of the snapshot's cluster; nil if it has none, as another program's snapshot.
    private let cluster: ByteString?
    public private(set) var report = RestoreReport()
    private var decision = RestoreDecision(foreignIndex: 0, condition: [])
    private let environment: Environment
    private let tables: StateTables
    private let pieceBytes: Int
    /// The tables left to read, and the key at which to resume in the first of them.
    private var remaining = RestoredTable.allCases[...]
    private var start: [UInt8] = []

    public init(
        _ environment: Environment,
        _ tables: StateTables,
        scope: RestoreScope,
        pieceBytes: Int = RestoreLimits.pieceBytes
    ) throws(StateError) {
        let reading = try Self.reading(environment)
        let view = StateView(reading.reader, tables: tables)
        summary = try view.summary
        savedLevel = summary.level
        cluster = try view.members.clusterID
        self.scope = scope
        self.environment = environment
        self.tables = tables
        self.pieceBytes = pieceBytes
    }

    /// Repeats the running cluster's revocations in the snapshot's state, and starts reading it
    /// anew. Call it before each `beginning`, and stop if the report then has a refusal.
    /// - Parameter now: milliseconds since 1970.
    public mutating func decide(by live: borrowing StateView, now: Int64) throws(StateError) {
        let (lineage, end) = (try lineage(to: live), try live.summary)
        (remaining, start) = (RestoredTable.allCases[...], [])
        let index = RestoredIndex.first(above: summary.clientIndex, of: origin, now: now)
        decision = RestoreDecision(foreignIndex: min(index, RestoreLimits.indexMax), condition: [])
        report.lengthensIndex =
            summary.level == .fourteen && lineage == .foreign
            && max(end.clientIndex, summary.clientIndex) < RestoredIndex.tooLong
        var terms = Reconciliation(lineage: lineage, scope: scope, savedLevel: savedLevel)
        (terms.lists, terms.revivesTokens, terms.isRunning) = (lists, revivesTokens, true)
        terms.isOverruled = summary.level == .fourteen && !revivesTokens
        let machine = try Machine(environment: environment, tables: tables)
        try machine.edit(at: end.clientIndex) { batch throws(StateError) in
            _ = try batch.reconcile(with: live, terms, &report)
        }
        summary = machine.summary
        guard !revivesTokens else { return }
        var (condition, pieces) = (try RestoreCondition(lineage, end, in: live), self)
        while let piece = try pieces.nextPiece(), try condition.learnLists(in: piece) {}
        pieces = self
        while let piece = try pieces.nextPiece(), try condition.add(piece, in: live) {}
        decision.condition = condition.digest
    }

    /// The step that begins the restore.
    public var beginning: RestoreCommand.Step {
        var writer = ByteWriter(reserving: 256)
        summary.encode(into: &writer)
        var terms = RestoreTerms(cluster: cluster ?? "", revivesTokens: revivesTokens)
        terms.delaysLocks = delaysLocks && summary.level >= .fourteen
        if summary.level >= .fifteen { terms.decision = decision }
        return .begin(scope, summary: writer.bytes, summary.level >= .thirteen ? terms : nil)
    }

    /// The disk space that the last step needs beside its copies of the snapshot.
    public func overheadBytes() throws(StateError) -> Int {
        let reading = try Self.reading(environment)
        var bytes = 0
        for table in RestoredTable.allCases {
            let size: TableStatistics
            do { size = try reading.reader.statistics(of: table.table(in: tables)) } catch {
                throw .storage(error)
            }
            bytes += size.entries * RestoreLimits.bufferedRowBytes
            // Rows that go between others may leave each page half empty.
            if !table.isWhole(in: scope) { bytes += size.leafPages * size.pageBytes }
        }
        return bytes
    }

    /// Whether the snapshot is not of this state's past.
    public func isForeign(to live: borrowing StateView) throws(StateError) -> Bool {
        try lineage(to: live) == .foreign
    }

    /// Whether a restore at the snapshot's level could give a lock to a second holder at once.
    public func endangersHolders(in live: borrowing StateView) throws(StateError) -> Bool {
        guard summary.level < .fourteen else { return false }
        if try isForeign(to: live) { return true }
        guard summary.level < .thirteen else { return false }
        if try live.summary.ephemeralCount > 0 { return true }
        var held = RowPortions(withPrefix: [], in: live.tables.held)
        return try held.next(in: live) != nil
    }

    private func lineage(to live: borrowing StateView) throws(StateError) -> Lineage {
        let isSameCluster = try live.members.clusterID == cluster && cluster != nil
        return Lineage(of: summary, to: try live.summary, isSameCluster: isSameCluster)
    }

    /// The number of the snapshot's ACL objects whose deletion or change a restore below level 14
    /// could undo. Expired tokens do not count.
    public func countRevocations(in live: borrowing StateView, at time: Int64) throws(StateError)
        -> Int
    {
        let reading = try Self.reading(environment)
        let saved = StateView(reading.reader, tables: tables)
        let descent = Descent(try lineage(to: live))
        var rights = LaterRights(descent, beside: environment)
        try rights.compare(saved, with: live)
        var count = rights.differenceCount
        guard summary.level < .thirteen else { return count }
        for token in try saved.tokens.map(\.definition) where !token.isExpired(at: time) {
            if try live.hasRevoked(token, descent) { count += 1 }
        }
        return count
    }

    /// Returns the next piece, or nil after the last one.
    public mutating func nextPiece() throws(StateError) -> [UInt8]? {
        let reading = try Self.reading(environment)
        let view = StateView(reading.reader, tables: tables)
        var writer = ByteWriter(reserving: pieceBytes + BlobPlace.recordBytesMax)
        while let table = remaining.first {
            if let next = try read(table, in: view, into: &writer) {
                start = next
                break
            }
            remaining = remaining.dropFirst()
            start = []
        }
        return writer.count > 0 ? writer.bytes : nil
    }

    /// - Returns: the key of the first row that did not fit; nil at the table's end.
    private func read(
        _ table: RestoredTable,
        in view: borrowing StateView,
        into writer: inout ByteWriter
    ) throws(StateError) -> [UInt8]? {
        let first = start
        var cursor = try view.cursor(in: table.table(in: tables))
        var isPlaced = try view.seek(&cursor, atOrAfter: first.rawSpan)
        while isPlaced {
            if writer.count >= pieceBytes { return cursor.key.copiedBytes() }
            if table.takes(cursor.key, in: scope) {
                RestoredRow.append(cursor.key, cursor.value, of: table, to: &writer)
            }
            isPlaced = try view.next(&cursor)
        }
        return nil
    }

    private static func reading(_ environment: Environment) throws(StateError) -> ReadTransaction {
        do throws(LMDBError) { return try ReadTransaction(environment) } catch {
            throw .storage(error)
        }
    }
}

extension Machine {
    /// Brings a snapshot's state to a level by the entries that a cluster would have applied.
    public func raiseLevel(to level: ClusterLevel) throws(StateError) {
        while summary.level < level, let next = summary.level.next {
            let entry = CommittedEntry(
                index: summary.appliedIndex + 1,
                term: summary.appliedTerm,
                payload: RaiseLevel(to: next).encode(CommandHeader())
            )
            _ = try apply([entry])
        }
    }

    /// Closes ZooKeeper sessions of a snapshot's state, with their ephemeral znodes.
    public func close(sessions: some Collection<SessionID>) throws(StateError) {
        let command = Command.closeSession(CloseSession())
        try applyNext(sessions.map { command.encode(CommandHeader(session: $0)) })
    }

    /// Applies commands to a snapshot's state, as its next entries.
    func applyNext(_ payloads: [[UInt8]]) throws(StateError) {
        let (first, term) = (summary.appliedIndex + 1, summary.appliedTerm)
        let entries = payloads.enumerated().map { offset, payload in
            CommittedEntry(index: first + UInt64(offset), term: term, payload: payload)
        }
        if !entries.isEmpty { _ = try apply(entries) }
    }
}
