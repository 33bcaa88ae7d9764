internal import Bytes
package import LMDB
internal import LogCommands

/// Fills a state that no cluster uses yet with another program's records, which bring their own
/// indexes. It uses the storage functions of the rules, in transactions of limited size. After an
/// error the state is useless.
package final class StateImport {
    /// Ensures room on the disk for a transaction of this many bytes.
    package typealias Reserve = (_ bytes: Int) throws(StateError) -> Void

    /// The range of IDs for imported blobs. It uses index 0 or 1, which no client's entry has.
    package enum BlobRange: Sendable {
        case newCluster
        /// The ranges for rows that go into a running cluster, which may keep blobs of an earlier
        /// import or restore. Keys and znodes each get half of the ordinals.
        case restoredKeys, restoredZnodes

        var index: UInt64 { self == .newCluster ? 0 : 1 }
        var firstOrdinal: UInt32 { self == .restoredZnodes ? 1 << 31 : 0 }
    }

    /// The summary, including the writes that are not committed yet.
    package private(set) var summary: StateSummary

    private let environment: Environment
    private let tables: StateTables
    private let reserve: Reserve
    private var batch: ApplyTransaction?
    private var caches = ApplyCaches()
    private var pendingBytes = 0
    private var entry = EntryContext()

    private static let transactionBytes = 4 << 20
    /// The bytes that a record takes besides its name and value.
    private static let recordBytes = 128

    /// Raises the state to the newest level; an empty one gets the first znodes.
    package init(
        environment: Environment,
        tables: StateTables,
        blobRange: BlobRange,
        reserve: @escaping Reserve
    ) throws(StateError) {
        self.environment = environment
        self.tables = tables
        self.reserve = reserve
        try reserve(Self.transactionBytes)
        summary = try Machine(environment: environment, tables: tables).summary
        entry.index = blobRange.index
        entry.hasResponse = false
        try write(bytes: 0) { batch throws(StateError) in
            batch.entry.blobCount = max(try batch.view.nextBlobOrdinal(), blobRange.firstOrdinal)
            try batch.raiseLevel(to: .newest)
        }
    }

    /// Runs `body` in the open transaction. There, `entry.index` is that of imported blobs, and
    /// `entry.blobCount` keeps counting across the whole import.
    /// - Parameter bytes: an estimate of the bytes that `body` writes.
    func write<Result>(
        bytes: Int,
        _ body: (inout ApplyTransaction) throws(StateError) -> Result
    ) throws(StateError) -> Result {
        if pendingBytes + bytes > Self.transactionBytes { try commit() }
        var open = try takeBatch(bytes: bytes)
        pendingBytes += bytes + Self.recordBytes
        open.entry = entry
        let result = try body(&open)
        entry.blobCount = open.entry.blobCount
        entry.tombstoneCount = open.entry.tombstoneCount
        open.changes.removeAll(from: 0)
        summary = open.summary
        batch = consume open
        return result
    }

    /// Runs `body` with a view that includes uncommitted writes, except in its `summary`.
    package func read<Result>(
        _ body: (borrowing StateView) throws(StateError) -> Result
    ) throws(StateError) -> Result {
        let open = try takeBatch(bytes: 0)
        let result = try open.read(body)
        batch = consume open
        return result
    }

    package func commit() throws(StateError) {
        guard let open = batch.take() else { return }
        (summary, caches) = try open.finish {}
        pendingBytes = 0
    }

    /// Commits, as the state after the entry with this index and term.
    package func finish(at index: UInt64, term: UInt64) throws(StateError) {
        try write(bytes: 0) { batch throws(StateError) in
            batch.summary.appliedIndex = index
            batch.summary.appliedTerm = term
            batch.summary.digestSince = index
        }
        try commit()
    }

    private func takeBatch(bytes: Int) throws(StateError) -> ApplyTransaction {
        if let open = batch.take() { return open }
        try reserve(max(bytes, Self.transactionBytes))
        return try ApplyTransaction(environment, tables, summary, caches, levelMax: .newest)
    }
}

extension ApplyTransaction {
    fileprivate borrowing func read<Result>(
        _ body: (borrowing StateView) throws(StateError) -> Result
    ) throws(StateError) -> Result {
        try body(view)
    }
}

extension StateView {
    /// Blobs are appended, so those of a second import must follow those of the first.
    fileprivate func nextBlobOrdinal() throws(StateError) -> UInt32 {
        let last: [UInt8]
        do { last = try reader.highestKey(in: tables.blobs) } catch { throw .storage(error) }
        guard !last.isEmpty else { return 0 }
        do throws(BytesError) {
            var reader = SpanReader(last.rawSpan)
            _ = try reader.integer(as: UInt64.self)
            return try reader.integer(as: UInt32.self) + 1
        } catch { throw .damaged(table: "blobs", detail: "\(error)") }
    }
}
