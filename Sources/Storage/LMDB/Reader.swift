internal import Bytes
internal import CLMDB

/// Reads and cursors over one view, of either kind of transaction.
///
/// It is bound to the borrow of its transaction, as is all that it returns. It can be copied and
/// passed on, so that code for both kinds of transaction need not be generic. Such code must not be
/// generic: a release build of Swift 6.3 compiles a protocol's getter of this type to an empty
/// function.
@safe
public struct Reader: ~Escapable {
    let transaction: OpaquePointer
    let layers: Layers
    private let isSealed: Bool

    @_lifetime(borrow owner)
    init<Owner: ~Copyable>(
        _ transaction: OpaquePointer,
        layers: Layers,
        isSealed: Bool,
        of owner: borrowing Owner
    ) {
        unsafe self.transaction = transaction
        self.layers = layers
        self.isSealed = isSealed
    }

    /// The value of `key`, in place; nil if there is none.
    @_lifetime(copy self)
    public func get(_ key: RawSpan, in table: Table) throws(LMDBError) -> RawSpan? {
        if layers.concern(table), key.byteCount > 0 {
            let hash = KeyIndex.hash(key, in: table)
            if let row = layers.find(key, hash: hash, in: table) { return row.value }
            if layers.hideFile(in: table) { return nil }
        }
        if isSealed, table.salt != 0 {
            guard let value = try unsafe getSealed(key, in: table) else { return nil }
            return unsafe _overrideLifetime(value.span, copying: self)
        }
        var value = unsafe MDB_val()
        let code = unsafe key.withUnsafeBytes { bytes in
            var raw = unsafe MDB_val(bytes)
            return unsafe mdb_get(transaction, table.handle, &raw, &value)
        }
        switch code {
        case 0: return unsafe _overrideLifetime(value.span, copying: self)
        case MDB_NOTFOUND: return nil
        case MDB_BAD_VALSIZE: throw .badKeySize(bytes: key.byteCount)
        default: throw LMDBError(code, .get)
        }
    }

    /// Like `get`, but quicker for a key that has no row. One search of the file also proves the
    /// gap, and the layers' indexes reach the processor's cache meanwhile.
    @_lifetime(copy self)
    package func get(likelyAbsent key: RawSpan, in table: Table) throws(LMDBError) -> RawSpan? {
        guard isSealed, table.salt != 0, key.byteCount > 0, !layers.hideFile(in: table) else {
            return try get(key, in: table)
        }
        let hash = KeyIndex.hash(key, in: table)
        layers.prefetch(hash)
        var position = try unsafe CursorPosition(transaction, table, isSealed: true)
        let isStored = try position.seekSealed(key, isExact: true)
        if let row = layers.find(key, hash: hash, in: table) { return row.value }
        guard isStored else { return nil }
        return unsafe _overrideLifetime(position.value.span, copying: self)
    }

    /// Finds where the data file holds the value of `key`. The value must be in overflow pages,
    /// which begin with a header of 16 bytes that starts with the first page's number. LMDB changes
    /// such pages only when their record is replaced or deleted (`mdb_page_touch` copies pages of
    /// the tree).
    /// - Returns: nil if there is no such key.
    public func place(
        of key: RawSpan,
        in table: Table
    ) throws(LMDBError) -> (offset: Int, byteCount: Int)? {
        let pageBytes = try statistics(of: table).pageBytes
        guard let value = try get(key, in: table) else { return nil }
        precondition(value.byteCount > pageBytes, "a value within a page of the tree")
        let header = 16
        return unsafe value.withUnsafeBytes { bytes in
            guard let start = bytes.baseAddress else { return nil }
            let page = unsafe (start - header).loadUnaligned(as: Int.self)
            return (page * pageBytes + header, bytes.count)
        }
    }

    /// Returns a cursor that is not on a record yet.
    /// - Parameters:
    ///   - prefixBytes: the caller wants only keys that share this many leading bytes with the key
    ///     that it seeks. The cursor may stop after those, instead of passing deleted rows.
    ///   - valuedKeyBytesMin: of a row with a shorter key, the caller uses only the key and the
    ///     value's length. The value's bytes are not verified then.
    @_lifetime(copy self)
    public func cursor(
        in table: Table,
        prefixBytes: Int = 0,
        valuedKeyBytesMin: Int = 0
    ) throws(LMDBError) -> Cursor {
        var position = try unsafe CursorPosition(transaction, table, isSealed: isSealed)
        position.valuedKeyBytesMin = valuedKeyBytesMin
        let overlay =
            layers.concern(table) ? OverlayCursor(layers, table, prefixBytes: prefixBytes) : nil
        return unsafe _overrideLifetime(Cursor(position, overlay, of: ()), copying: self)
    }

    /// An upper bound of the table's keys; empty if it has none. Without an overlay, the last key.
    public func highestKey(in table: Table) throws(LMDBError) -> [UInt8] {
        var position = try unsafe CursorPosition(transaction, table, isSealed: isSealed)
        var highest = try position.moveToLast() ? unsafe position.key.span.copiedBytes() : []
        for layer in [layers.active, layers.frozen] {
            guard let last = layer.root(of: table)?.last else { continue }
            if last.order(against: highest.rawSpan) > 0 { highest = last.key.copiedBytes() }
        }
        return highest
    }
}

extension MDB_val {
    /// LMDB does not write to the keys and values passed to it.
    @unsafe
    init(_ bytes: UnsafeRawBufferPointer) {
        unsafe self.init(
            mv_size: bytes.count,
            mv_data: UnsafeMutableRawPointer(mutating: bytes.baseAddress)
        )
    }

    /// The bytes that LMDB points to. The caller binds them to the transaction that keeps them
    /// valid.
    @unsafe var span: RawSpan {
        @_lifetime(immortal)
        get {
            guard let start = unsafe mv_data, unsafe mv_size > 0 else { return RawSpan() }
            let span = unsafe RawSpan(_unsafeStart: UnsafeRawPointer(start), byteCount: mv_size)
            return unsafe _overrideLifetime(span, borrowing: ())
        }
    }
}
