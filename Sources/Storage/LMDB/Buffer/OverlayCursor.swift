internal import Bytes
internal import CLMDB

/// Merges the rows of two layers with those of the file. For equal keys the upper layer wins.
///
/// The layers' cursors are always past the current record. The file's cursor is on that record if
/// the record comes from the file, and past it otherwise.
struct OverlayCursor {
    /// The current record, unless that is the file's.
    private(set) var row: BufferedRow?
    var marksLeft = Int.max
    /// The mark at which `marksLeft` last became negative.
    private(set) var stoppingMark: BufferedRow?
    let table: Table
    private var active: LayerCursor
    private var frozen: LayerCursor
    private let hidesFile: Bool
    private let prefixBytes: Int

    init(_ layers: Layers, _ table: Table, prefixBytes: Int) {
        let showsFrozen = !layers.active.emptied.contains(table)
        active = LayerCursor(root: layers.active.root(of: table))
        frozen = LayerCursor(root: showsFrozen ? layers.frozen.root(of: table) : nil)
        hidesFile = layers.hideFile(in: table)
        self.prefixBytes = prefixBytes
        self.table = table
    }

    mutating func seek(atOrAfter key: RawSpan, _ file: inout CursorPosition) throws(LMDBError)
        -> Bool
    {
        active.seek(atOrAfter: key)
        frozen.seek(atOrAfter: key)
        if !hidesFile { _ = try file.seek(atOrAfter: key) }
        return try settle(from: key, &file)
    }

    mutating func moveToNext(_ file: inout CursorPosition) throws(LMDBError) -> Bool {
        if let row {
            // A copy, such as a snapshot, must not go on if a page was lost while it read the row.
            row.verify()
            return try settle(from: row.key, &file)
        }
        guard file.isPlaced else { return false }
        let key = unsafe file.key.span
        _ = try file.moveToNext()
        return try settle(from: key, &file)
    }

    /// Finds the first record that no mark hides.
    /// - Parameter origin: the key that was sought, or that of the last record.
    private mutating func settle(
        from origin: RawSpan,
        _ file: inout CursorPosition
    ) throws(LMDBError) -> Bool {
        row = nil
        while let next = firstOfLayers() {
            let order = file.isPlaced ? next.row.order(against: unsafe file.key.span) : -1
            if order > 0 { return true }
            if order == 0 { _ = try file.moveToNext() }
            if next.isActive { active.advance() } else { frozen.advance() }
            guard next.row.isDeleted else {
                row = next.row
                return true
            }
            marksLeft -= 1
            guard marksLeft >= 0, next.row.key.hasPrefix(origin.extracting(first: prefixBytes))
            else {
                if marksLeft < 0 { stoppingMark = next.row }
                file.isPlaced = false
                return false
            }
        }
        return file.isPlaced
    }

    /// Returns whichever of the two layers' next rows has the smaller key. If the keys are equal,
    /// the frozen layer's row is skipped.
    private mutating func firstOfLayers() -> (row: BufferedRow, isActive: Bool)? {
        guard let lower = frozen.row else { return active.row.map { ($0, true) } }
        guard let upper = active.row else { return (lower, false) }
        let order = lower.order(against: upper.key)
        if order == 0 { frozen.advance() }
        return order < 0 ? (lower, false) : (upper, true)
    }
}
