internal import Bytes
package import LMDB
internal import Platform

/// Rewrites the state's file without its free pages, in steps between write transactions. Each step
/// applies the latest changes to the part already copied, then copies more. After the last step
/// both files have the same rows, and no write has waited for more than a step.
package final class StateMover {
    package enum Progress: Sendable {
        case underWay
        /// The file is durable, and equals the state's until its next write.
        case complete
        /// A write was too large for the journal; the new file is useless.
        case overtaken
    }

    package let journal: RowJournal
    private let source: Environment
    private let target: CopyTarget
    private let file: File
    private var position = CopyPosition()

    /// - Parameters:
    ///   - path: where the new data file is written. The owner deletes it after an error, and can
    ///     open it once the mover is gone.
    ///   - addsSeals: whether the copy of a plain file gets seals.
    package init(_ source: Environment, to path: String, addsSeals: Bool = false)
        throws(StoreError)
    {
        let journal: RowJournal
        do {
            let bytesMax = MemoryBudget.process.limit(CopyTarget.journalBytesMax, for: .journal)
            journal = try source.beginJournal(of: .behind, bytesMax: bytesMax)
        } catch { throw StoreError(error, path) }
        var isWhole = false
        defer { if !isWhole { source.endJournal(journal) } }
        let target: CopyTarget
        do throws(LMDBError) {
            let mapBytes = try source.information().mapBytes
            let isSealed = source.isSealed || addsSeals
            target = try CopyTarget(
                path: path,
                for: journal,
                mapBytes: mapBytes,
                isSealed: isSealed
            )
        } catch { throw StoreError(error, path) }
        let opened: File
        do { opened = try File(path, .readOnly) } catch { throw StoreError(error) }
        isWhole = true
        file = opened
        self.source = source
        self.journal = journal
        self.target = target
    }

    deinit { source.endJournal(journal) }

    /// Copies about `bytesMax` more bytes. No write transaction of the state may be open.
    package func advance(bytesMax: Int) throws(StoreError) -> Progress {
        let taken = journal.take()
        guard taken.end == nil else { return .overtaken }
        do throws(LMDBError) {
            let reading = try ReadTransaction(source)
            var writing = try WriteTransaction(target.environment)
            try repeatChanges(taken.images, from: reading.reader, &writing)
            var budget = bytesMax
            while budget > 0, position.table < journal.tables.count {
                if try copyTable(from: reading.reader, &writing, &budget) {
                    position = CopyPosition(table: position.table + 1)
                }
            }
            try writing.commit()
        } catch {
            // Unlike a failed commit of the state, this is not fatal: nothing depends on the copy
            // yet.
            throw .database("\(file.path): \(error)")
        }
        journal.advance(to: position)
        // Each step is flushed, so that no flush of the log waits for more than one step.
        do { try file.sync() } catch { throw .database("\(error)") }
        return position.table < journal.tables.count ? .underWay : .complete
    }

    private func repeatChanges(
        _ changed: [RowImage],
        from reader: Reader,
        _ writing: inout WriteTransaction
    ) throws(LMDBError) {
        for row in RowImage.oldestOfEachRow(changed) {
            let (key, table) = (row.key, target.tables[row.table])
            if let value = try reader.get(key.rawSpan, in: journal.tables[row.table].table) {
                try writing.put(key.rawSpan, value, in: table)
            } else {
                try writing.delete(key.rawSpan, in: table)
            }
        }
    }

    /// - Returns: whether the table is complete.
    private func copyTable(
        from reader: Reader,
        _ writing: inout WriteTransaction,
        _ budget: inout Int
    ) throws(LMDBError) -> Bool {
        let sourceTable = journal.tables[position.table].table
        // Only with full pages does a copy that gains seals stay within twice the source's size.
        let gainsSeals = target.environment.isSealed && !source.isSealed
        let fillsPages = try gainsSeals ? true : reader.hasLargeRows(in: sourceTable)
        var cursor = try reader.cursor(in: sourceTable)
        var hasRow = try cursor.seek(after: position.key)
        while hasRow {
            let (key, value) = (cursor.key, cursor.value)
            try writing.putLast(
                key,
                value,
                in: target.tables[position.table],
                fillsPages: fillsPages
            )
            budget -= CopyTarget.rowBytes + key.byteCount + value.byteCount
            guard budget > 0 else {
                position.key = key.copiedBytes()
                return false
            }
            hasRow = try cursor.moveToNext()
        }
        return true
    }
}
