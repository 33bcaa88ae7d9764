internal import CLMDB

/// The pages from a table's root to a cursor's leaf. LMDB has no call that shows them, so they are
/// read from its private `MDB_cursor`, which is the same in all versions that Roost knows:
///
///     | 24 | transaction 8 | table 4 | 28 | depth 2 | depth - 1: 2 | flags 4
///     | 32 addresses of pages, 8 each | 32 indexes of nodes, 2 each |
@safe
struct CursorPath {
    private enum Offset {
        static let transaction = 24
        static let table = 32
        static let depth = 64
        static let lastLevel = 66
        static let flags = 68
        static let pages = 72
        static let indexes = 328
    }

    /// LMDB's cursor flag `C_INITIALIZED`.
    private static let placedFlag: UInt32 = 1

    private let start: UnsafeMutableRawPointer

    /// Throws if the cursor has another layout.
    init(of cursor: OpaquePointer) throws(LMDBError) {
        unsafe start = UnsafeMutableRawPointer(cursor)
        let owner = unsafe start.load(fromByteOffset: Offset.transaction, as: OpaquePointer?.self)
        let table = unsafe start.load(fromByteOffset: Offset.table, as: MDB_dbi.self)
        guard unsafe owner == mdb_cursor_txn(cursor), unsafe table == mdb_cursor_dbi(cursor) else {
            throw .unusableLibrary(.unprotectedSplits)
        }
    }

    /// The number of pages, which is 0 in an empty table. The root has level 0.
    var depth: Int {
        let flags = unsafe start.load(fromByteOffset: Offset.flags, as: UInt32.self)
        let depth = self[Offset.depth]
        return flags & Self.placedFlag != 0 && self[Offset.lastLevel] == depth - 1 ? depth : 0
    }

    /// Whether each branch's node names the next page.
    var isLinked: Bool {
        (0..<depth).dropLast().allSatisfy {
            page(at: $0).child(ofNode: index(at: $0)) == page(at: $0 + 1).number
        }
    }

    func page(at level: Int) -> TreePage {
        let place = unsafe start + Offset.pages + 8 * level
        return unsafe TreePage(at: place.load(as: UnsafeMutableRawPointer.self))
    }

    func index(at level: Int) -> Int { self[Offset.indexes + 2 * level] }

    /// Puts the cursor on a node of a branch, which LMDB then takes for a row.
    func end(at level: Int, index: Int) {
        self[Offset.depth] = level + 1
        self[Offset.lastLevel] = level
        self[Offset.indexes + 2 * level] = index
    }

    private subscript(offset: Int) -> Int {
        get { Int(unsafe start.load(fromByteOffset: offset, as: UInt16.self)) }
        nonmutating set {
            unsafe start.storeBytes(of: UInt16(newValue), toByteOffset: offset, as: UInt16.self)
        }
    }
}
