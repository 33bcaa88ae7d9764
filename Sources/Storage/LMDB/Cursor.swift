internal import Bytes
internal import CLMDB
internal import Glibc

/// A cursor's LMDB handle and its current record.
@safe
struct CursorPosition: ~Copyable {
    let handle: OpaquePointer
    var key: MDB_val
    var value: MDB_val
    var isPlaced = false
    /// The salt of the seals that moves verify; 0 if they show the rows as they are stored.
    let salt: UInt32
    /// The `RowSeal.tag` that the next row must have; nil before the first move.
    var nextTag: UInt32?
    /// See `Reader.cursor`.
    var valuedKeyBytesMin = 0

    init(_ transaction: OpaquePointer, _ table: Table, isSealed: Bool = false) throws(LMDBError) {
        var opened: OpaquePointer?
        try check(unsafe mdb_cursor_open(transaction, table.handle, &opened), .cursor)
        guard let handle = unsafe opened else { throw .other(.cursor, code: 0) }
        unsafe self.handle = handle
        unsafe key = MDB_val()
        unsafe value = MDB_val()
        salt = isSealed ? table.salt : 0
    }

    deinit {
        unsafe mdb_cursor_close(handle)
    }

    @inline(__always)
    mutating func moveToNext() throws(LMDBError) -> Bool {
        salt == 0 ? try move(MDB_NEXT) : try moveToNextSealed()
    }

    mutating func moveToLast() throws(LMDBError) -> Bool {
        salt == 0 ? try move(MDB_LAST) : try moveToLastSealed()
    }

    /// Moves without looking at seals.
    mutating func move(_ operation: MDB_cursor_op) throws(LMDBError) -> Bool {
        let code = unsafe mdb_cursor_get(handle, &key, &value, operation)
        isPlaced = code == 0
        if code == 0 { return true }
        if code == MDB_NOTFOUND { return false }
        throw LMDBError(code, .cursor)
    }

    mutating func seek(atOrAfter target: RawSpan) throws(LMDBError) -> Bool {
        guard salt == 0 else { return try seekSealed(target, isExact: false) }
        // LMDB rejects empty keys; an empty key sorts before all others.
        guard target.byteCount > 0 else { return try move(MDB_FIRST) }
        return try seek(target, by: MDB_SET_RANGE)
    }

    @inline(__always)
    mutating func seek(_ target: RawSpan, by operation: MDB_cursor_op) throws(LMDBError) -> Bool {
        let code = unsafe target.withUnsafeBytes { bytes in
            unsafe key = MDB_val(bytes)
            return unsafe mdb_cursor_get(handle, &key, &value, operation)
        }
        isPlaced = code == 0
        if code == 0 { return true }
        if code == MDB_NOTFOUND { return false }
        if code == MDB_BAD_VALSIZE { throw .badKeySize(bytes: target.byteCount) }
        throw LMDBError(code, .cursor)
    }

    /// Like `put`, and returns where the caller must write the value.
    mutating func put(_ key: RawSpan, reserving byteCount: Int, flags: Int32) throws(LMDBError)
        -> UnsafeMutableRawPointer
    {
        errno = 0
        var place = unsafe MDB_val(mv_size: byteCount, mv_data: nil)
        let code = unsafe key.withUnsafeBytes { keyBytes in
            var rawKey = unsafe MDB_val(keyBytes)
            return unsafe mdb_cursor_put(handle, &rawKey, &place, UInt32(flags | MDB_RESERVE))
        }
        isPlaced = false
        try checkWrite(code, .put)
        return unsafe place.mv_data
    }

    /// Stores a record and moves to it. Only the writers of tables may call this.
    mutating func put(_ key: RawSpan, _ value: RawSpan, flags: Int32) throws(LMDBError) {
        errno = 0
        let code = unsafe key.withUnsafeBytes { keyBytes in
            unsafe value.withUnsafeBytes { valueBytes in
                var (rawKey, rawValue) = unsafe (MDB_val(keyBytes), MDB_val(valueBytes))
                return unsafe mdb_cursor_put(handle, &rawKey, &rawValue, UInt32(flags))
            }
        }
        isPlaced = false
        if code == MDB_BAD_VALSIZE { throw .badKeySize(bytes: key.byteCount) }
        try checkWrite(code, .put)
    }

    /// Removes the current record. Only a `TableWriter` may call this.
    mutating func delete() throws(LMDBError) {
        isPlaced = false
        errno = 0
        try checkWrite(unsafe mdb_cursor_del(handle, 0), .delete)
    }
}

/// Iterates over the records of a table in key order (bytewise, shorter keys first).
///
/// Every move returns whether the cursor is on a record; `key` and `value` are that record's. They
/// stay valid after further moves, until the transaction ends or writes.
public struct Cursor: ~Copyable, ~Escapable {
    private var position: CursorPosition
    /// The position in the buffer's layers; nil if no layer has changed the table.
    private var overlay: OverlayCursor?

    @_lifetime(borrow owner)
    init<Owner>(
        _ position: consuming CursorPosition,
        _ overlay: OverlayCursor?,
        of owner: borrowing Owner
    ) {
        self.position = position
        self.overlay = overlay
    }

    /// The current record's key. Traps if the cursor is on no record.
    public var key: RawSpan {
        @_lifetime(copy self)
        get {
            if let row = overlay?.row { return row.key }
            precondition(position.isPlaced, "the cursor is on no record")
            return unsafe _overrideLifetime(position.key.span, copying: self)
        }
    }

    /// The current record's value. Traps if the cursor is on no record.
    public var value: RawSpan {
        @_lifetime(copy self)
        get {
            if let value = overlay?.row?.value { return value }
            precondition(position.isPlaced, "the cursor is on no record")
            return unsafe _overrideLifetime(position.value.span, copying: self)
        }
    }

    /// Whether the cursor is on a record.
    public var isPlaced: Bool { overlay?.row != nil || position.isPlaced }

    /// How many more marks of deleted rows the cursor may pass. If it meets another mark after
    /// those, this number becomes negative, and the cursor is on no record.
    package var marksLeft: Int {
        get { overlay?.marksLeft ?? .max }
        @_lifetime(self: copy self)
        set { overlay?.marksLeft = newValue }
    }

    /// The deleted row at which the last move stopped, if `marksLeft` is negative.
    package var stoppingMark: (key: [UInt8], table: Table)? {
        guard let overlay, overlay.marksLeft < 0, let mark = overlay.stoppingMark else {
            return nil
        }
        return (mark.key.copiedBytes(), overlay.table)
    }

    /// Whether `marksLeft` can fall.
    package var mayPassMarks: Bool { overlay != nil }

    @_lifetime(self: copy self)
    public mutating func moveToFirst() throws(LMDBError) -> Bool { try seek(atOrAfter: RawSpan()) }

    @_lifetime(self: copy self)
    public mutating func moveToNext() throws(LMDBError) -> Bool {
        if let isPlaced = try overlay?.moveToNext(&position) { return isPlaced }
        return try position.moveToNext()
    }

    /// Moves to the first record whose key is `key` or above.
    @_lifetime(self: copy self)
    public mutating func seek(atOrAfter key: RawSpan) throws(LMDBError) -> Bool {
        if let isPlaced = try overlay?.seek(atOrAfter: key, &position) { return isPlaced }
        return try position.seek(atOrAfter: key)
    }
}
