internal import Bytes
internal import CLMDB

/// Changes the rows of one table of a file, and keeps LMDB from a split that would fail. It must
/// end before its transaction does.
///
/// `mdb_page_split` measures the nodes of a full page only if they are few, if the new node is the
/// last, or if it takes more than a sixteenth of a page. Otherwise it halves them by their count.
/// If one half has only tiny nodes, the page is *lopsided*: the other half has no room for the new
/// node, and the transaction is lost to `MDB_PAGE_FULL`, at each attempt.
///
/// A put or a delete adds or lengthens at most one node in each full page, and only on the path to
/// its row. So the writer looks at that path first:
///
/// - A lopsided branch is split before it has to take anything, when both halves are sure to fit.
/// - A lopsided leaf first gets the row with a value so long that LMDB measures.
///
/// Either costs one page, is part of the transaction, and leaves an ordinary tree. If the writer
/// cannot read the path, it throws `unusableLibrary` and changes nothing.
struct TableWriter: ~Copyable {
    var position: CursorPosition
    /// The pages above the cursor.
    private var path: CursorPath
    private let pageBytes: Int

    /// The child of a branch's node that was stored as if it were a row (P_INVALID).
    private static let noChild = 1 << 48 - 1

    init(_ transaction: OpaquePointer, _ table: Table, pageBytes: Int) throws(LMDBError) {
        let position = try unsafe CursorPosition(transaction, table)
        path = try unsafe CursorPath(of: position.handle)
        self.position = position
        self.pageBytes = pageBytes
    }

    /// The largest new node for which LMDB splits a page by the count of its nodes.
    private var countedBytesMax: Int { (pageBytes - TreePage.headerBytes) / 16 }

    /// Moves to the first row whose key is `key` or above. Each change of a row begins with this.
    mutating func seek(atOrAfter key: RawSpan) throws(LMDBError) -> Bool {
        guard try position.seek(atOrAfter: key) else { return false }
        guard path.depth > 0 else { throw .unusableLibrary(.unprotectedSplits) }
        return true
    }

    /// Stores a row under the key that was sought.
    mutating func put(_ key: RawSpan, _ value: RawSpan, append: Bool = false) throws(LMDBError) {
        try makeRoom(for: key, valueBytes: value.byteCount)
        try position.put(key, value, flags: append ? MDB_APPEND : 0)
    }

    /// Like `put`, and returns where the caller must write the value.
    mutating func put(_ key: RawSpan, reserving byteCount: Int, append: Bool) throws(LMDBError)
        -> UnsafeMutableRawPointer
    {
        try makeRoom(for: key, valueBytes: byteCount)
        return try unsafe position.put(key, reserving: byteCount, flags: append ? MDB_APPEND : 0)
    }

    /// Removes the row that was sought and found.
    mutating func delete(_ key: RawSpan) throws(LMDBError) {
        try splitLopsidedBranches(above: key)
        try position.delete()
    }

    /// Prepares a put under the key that was sought, which must follow.
    mutating func makeRoom(for key: RawSpan, valueBytes: Int) throws(LMDBError) {
        // A row behind all others is the last one at every level.
        guard position.isPlaced else { return }
        // A key before a leaf's first row may belong at the end of the leaf before it.
        if path.index(at: path.depth - 1) == 0 { _ = try position.seek(key, by: MDB_SET) }
        let leaf = path.page(at: path.depth - 1)
        let bytes = TreePage.nodeBytes(
            keyBytes: key.byteCount,
            valueBytes: valueBytes,
            pageBytes: pageBytes
        )
        guard leaf.freeBytes < bytes else { return }
        let isLopsided = bytes <= countedBytesMax && leaf.isLopsided(forNodeOf: bytes)
        try splitLopsidedBranches(above: key)
        if isLopsided { try put(key, zeros: countedBytesMax, flags: 0) }
    }

    /// Splits the highest branch first, so that the parent of a splitting page has room for a node.
    /// Each round halves a page of the path, so there are at most a few rounds for each level.
    private mutating func splitLopsidedBranches(above key: RawSpan) throws(LMDBError) {
        while let level = highestLopsidedBranch() {
            try splitBranch(at: level)
            let transaction: OpaquePointer = unsafe mdb_cursor_txn(position.handle)
            let table = Table(handle: unsafe mdb_cursor_dbi(position.handle))
            self = try unsafe TableWriter(transaction, table, pageBytes: pageBytes)
            _ = try position.seek(key, by: MDB_SET)
        }
    }

    private func highestLopsidedBranch() -> Int? {
        let bytes = min(countedBytesMax, TreePage.nodeBytes(contentBytes: KeyBuffer.capacity))
        return (0..<max(0, path.depth - 1)).first { path.page(at: $0).isLopsided(forNodeOf: bytes) }
    }

    /// Has LMDB replace a node of the branch as if it were a row, with a value that does not fit.
    /// LMDB removes the node and splits the page to add it again, as `mdb_update_key` does for a
    /// key that grows. A branch stores no value, so all that the node loses is its child's number,
    /// which is put back. The cursor is of no use afterwards.
    private mutating func splitBranch(at level: Int) throws(LMDBError) {
        guard path.isLinked else { throw .corrupted(.put) }
        // This is the first node that has a key, and it stays in its place.
        let index = 1
        let before = path.page(at: level)
        let (key, child) = (before.key(ofNode: index), before.child(ofNode: index))
        let nodeCount = before.nodeCount
        // LMDB reads the child's number as a length, and would write a value of that length in
        // place.
        let valueBytes = pageBytes / 4 + (child == pageBytes / 4 ? 1 : 0)
        path.end(at: level, index: index)
        try put(key.rawSpan, zeros: valueBytes, flags: MDB_CURRENT)
        let after = path.page(at: path.depth - 1)
        guard after.nodeCount < nodeCount, after.key(ofNode: index) == key,
            after.child(ofNode: index) == Self.noChild
        else { throw .pageFull(.put) }
        after.setChild(child, ofNode: index)
    }

    private mutating func put(_ key: RawSpan, zeros count: Int, flags: Int32) throws(LMDBError) {
        let zeros = [UInt8](repeating: 0, count: count)
        try position.put(key, zeros.rawSpan, flags: flags)
    }
}
