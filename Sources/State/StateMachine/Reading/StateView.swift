internal import Bytes
package import Fairness
public import LMDB
internal import LogCommands

/// Reads the state from one LMDB transaction; cheap to create. Returned spans are valid as long as
/// the transaction only reads.
///
/// Names, paths and keys are bytes. What a closure receives is valid during the call only.
public struct StateView: ~Escapable {
    let reader: Reader
    let tables: StateTables
    /// The budget that reads are charged to; nil if they are not counted.
    package internal(set) var budget: StepBudget?
    /// The most bytes of the catalog's rows that one list may collect in memory.
    package var listBytesMax = Int.max
    /// The entry that reads are charged to, if a rule reads.
    var work: EntryWork?
    /// The lowest ModifyIndex of the records that are returned; see `forClients`.
    var modifyIndexMin: UInt64 = 0

    @_lifetime(copy reader)
    public init(_ reader: Reader, tables: StateTables) {
        self.reader = reader
        self.tables = tables
    }

    @_lifetime(copy reader) @inline(__always)
    init(_ reader: Reader, tables: StateTables, budget: StepBudget?, work: EntryWork?) {
        self.reader = reader
        self.tables = tables
        self.budget = budget
        self.work = work
    }

    /// The applied index, the digest, counts, and the indexes of Consul's tables.
    public var summary: StateSummary {
        get throws(StateError) {
            // The stored summary depends on where batches end, so its size must not count as work.
            if work != nil {
                return try StateView(reader, tables: tables, budget: budget, work: nil).summary
            }
            let key = Self.summaryKey
            guard let record = try get(key.rawSpan, in: tables.meta) else {
                return StateSummary()
            }
            return try StateSummary(decoding: record)
        }
    }

    static let summaryKey = StateTables.summaryPlace.key
}

/// How a scan continues.
public enum ScanStep: Equatable, Sendable {
    case next
    case stop
    /// Skips all keys that begin with the first `prefixBytes` bytes of the current one.
    case skip(prefixBytes: Int)
}

/// The only ways to a row. Each charges what it reads, so no caller counts rows.
extension StateView {
    @_lifetime(copy self)
    func get(_ key: RawSpan, in table: Table) throws(StateError) -> RawSpan? {
        let value: RawSpan?
        do throws(LMDBError) {
            value = try reader.get(key, in: table)
        } catch {
            throw .storage(error)
        }
        try spend(rowBytes: value?.byteCount ?? 0)
        return value
    }

    /// Visits the records whose keys begin with `prefix`, in key order, until `body` returns false.
    /// - Parameters:
    ///   - start: the lowest key to visit.
    ///   - valuedKeyBytesMin: shorter keys come with an empty value, which spares verifying it.
    func scan(
        _ prefix: RawSpan,
        in table: Table,
        from start: RawSpan = RawSpan(),
        valuedKeyBytesMin: Int = 0,
        _ body: (_ key: RawSpan, _ value: RawSpan) throws(StateError) -> Bool
    ) throws(StateError) {
        var cursor = try cursor(
            in: table,
            prefixBytes: prefix.byteCount,
            valuedKeyBytesMin: valuedKeyBytesMin
        )
        var isPlaced: Bool
        if start.byteCount > 0, prefix.precedes(start) {
            let first = start.extracting(first: NameKey.shortenedBytes)
            isPlaced = try seek(&cursor, atOrAfter: first, within: prefix)
        } else {
            isPlaced = try seek(&cursor, atOrAfter: prefix, within: prefix)
        }
        while isPlaced {
            let key = cursor.key
            let value = key.byteCount >= valuedKeyBytesMin ? cursor.value : RawSpan()
            guard try body(key, value) else { return }
            isPlaced = try next(&cursor, within: prefix)
        }
    }

    /// - Parameter prefixBytes: the length of the prefix that every move of the cursor names.
    @_lifetime(copy self)
    func cursor(in table: Table, prefixBytes: Int = 0, valuedKeyBytesMin: Int = 0)
        throws(StateError) -> Cursor
    {
        try spend(rowBytes: 0)
        do throws(LMDBError) {
            return try reader.cursor(
                in: table,
                prefixBytes: prefixBytes,
                valuedKeyBytesMin: valuedKeyBytesMin
            )
        } catch {
            throw .storage(error)
        }
    }

    /// - Returns: whether the cursor is on a row whose key begins with `prefix`.
    @_lifetime(cursor: copy cursor)
    func seek(
        _ cursor: inout Cursor,
        atOrAfter key: RawSpan,
        within prefix: RawSpan = RawSpan()
    ) throws(StateError) -> Bool {
        let marks = allowMarks(&cursor)
        var isPlaced: Bool
        do { isPlaced = try cursor.seek(atOrAfter: key) } catch { throw .storage(error) }
        if let marks, try isStopped(cursor, allowed: marks) {
            isPlaced = try leap(&cursor, within: prefix)
        }
        return isPlaced ? try charge(rowAt: cursor, within: prefix) : false
    }

    /// - Returns: whether the cursor is on a row whose key begins with `prefix`.
    @_lifetime(cursor: copy cursor)
    func next(_ cursor: inout Cursor, within prefix: RawSpan = RawSpan()) throws(StateError)
        -> Bool
    {
        let marks = allowMarks(&cursor)
        var isPlaced: Bool
        do { isPlaced = try cursor.moveToNext() } catch { throw .storage(error) }
        if let marks, try isStopped(cursor, allowed: marks) {
            isPlaced = try leap(&cursor, within: prefix)
        }
        return isPlaced ? try charge(rowAt: cursor, within: prefix) : false
    }

    /// A row outside of the prefix is free, since the marks decide whether the cursor reaches it.
    @inline(__always)
    private func charge(rowAt cursor: borrowing Cursor, within prefix: RawSpan) throws(StateError)
        -> Bool
    {
        let key = cursor.key
        guard key.hasPrefix(prefix) else { return false }
        if budget != nil || work != nil {
            try spend(rowBytes: key.byteCount + cursor.value.byteCount)
        }
        return true
    }
}

// MARK: - Deletion marks

extension StateView {
    /// Sets how many deletion marks the next move may pass: for a rule a few, and for a read as
    /// many as its budget allows.
    /// - Returns: that number; nil if there is no limit.
    @inline(__always)
    @_lifetime(cursor: copy cursor)
    private func allowMarks(_ cursor: inout Cursor) -> Int? {
        guard budget != nil || work != nil, cursor.mayPassMarks else { return nil }
        let marks =
            work != nil
            ? EmptyRanges.marksBeforeLookup : max(0, budget?.stepsLeft ?? 0) / ReadSteps.perMark
        cursor.marksLeft = marks
        return marks
    }

    /// Charges the marks that a move has passed. They differ between members, so they count for
    /// the budget, but never for `work`.
    /// - Returns: whether the move has met more marks than were allowed.
    @inline(__always)
    private func isStopped(_ cursor: borrowing Cursor, allowed marks: Int) throws(StateError)
        -> Bool
    {
        try spend(steps: (marks - cursor.marksLeft) * ReadSteps.perMark)
        return cursor.marksLeft < 0
    }

    /// Ends a rule's move that has stopped in a long run of marks. It skips the ranges that are
    /// known to be empty, and remembers the run.
    @inline(never)
    @_lifetime(cursor: copy cursor)
    private func leap(_ cursor: inout Cursor, within prefix: RawSpan) throws(StateError) -> Bool {
        guard let work, let first = cursor.stoppingMark, first.key.rawSpan.hasPrefix(prefix) else {
            return false
        }
        var isPlaced = false
        while let mark = cursor.stoppingMark?.key {
            let target = work.emptyRanges.end(ofRangeWith: mark, in: first.table) ?? mark
            guard target != EmptyRanges.tableEnd, target.rawSpan.hasPrefix(prefix) else { break }
            cursor.marksLeft = EmptyRanges.marksBeforeLookup
            do { isPlaced = try cursor.seek(atOrAfter: target.rawSpan) } catch {
                throw .storage(error)
            }
            _ = try isStopped(cursor, allowed: EmptyRanges.marksBeforeLookup)
        }
        let end = isPlaced ? cursor.key.copiedBytes() : Self.successor(of: prefix.copiedBytes())
        work.emptyRanges.insert(after: first.key, before: end, in: first.table)
        return isPlaced
    }
}

// MARK: - Blobs

extension StateView {
    /// Calls `body` with the bytes of a blob from `start` on, at most one piece at a time.
    func forEachPiece(
        of blob: BlobPlace,
        in record: RawSpan,
        from start: Int,
        _ body: (RawSpan) throws(StateError) -> Void
    ) throws(StateError) {
        switch blob {
        case .inline(let offset, let byteCount):
            try body(record.extracting((offset + start)..<(offset + byteCount)))
        case .pieces(let id, let byteCount):
            try forEachPiece(id, byteCount: byteCount, from: start, body)
        }
    }

    private func forEachPiece(
        _ id: BlobID,
        byteCount: Int,
        from start: Int,
        _ body: (RawSpan) throws(StateError) -> Void
    ) throws(StateError) {
        for piece in (start / BlobPlace.pieceBytes)..<BlobPlace.pieceCount(byteCount) {
            var key = KeyBuffer()
            id.appendKey(piece: piece, to: &key)
            let pieceStart = piece * BlobPlace.pieceBytes
            let expected = min(BlobPlace.pieceBytes, byteCount - pieceStart)
            guard let bytes = try get(key.span, in: tables.blobs), bytes.byteCount == expected
            else {
                throw .damaged(
                    table: "blobs",
                    detail: "piece \(piece) of \(id.index)/\(id.ordinal) is missing"
                )
            }
            let skipped = max(0, start - pieceStart)
            try body(bytes.extracting(skipped..<bytes.byteCount))
        }
    }

    func bytes(of blob: BlobPlace, in record: RawSpan, _ range: Range<Int>) throws(StateError)
        -> [UInt8]
    {
        var writer = ByteWriter(reserving: range.count)
        var left = range.count
        try forEachPiece(of: blob, in: record, from: range.lowerBound) { piece in
            let taken = min(left, piece.byteCount)
            writer.append(piece.extracting(first: taken))
            left -= taken
        }
        return writer.bytes
    }
}
