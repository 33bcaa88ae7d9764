internal import Bytes
internal import Glibc
package import LMDB
internal import Platform

/// Copies the state as it was at one moment, while writes go on.
///
/// Each step reads the next rows in a short transaction. For a row that has changed since the copy
/// began, the journal supplies the old value. If a write is too large for the journal, all
/// remaining rows are read in one transaction.
///
/// The owner calls `advance` until it returns true, and then `finish`. After an error, and to give
/// up, it calls `discard`.
package final class SnapshotCopier {
    /// The bytes copied in one step. A step is small, so that its sync hardly delays the log's.
    package static let stepBytes = 2 << 20
    /// How far a step's last row may overshoot: twice the longest value that a client can write.
    private static let rowBytesMax = 32 << 20
    /// The map's initial size, and its allowance for the tree's own pages.
    private static let mapBytesMin = 16 << 20

    package let journal: RowJournal
    private let path: String
    /// The digest of the rows copied so far, against which `finish` checks the file.
    private var digest = RowDigest()
    private let source: Environment
    private let oldRows: OldRows
    /// The file being written; nil once it is closed.
    private var target: CopyTarget?
    private var position = CopyPosition()

    /// Begins a copy of the state as it is at this call.
    package init(_ source: Environment, to path: String) throws(SnapshotError) {
        do throws(StoreError) { try ScratchFile.verify(source) } catch {
            throw .damagedCopy(path: path, reason: "\(error)")
        }
        do throws(DiskError) {
            try FileSystem.remove(path)
            oldRows = try OldRows(path: "\(path).rows.tmp")
        } catch { throw .disk(error) }
        self.source = source
        self.path = path
        do {
            let bytesMax = MemoryBudget.process.limit(CopyTarget.journalBytesMax, for: .journal)
            journal = try source.beginJournal(of: .ahead, bytesMax: bytesMax)
        } catch { throw .copy(error) }
        do throws(LMDBError) {
            // A snapshot has a checksum as a whole, and older versions must be able to read it.
            target = try CopyTarget(
                path: path,
                for: journal,
                mapBytes: Self.mapBytesMin,
                isSealed: false
            )
        } catch {
            try discard()
            throw failure(error)
        }
    }

    deinit { source.endJournal(journal) }

    /// Copies about `bytesMax` bytes, and syncs them.
    /// - Returns: whether the copy is complete.
    package func advance(bytesMax: Int) throws(SnapshotError) -> Bool {
        guard let target else { preconditionFailure("a step of a copy that has ended") }
        do {
            try growMap(of: target.environment, forStepOf: bytesMax)
            try copyRows(to: target, bytesMax: bytesMax)
            try target.environment.sync()
        } catch let error as LMDBError {
            throw failure(error)
        } catch let error as SnapshotError {
            throw error
        } catch { preconditionFailure("an error of another kind: \(error)") }
        return position.table == journal.tables.count
    }

    /// Grows the map only as far as the next step needs: address space may be limited (`MapSize`).
    private func growMap(of copy: Environment, forStepOf bytesMax: Int) throws(LMDBError) {
        let sourceBytes = try source.usedBytes()
        let rowBytes = min(sourceBytes, min(sourceBytes, bytesMax) + Self.rowBytesMax)
        // The source may have fuller pages, or pages of another size.
        let needed = try copy.usedBytes() + 2 * rowBytes + Self.mapBytesMin
        try copy.resizeMap(to: needed & ~(1 << 20 - 1))
    }

    /// Wraps an error of LMDB, and adds the file's name if the disk caused it.
    private func failure(_ error: LMDBError) -> SnapshotError {
        switch error {
        case .diskFull: .disk(DiskError(.write, path, code: ENOSPC))
        case .io(.commit, let code): .disk(DiskError(.write, path, code: code))
        case .io(.sync, let code): .disk(DiskError(.sync, path, code: code))
        default: .copy(error)
        }
    }

    private func copyRows(to target: CopyTarget, bytesMax: Int) throws {
        // The view is opened first, so that the journal covers every write that it shows.
        let newest = try HeldView(source)
        let taken = journal.take()
        let held = try taken.end?.get() ?? newest
        // Skip rows that are already copied: a write that overlapped the last step journals them.
        try oldRows.add(taken.images.filter { !position.covers($0.key.rawSpan, table: $0.table) })
        var writing = try WriteTransaction(target.environment)
        var budget = bytesMax
        while budget > 0, position.table < journal.tables.count {
            let table = target.tables[position.table]
            if try copyTable(from: held.transaction, to: table, &writing, &budget) {
                position = CopyPosition(table: position.table + 1)
            }
        }
        journal.advance(to: position)
        try writing.commit()
    }

    /// Merges the present rows with the old ones, from `position` on.
    /// - Returns: whether the table is complete.
    private func copyTable(
        from reading: borrowing ReadTransaction,
        to table: Table,
        _ writing: inout WriteTransaction,
        _ budget: inout Int
    ) throws -> Bool {
        let lastKey = journal.lastKeys[position.table]
        let sourceTable = journal.tables[position.table].table
        let fillsPages = try reading.reader.hasLargeRows(in: sourceTable)
        var cursor = try reading.cursor(in: sourceTable)
        var hasRow = try cursor.seek(after: position.key)
        var old = nextOldRow
        while true {
            hasRow = hasRow && !lastKey.rawSpan.precedes(cursor.key)
            if let image = old, !hasRow || !cursor.key.precedes(image.key.rawSpan) {
                let key = image.key
                if hasRow, cursor.key.hasSameBytes(as: key.rawSpan) {
                    hasRow = try cursor.moveToNext()
                }
                if let value = image.value {
                    digest.add(key.rawSpan, value.rawSpan)
                    try writing.putLast(
                        key.rawSpan,
                        value.rawSpan,
                        in: table,
                        fillsPages: fillsPages
                    )
                }
                try oldRows.removeFirst()
                old = nextOldRow
                budget -= CopyTarget.rowBytes + key.count + (image.value?.count ?? 0)
                if budget <= 0 { position.key = key }
            } else if hasRow {
                let (key, value) = (cursor.key, cursor.value)
                digest.add(key, value)
                try writing.putLast(key, value, in: table, fillsPages: fillsPages)
                budget -= CopyTarget.rowBytes + key.byteCount + value.byteCount
                if budget <= 0 { position.key = key.copiedBytes() }
                hasRow = try cursor.moveToNext()
            } else {
                return true
            }
            if budget <= 0 { return false }
        }
    }

    private var nextOldRow: RowImage? {
        oldRows.first.flatMap { $0.table == position.table ? $0 : nil }
    }

    /// Makes the complete copy durable and verifies it from the disk, since the log entries that it
    /// covers will be dropped.
    /// - Parameters:
    ///   - describe: reads from the opened copy what it covers.
    ///   - pace: is told the bytes that were read since its last call.
    package func finish(
        describe: (Environment) throws(SnapshotError) -> SnapshotCoverage,
        pace: (Int) throws(SnapshotError) -> Void
    ) throws(SnapshotError) -> SnapshotManifest {
        precondition(position.table == journal.tables.count, "the copy is not complete")
        close()
        let coverage = try describe(SnapshotStore.open(path))
        let stored = try StoredCopy(at: path, rows: digest, pace: pace)
        return SnapshotManifest(
            index: coverage.index,
            term: coverage.term,
            membership: coverage.membership,
            byteCount: stored.byteCount,
            sha256: stored.sha256,
            formatVersion: coverage.formatVersion
        )
    }

    /// Deletes the file, since the disk may be full.
    package func discard() throws(SnapshotError) {
        close()
        do throws(DiskError) { try FileSystem.remove(path) } catch { throw .disk(error) }
    }

    private func close() {
        source.endJournal(journal)
        target = nil
    }
}

/// A hash of rows, in their order.
struct RowDigest: Equatable {
    private(set) var count = 0
    private var hash: UInt64 = 0

    mutating func add(_ key: RawSpan, _ value: RawSpan) {
        hash = XXH64.hash(value, seed: XXH64.hash(key, seed: hash))
        count += 1
    }
}
