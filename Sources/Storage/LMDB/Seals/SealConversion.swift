internal import Bytes
internal import CLMDB

/// Seals the tables of a file, or makes them plain again, in place. Each step is one commit, which
/// moves a table's first rows to its counterpart, and so frees the pages that later steps fill.
/// Each row is in exactly one of the two tables, so a conversion in either direction can follow a
/// crash. Runs and sums stay valid.
///
/// Plain rows cannot be verified here, so verify the file first. Open it again afterwards, since
/// its tables' handles would differ from those of other files.
package struct SealConversion {
    private let file: Environment
    private let isSealing: Bool
    private let names: [String]
    /// The tables that are left.
    private var moves: ArraySlice<(source: Table, target: Table)> = []

    /// - Parameter file: must not have opened a table yet.
    package init(_ file: Environment, isSealing: Bool) throws(LMDBError) {
        self.file = file
        self.isSealing = isSealing
        names = try file.storedTables().filter { $0.holdsRows && $0.isSealed != isSealing }
            .map(\.name)
    }

    private func tables(isSealed: Bool, create: Bool) throws(LMDBError) -> [Table] {
        try file.open(names.map { StoredTable($0, isSealed: isSealed) }, create: create)
    }

    /// The most by which sealing with full pages makes the file grow, apart from the pages of the
    /// last steps. It reads all keys.
    /// - Parameter reusesPages: whether the pages that the rows leave count as room.
    package func growthBytes(reusesPages: Bool) throws(LMDBError) -> Int {
        let (sources, pageBytes) = (try tables(isSealed: false, create: false), file.pageBytes)
        let reading = try ReadTransaction(file)
        var (growth, most) = (0, 0)
        for table in sources {
            var rows = try unsafe CursorPosition(reading.handle, table)
            var (sourcePage, freeBytes) = (0, 0)
            while try rows.move(MDB_NEXT) {
                let keyBytes = unsafe rows.key.mv_size
                let valueBytes = unsafe rows.value.mv_size + RowSeal.byteCount
                let path = try unsafe CursorPath(of: rows.handle)
                guard path.depth > 0 else { throw .unusableLibrary(.unprotectedSplits) }
                let page = path.page(at: path.depth - 1).number
                if exchange(&sourcePage, with: page) != page, reusesPages { growth -= pageBytes }
                let bytes = TreePage.nodeBytes(
                    keyBytes: keyBytes,
                    valueBytes: valueBytes,
                    pageBytes: pageBytes
                )
                if bytes > freeBytes {
                    freeBytes = pageBytes - TreePage.headerBytes
                    growth += pageBytes + 2 * TreePage.nodeBytes(contentBytes: keyBytes)
                }
                freeBytes -= bytes
                // A value that is not in its node needs adjacent pages, and may find none free.
                if bytes < valueBytes { growth += TreePage.headerBytes + valueBytes + pageBytes }
                most = max(most, growth)
            }
        }
        return most
    }

    /// Stores the rows' sums in the file, with the mark that older versions stop at. Call this
    /// before `createTables`.
    package func store(_ sums: RowSums) throws(LMDBError) {
        let own = StoredTable(CheckpointRecord.tableName, isSealed: false)
        let table = try file.open([own], create: true)[0]
        var writing = try WriteTransaction(file)
        var record = try CheckpointTable.record(in: table, writing.reader) ?? CheckpointRecord()
        record.sums = sums
        record.sums.isSealed = true
        let (key, value) = (CheckpointRecord.key, record.encoded)
        try writing.put(key.rawSpan, value.rawSpan, in: table)
        try writing.commit()
    }

    package mutating func createTables() throws(LMDBError) {
        let sources = try tables(isSealed: !isSealing, create: false)
        let targets = try tables(isSealed: isSealing, create: true)
        moves = zip(sources, targets).map { (source: $0, target: $1) }[...]
    }

    package var isComplete: Bool { moves.isEmpty }

    /// Moves about `bytesMax` bytes. After an error, the file must be opened again.
    /// - Parameter fillsPages: otherwise small rows are left room to grow.
    package mutating func advance(bytesMax: Int, fillsPages: Bool) throws(LMDBError) {
        var writing = try WriteTransaction(file)
        var budget = bytesMax
        while budget > 0, let (source, target) = moves.first {
            let fills = try fillsPages ? true : writing.reader.hasLargeRows(in: source)
            if let keys = try copy(source, to: target, fillsPages: fills, writing, &budget) {
                try delete(keys, in: source, writing)
            } else {
                try writing.remove(source)
                moves.removeFirst()
            }
        }
        try writing.commit()
    }

    /// - Returns: the keys of the copied rows; nil if those were all.
    private func copy(
        _ source: Table,
        to target: Table,
        fillsPages: Bool,
        _ writing: borrowing WriteTransaction,
        _ budget: inout Int
    ) throws(LMDBError) -> [[UInt8]]? {
        var rows = try unsafe CursorPosition(writing.handle, source, isSealed: !isSealing)
        var writer = try writing.writer(of: target, isSealed: isSealing)
        var keys: [[UInt8]] = []
        while try rows.moveToNext() {
            guard budget > 0 else { return keys }
            let (key, value) = unsafe (rows.key.span, rows.value.span)
            try writer.seek(key)
            try writer.put(key, value, append: fillsPages && writer.isAtEnd)
            keys.append(key.copiedBytes())
            budget -= TreePage.nodeBytes(contentBytes: key.byteCount + value.byteCount)
        }
        return nil
    }

    private func delete(_ keys: [[UInt8]], in source: Table, _ writing: borrowing WriteTransaction)
        throws(LMDBError)
    {
        var writer = try writing.writer(of: source, isSealed: !isSealing)
        for key in keys {
            try writer.seek(key.rawSpan)
            guard writer.isOnRow else { throw .corrupted(.delete) }
            try writer.delete(key.rawSpan)
        }
    }
}
