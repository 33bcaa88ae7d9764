internal import Bytes

/// A checkpoint's position in the rows of a layer, which it visits table by table. It is a value,
/// so a step whose commit fails is repeated from the copy that was kept.
///
/// It counts the rows, and for those from overflow files it hashes the bytes that it has written.
/// Before the commit that completes a checkpoint, these figures must equal those that the layer got
/// from its writer.
struct LayerWalk {
    /// Which changes a merge makes while it passes through all tables.
    private enum Pass {
        case everything, deletes, puts

        func takes(_ row: BufferedRow) -> Bool {
            self == .everything || row.isDeleted == (self == .deletes)
        }
    }

    /// The rows that the walk is done with.
    private struct Tally: Equatable {
        var rowCount = 0
        var byteCount = 0
        var givenSum: UInt64 = 0

        @inline(__always)
        mutating func add(_ row: BufferedRow) {
            rowCount += 1
            byteCount += row.byteCount
            givenSum &+= row.givenSum
        }
    }

    let owned: OwnedLayer
    private var tally = Tally()
    private var pass = Pass.everything
    private let tables: [NamedTable]
    /// The index of the current table in `tables`.
    private var place = 0
    /// The position in the current table; nil until the walk enters that table.
    private var cursor: LayerCursor?
    private(set) var rowCount = 0
    /// What a skipped row counts against a step's budget, since skipping takes time too.
    private static let passedRowBytes = 4

    init(_ owned: OwnedLayer, tables: [NamedTable]) {
        self.owned = owned
        self.tables = tables.filter { owned.layer.concerns($0.table) }
    }

    /// A layer that replaces whole tables, as a restore's does, may be as large as the file. So its
    /// merge first deletes in all tables, and its rows then take the pages that this has freed.
    init(merging owned: OwnedLayer, tables: [NamedTable]) {
        self.init(owned, tables: tables)
        if !owned.layer.emptied.isEmpty { pass = .deletes }
    }

    var isAtEnd: Bool { place == tables.count }

    /// The keys of the next rows of the present table.
    func upcomingKeys(countMax: Int) -> (table: Table, keys: [[UInt8]])? {
        guard !isAtEnd else { return nil }
        var rows = cursor ?? owned.layer.cursor(in: tables[place].table)
        var keys: [[UInt8]] = []
        while keys.count < countMax, let row = rows.row {
            keys.append(row.key.copiedBytes())
            rows.advance()
        }
        return (tables[place].table, keys)
    }

    private mutating func keep(_ rows: LayerCursor) {
        cursor = rows.row == nil ? nil : rows
        if cursor == nil { place += 1 }
        if isAtEnd, pass == .deletes { (pass, place) = (.puts, 0) }
    }

    /// Ends the process if the finished walk has missed a row, or the layer's files have failed.
    private func verifyIfAtEnd() {
        guard isAtEnd else { return }
        owned.arena.flush()
        let size = owned.size
        let given = Tally(
            rowCount: size.rowCount,
            byteCount: size.byteCount,
            givenSum: owned.givenSum
        )
        if tally != given { OverflowFailure.checkpointDiffers.endProcess() }
    }

    // MARK: Saving

    /// The next part of a run's stream; see `CheckpointTable`.
    /// - Parameter isWhole: the run has all rows of the layer, not only those of its last run.
    mutating func encode(bytesMax: Int, isWhole: Bool) -> [UInt8] {
        var stream = ByteWriter(reserving: min(bytesMax, owned.size.byteCount) + 4_096)
        var bytesMax = bytesMax
        while !isAtEnd, stream.count < bytesMax {
            let table = tables[place].table
            if cursor == nil {
                stream.integer(CheckpointTable.Tag.table.rawValue)
                stream.varText(tables[place].name ?? "")
                let emptied = isWhole ? owned.layer.emptied : owned.emptiedInRun
                if emptied.contains(table) { stream.integer(CheckpointTable.Tag.emptied.rawValue) }
            }
            var rows = cursor ?? owned.layer.cursor(in: table)
            while let row = rows.row, stream.count < bytesMax {
                if isWhole || row.run == owned.run {
                    let start = stream.count
                    Self.encode(row, into: &stream)
                    if row.isInFile { Self.compare(row, withChangeAt: start, of: stream.bytes) }
                } else {
                    bytesMax -= Self.passedRowBytes
                }
                tally.add(row)
                rows.advance()
            }
            keep(rows)
        }
        verifyIfAtEnd()
        return stream.bytes
    }

    private static func encode(_ row: BufferedRow, into stream: inout ByteWriter) {
        stream.fields(bytesMax: row.byteCount + 1 + 2 * ByteWriter.varintBytesMax) { output in
            output.integer((row.isDeleted ? CheckpointTable.Tag.delete : .put).rawValue)
            output.varBytes(row.key)
            if let value = row.value { output.varBytes(value) }
        }
    }

    /// Ends the process unless the stream has the bytes that the row was given.
    @inline(never)
    private static func compare(_ row: BufferedRow, withChangeAt start: Int, of stream: [UInt8]) {
        var reader = SpanReader(stream.rawSpan.extracting(droppingFirst: start))
        var (key, value) = (RawSpan(), RawSpan())
        do throws(BytesError) {
            let isPut = try reader.integer(as: UInt8.self) == CheckpointTable.Tag.put.rawValue
            key = try reader.varBytes()
            if isPut { value = try reader.varBytes() }
        } catch { OverflowFailure.checkpointDiffers.endProcess() }
        guard RowSums.hash(key, value) == row.givenSum else {
            OverflowFailure.checkpointDiffers.endProcess()
        }
    }

    // MARK: Merging

    /// Writes the next rows to their tables, until about `bytesMax` bytes of pages have changed.
    /// - Parameter map: the addresses of the file's map.
    mutating func merge(
        bytesMax: Int,
        into writing: inout WriteTransaction,
        sums: inout RowSums,
        map: Range<Int>
    ) throws(LMDBError) {
        var budget = bytesMax
        while !isAtEnd, budget > 0 {
            let (name, table) = (tables[place].name ?? "", tables[place].table)
            if pass == .deletes, owned.layer.emptied.contains(table) {
                try writing.removeAll(in: table)
                sums.empty(name)
                keep(LayerCursor(root: nil))
                continue
            }
            var rows = cursor ?? owned.layer.cursor(in: table)
            var merge = try TableMerge(table, of: writing, map: map)
            let scanned = sums.scan.flatMap { $0.table == name ? $0.lastKey : nil } ?? []
            var (change, scannedChange): (UInt64, UInt64) = (0, 0)
            while let row = rows.row, budget > 0 {
                rows.advance()
                guard pass.takes(row) else {
                    // The first pass has emptied the table, instead of taking its marks.
                    if pass == .puts, owned.layer.emptied.contains(table) { tally.add(row) }
                    budget -= Self.passedRowBytes
                    continue
                }
                try writing.note(row.key, in: table)
                let merged = try merge.write(row)
                if row.isInFile { try merge.compareTable(with: row) }
                tally.add(row)
                change &+= merged.sumChange
                if row.order(against: scanned.rawSpan) <= 0 { scannedChange &+= merged.sumChange }
                budget -= merged.byteCount
                rowCount += 1
            }
            sums.byTable[name]? &+= change
            sums.scan?.sum &+= scannedChange
            keep(rows)
        }
        verifyIfAtEnd()
    }
}

/// Writes ascending rows to one table of a file. It must end before its transaction does.
private struct TableMerge: ~Copyable {
    private var writer: RowWriter
    private let pageBytes: Int
    private let map: Range<Int>
    private var lastPage: Int?
    private var hasLargeRows = false

    init(_ table: Table, of writing: borrowing WriteTransaction, map: Range<Int>) throws(LMDBError)
    {
        writer = try writing.writer(of: table, isSealed: writing.environment.isSealed)
        pageBytes = writing.environment.pageBytes
        self.map = map
    }

    /// - Returns: what the table's sum changes by, and about how much more the commit writes.
    mutating func write(_ row: BufferedRow) throws(LMDBError) -> (sumChange: UInt64, byteCount: Int)
    {
        try writer.seek(row.key)
        let byteCount = row.byteCount + (!writer.isAtEnd && isOnNewPage() ? pageBytes : 0)
        let (old, resealedBefore) = (writer.storedHash ?? 0, writer.resealedBytes)
        var new: UInt64 = 0
        if let value = row.value {
            // After a crash, a start merges some rows for the second time.
            if writer.has(value) { return (0, byteCount) }
            // Large rows fill their pages; small ones leave LMDB's room for growing by a few bytes.
            hasLargeRows = hasLargeRows || row.byteCount > pageBytes / 6
            let hash = writer.hash(with: value)
            try writer.put(row.key, value, rowHash: hash, append: writer.isAtEnd && hasLargeRows)
            new = row.isInFile ? row.givenSum : hash
        } else {
            try writer.delete(row.key)
        }
        return (new &- old, byteCount + writer.resealedBytes - resealedBefore)
    }

    /// Ends the process unless the table now has the bytes that the row was given, or lacks a
    /// deleted row.
    @inline(never)
    mutating func compareTable(with row: BufferedRow) throws(LMDBError) {
        try writer.seek(row.key)
        let stored = writer.storedHash
        let wanted = row.isDeleted ? nil : row.givenSum
        row.verifyHead()
        if stored != wanted { OverflowFailure.checkpointDiffers.endProcess() }
    }

    /// Whether the cursor has reached a page that this transaction has not changed yet. Such a page
    /// is still in the map: LMDB copies a page out when it first changes it.
    private mutating func isOnNewPage() -> Bool {
        let address = writer.keyAddress
        guard map.contains(address), address / pageBytes != lastPage else { return false }
        lastPage = address / pageBytes
        return true
    }
}
