internal import Bytes
internal import Glibc

/// The table of a file that holds its `CheckpointRecord` and its runs.
///
/// A run is a stream of changes, cut into pieces that fill one page each. A longer value would need
/// adjacent free pages, which a file under random writes does not have.
///
///     key    "p" | piece number 8
///     value  XXH64 of the bytes, seeded with the number 8 | bytes of the stream
///
///     stream  1 | table's name with its length            the following rows are of this table
///             2                                           that table was emptied
///             3 | key with its length | value with its length
///             4 | key with its length                     the row was deleted
struct CheckpointTable: Sendable {
    enum Tag: UInt8 {
        case table = 1
        case emptied, put, delete
    }

    let table: Table
    /// All other tables of the file, sorted by name.
    let tables: [NamedTable]
    private let pieceBytes: Int
    private static let usualRowBytes = 200
    private static let pieceTag = UInt8(ascii: "p")

    /// Opens all tables of the file. Their handles depend on their names only, so they are the same
    /// in a copy of the file.
    /// - Parameter creating: tables to create if missing, along with this one; nil creates none.
    /// - Returns: nil if the file has no such table and none is added.
    init?(in file: Environment, creating: [String]?) throws(LMDBError) {
        let added = creating.map { $0 + [CheckpointRecord.tableName] } ?? []
        let names = Set(try file.storedTables().map(\.name) + added).sorted()
        guard let own = names.firstIndex(of: CheckpointRecord.tableName) else { return nil }
        var opened = zip(names, try file.openTables(names, create: creating != nil)).map {
            NamedTable(name: $0, table: $1)
        }
        if let excess = opened.first(where: { !TableSet.admits($0.table) }) {
            throw .tablesFull(name: excess.name ?? "")
        }
        table = opened.remove(at: own).table
        tables = opened
        // A piece fills a page, less LMDB's page header and the checksum.
        pieceBytes = file.pageBytes - 16 - 8
    }

    /// Reads the stored record; nil if no checkpoint has written one yet.
    func record(_ reader: Reader) throws(LMDBError) -> CheckpointRecord? {
        try Self.record(in: table, reader)
    }

    static func record(in table: Table, _ reader: Reader) throws(LMDBError) -> CheckpointRecord? {
        let key = CheckpointRecord.key
        guard let stored = try reader.get(key.rawSpan, in: table) else { return nil }
        guard let record = CheckpointRecord(stored) else { throw .corrupted(.get) }
        return record
    }

    func put(_ record: CheckpointRecord, _ writing: inout WriteTransaction) throws(LMDBError) {
        let (key, value) = (CheckpointRecord.key, record.encoded)
        try writing.put(key.rawSpan, value.rawSpan, in: table)
    }

    // MARK: Pieces

    private static func key(ofPiece number: UInt64) -> KeyBuffer {
        var key = KeyBuffer()
        key.append(pieceTag)
        key.append(integer: number)
        return key
    }

    /// Stores a part of a stream as the pieces from `first` on.
    /// - Returns: the number of the piece after them.
    func put(
        stream: RawSpan,
        from first: UInt64,
        _ writing: inout WriteTransaction
    ) throws(LMDBError) -> UInt64 {
        var number = first
        var piece = ByteWriter(reserving: pieceBytes + 8)
        for start in stride(from: 0, to: stream.byteCount, by: pieceBytes) {
            let bytes = stream.extracting(start..<min(start + pieceBytes, stream.byteCount))
            piece.bytes.removeAll(keepingCapacity: true)
            piece.integer(XXH64.hash(bytes, seed: number))
            piece.append(bytes)
            let key = Self.key(ofPiece: number)
            try writing.put(key.span, piece.bytes.rawSpan, in: table)
            number += 1
        }
        return number
    }

    /// The keys of some pieces that are not in the range. No checksum covers them.
    func keys(
        outside kept: Range<UInt64>,
        countMax: Int,
        _ reader: Reader
    ) throws(LMDBError) -> [[UInt8]] {
        let first = Self.key(ofPiece: 0)
        let firstKept = Self.key(ofPiece: kept.lowerBound)
        let end = Self.key(ofPiece: kept.upperBound)
        var found: [[UInt8]] = []
        var cursor = try reader.cursor(in: table)
        var isPlaced = try cursor.seek(atOrAfter: first.span)
        while isPlaced, found.count < countMax, cursor.key.precedes(firstKept.span) {
            found.append(cursor.key.copiedBytes())
            isPlaced = try cursor.moveToNext()
        }
        isPlaced = try cursor.seek(atOrAfter: end.span)
        while isPlaced, found.count < countMax {
            found.append(cursor.key.copiedBytes())
            isPlaced = try cursor.moveToNext()
        }
        return found
    }

    // MARK: Loading

    /// The rows of these pieces' runs, as one layer; nil if there are none.
    func load(
        _ pieces: Range<UInt64>,
        _ reader: Reader,
        options: BufferOptions
    ) throws(LMDBError) -> OwnedLayer? {
        guard !pieces.isEmpty else { return nil }
        let owned = try OwnedLayer(
            options,
            rowCount: pieces.count * pieceBytes / Self.usualRowBytes
        )
        var loader = RunLoader(tables: tables, into: owned)
        try readAhead(pieces, reader)
        for number in pieces {
            let key = Self.key(ofPiece: number)
            guard let piece = try reader.get(key.span, in: table), piece.byteCount > 8,
                piece[word: 0] == XXH64.hash(piece.extracting(droppingFirst: 8), seed: number)
            else { throw .corrupted(.get) }
            try loader.add(piece.extracting(droppingFirst: 8))
        }
        return try loader.finish()
    }

    /// The pieces lie all over the file. A lookup gives a piece's address without touching its
    /// page, so the disk can be asked for all of them at once.
    private func readAhead(_ pieces: Range<UInt64>, _ reader: Reader) throws(LMDBError) {
        let pageBytes = sysconf(Int32(_SC_PAGESIZE))
        for number in pieces {
            let key = Self.key(ofPiece: number)
            guard let piece = try reader.get(key.span, in: table) else { throw .corrupted(.get) }
            unsafe piece.withUnsafeBytes { bytes in
                let offset = Int(bitPattern: bytes.baseAddress) % pageBytes
                let page = unsafe UnsafeMutableRawPointer(
                    mutating: bytes.baseAddress?.advanced(by: -offset)
                )
                // A failure is harmless: the page is then read when it is needed.
                _ = unsafe madvise(page, offset + bytes.count, MADV_WILLNEED)
            }
        }
    }
}

/// Turns the stream of runs into a layer.
private struct RunLoader {
    private let tables: [NamedTable]
    private var draft: LayerDraft
    private var table: Table?
    /// The beginning of a change whose end is in a later piece.
    private var pending = ByteWriter()

    init(tables: [NamedTable], into owned: OwnedLayer) {
        self.tables = tables
        draft = LayerDraft(owned)
    }

    mutating func add(_ bytes: RawSpan) throws(LMDBError) {
        pending.append(bytes)
        var stream: [UInt8] = []
        swap(&stream, &pending.bytes)
        let takenBytes = try takeChanges(stream.rawSpan)
        stream.removeFirst(takenBytes)
        pending.bytes = stream
    }

    func finish() throws(LMDBError) -> OwnedLayer {
        guard pending.count == 0 else { throw .corrupted(.get) }
        return draft.owned
    }

    /// - Returns: the length of the whole changes at the beginning of the stream.
    private mutating func takeChanges(_ stream: RawSpan) throws(LMDBError) -> Int {
        var reader = SpanReader(stream)
        while true {
            let start = reader.offset
            guard let byte = try? reader.integer(as: UInt8.self) else { return start }
            guard let tag = CheckpointTable.Tag(rawValue: byte) else { throw .corrupted(.get) }
            var (key, value) = (RawSpan(), RawSpan())
            do throws(BytesError) {
                if tag != .emptied { key = try reader.varBytes() }
                if tag == .put { value = try reader.varBytes() }
            } catch { return start }
            try take(tag, key: key, value: value)
        }
    }

    private mutating func take(
        _ tag: CheckpointTable.Tag,
        key: RawSpan,
        value: RawSpan
    ) throws(LMDBError) {
        if tag == .table {
            let name = String(decoding: key.copiedBytes(), as: UTF8.self)
            table = tables.first { $0.name == name }?.table
        }
        guard let table, key.byteCount <= KeyBuffer.capacity else { throw .corrupted(.get) }
        switch tag {
        case .table: break
        case .emptied: try draft.empty(table)
        case .put: try draft.put(key, value, in: table)
        case .delete: try draft.put(key, nil, in: table)
        }
    }
}
