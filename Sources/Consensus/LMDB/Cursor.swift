internal import CLMDB

/// A cursor's LMDB handle and its current record.
@safe
struct CursorPosition: ~Copyable {
    let handle: OpaquePointer
    var key: MDB_val
    var value: MDB_val
    var isPlaced = false

    init(_ transaction: OpaquePointer, _ table: Table) throws(LMDBError) {
        var opened: OpaquePointer?
        try check(unsafe mdb_cursor_open(transaction, table.handle, &opened), .cursor)
        guard let handle = unsafe opened else { throw .other(.cursor, code: 0) }
        unsafe self.handle = handle
        unsafe key = MDB_val()
        unsafe value = MDB_val()
    }

    deinit {
        unsafe mdb_cursor_close(handle)
    }

    mutating func move(_ operation: MDB_cursor_op) throws(LMDBError) -> Bool {
        let code = unsafe mdb_cursor_get(handle, &key, &value, operation)
        isPlaced = code == 0
        if code == 0 { return true }
        if code == MDB_NOTFOUND { return false }
        throw LMDBError(code, .cursor)
    }

    mutating func seek(_ target: RawSpan, _ operation: MDB_cursor_op) throws(LMDBError) -> Bool {
        guard target.byteCount > 0 else {
            // LMDB rejects empty keys; an empty key sorts before all others.
            guard operation == MDB_SET_RANGE else { throw .badKeySize(bytes: 0) }
            return try move(MDB_FIRST)
        }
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
}

/// Iterates over the records of a table in key order (bytewise, shorter keys first).
///
/// Every move returns whether the cursor is on a record; `key` and `value` are that record's. They
/// stay valid after further moves, until the transaction ends or writes.
public struct Cursor: ~Copyable, ~Escapable {
    private var position: CursorPosition

    @_lifetime(borrow owner)
    init<Owner>(
        _ transaction: OpaquePointer,
        _ table: Table,
        of owner: borrowing Owner
    ) throws(LMDBError) {
        position = try unsafe CursorPosition(transaction, table)
    }

    /// The current record's key. Traps if the cursor is on no record.
    public var key: RawSpan {
        @_lifetime(copy self)
        get {
            precondition(position.isPlaced, "the cursor is on no record")
            return unsafe _overrideLifetime(position.key.span, copying: self)
        }
    }

    /// The current record's value. Traps if the cursor is on no record.
    public var value: RawSpan {
        @_lifetime(copy self)
        get {
            precondition(position.isPlaced, "the cursor is on no record")
            return unsafe _overrideLifetime(position.value.span, copying: self)
        }
    }

    /// Whether the cursor is on a record.
    public var isPlaced: Bool { position.isPlaced }

    @_lifetime(self: copy self)
    public mutating func moveToFirst() throws(LMDBError) -> Bool { try position.move(MDB_FIRST) }

    @_lifetime(self: copy self)
    public mutating func moveToLast() throws(LMDBError) -> Bool { try position.move(MDB_LAST) }

    @_lifetime(self: copy self)
    public mutating func moveToNext() throws(LMDBError) -> Bool { try position.move(MDB_NEXT) }

    /// Moves to the record with exactly this key.
    @_lifetime(self: copy self)
    public mutating func seek(_ key: RawSpan) throws(LMDBError) -> Bool {
        try position.seek(key, MDB_SET_KEY)
    }

    /// Moves to the first record whose key is `key` or above.
    @_lifetime(self: copy self)
    public mutating func seek(atOrAfter key: RawSpan) throws(LMDBError) -> Bool {
        try position.seek(key, MDB_SET_RANGE)
    }
}
