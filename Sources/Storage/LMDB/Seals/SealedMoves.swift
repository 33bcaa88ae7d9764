internal import Bytes
internal import CLMDB
internal import Synchronization

/// The checks that readers and the writer of a sealed table share. LMDB finds the rows, but only
/// their seals are believed.
extension CursorPosition {
    private static var mainTable: MDB_dbi { 1 }

    /// Moves as LMDB does. Every error is damage, since a wrong page can cause any.
    @inline(__always)
    mutating func step(_ operation: MDB_cursor_op) throws(LMDBError) -> Bool {
        do { return try move(operation) } catch { throw .corrupted(.cursor) }
    }

    /// The seal of the current row. Its value is not verified.
    @inline(__always)
    func seal(salt: UInt32) throws(LMDBError) -> RowSeal {
        guard let seal = unsafe RowSeal(key: key.span, stored: value.span, salt: salt) else {
            throw .corrupted(.cursor)
        }
        return seal
    }

    /// The `RowSums.hash` of the current row, which has this seal.
    @inline(__always)
    func verifiedHash(_ seal: RowSeal) throws(LMDBError) -> UInt64 {
        guard let hash = unsafe seal.verifiedHash(of: value.span) else { throw .corrupted(.cursor) }
        return hash
    }

    /// Whether a seek has found this very key.
    @inline(__always)
    func isOn(_ target: RawSpan) -> Bool { unsafe isPlaced && target.hasSameBytes(as: key.span) }

    /// Proves that the table lacks the key that a seek has just missed.
    /// - Returns: the seal of the row before the key, on which the cursor then is. If it is nil,
    ///   the cursor is on the table's first row, which is verified, or the table is empty.
    mutating func moveBeforeGap(at target: RawSpan, salt: UInt32) throws(LMDBError) -> RowSeal? {
        let hasNext = isPlaced
        var next = RowSeal.end
        if hasNext {
            guard unsafe key.mv_size <= KeyBuffer.capacity, unsafe target.precedes(key.span) else {
                throw .corrupted(.cursor)
            }
            next = RowSeal.tag(XXH64.hash(unsafe key.span))
        } else if try isTableEmpty() {
            return nil
        }
        if try step(hasNext ? MDB_PREV : MDB_LAST) {
            let before = try seal(salt: salt)
            guard before.next == next, unsafe key.span.precedes(target) else {
                throw .corrupted(.cursor)
            }
            return before
        }
        guard hasNext, try step(MDB_FIRST) else { throw .corrupted(.cursor) }
        let first = try seal(salt: salt)
        guard first.isFirst, first.tag == next else { throw .corrupted(.cursor) }
        _ = try verifiedHash(first)
        return nil
    }

    /// Whether the table's count confirms that it has no rows. LMDB also reports no rows for a
    /// table whose name is damaged, so the main table must have that name.
    private func isTableEmpty() throws(LMDBError) -> Bool {
        let transaction: OpaquePointer = unsafe mdb_cursor_txn(handle)
        let table = unsafe mdb_cursor_dbi(handle)
        var size = MDB_stat()
        guard unsafe mdb_stat(transaction, table, &size) == 0 else { throw .corrupted(.cursor) }
        guard size.ms_entries == 0 else { return false }
        let name = file.storedNames.withLock { $0[Int(table)] }
        return unsafe name.withUnsafeBytes { bytes in
            var (key, record) = unsafe (MDB_val(bytes), MDB_val())
            return unsafe mdb_get(transaction, Self.mainTable, &key, &record) == 0
        }
    }

    private var file: Environment {
        let owner = unsafe mdb_env_get_userctx(mdb_txn_env(mdb_cursor_txn(handle)))
        guard let owner = unsafe owner else { preconditionFailure("each open file has an owner") }
        return unsafe Unmanaged<Environment>.fromOpaque(owner).takeUnretainedValue()
    }
}

/// The moves of a reader. After each, `value` is without its seal.
extension CursorPosition {
    /// - Parameter isExact: the cursor is wanted only on this very key.
    @inline(never)
    mutating func seekSealed(_ target: RawSpan, isExact: Bool) throws(LMDBError) -> Bool {
        do throws(LMDBError) {
            _ = try target.byteCount == 0 ? move(MDB_FIRST) : seek(target, by: MDB_SET_RANGE)
            if isOn(target) { return try take(seal(salt: salt), verifiesValue: true) }
            let before = try moveBeforeGap(at: target, salt: salt)
            if isExact { return false }
            if let before { return try moveOn(to: before.next) }
            nextTag = RowSeal.end
            return isPlaced ? try take(seal(salt: salt), verifiesValue: false) : false
        } catch { throw damage() }
    }

    @inline(never)
    mutating func moveToNextSealed() throws(LMDBError) -> Bool {
        guard let nextTag else { return try seekSealed(RawSpan(), isExact: false) }
        do { return try moveOn(to: nextTag) } catch { throw damage() }
    }

    mutating func moveToLastSealed() throws(LMDBError) -> Bool {
        do throws(LMDBError) {
            guard try step(MDB_LAST) else {
                guard try isTableEmpty() else { throw .corrupted(.cursor) }
                return false
            }
            let last = try seal(salt: salt)
            guard last.next == RowSeal.end else { throw .corrupted(.cursor) }
            return try take(last, verifiesValue: true)
        } catch { throw damage() }
    }

    @inline(__always)
    private mutating func moveOn(to tag: UInt32) throws(LMDBError) -> Bool {
        guard try step(MDB_NEXT) else {
            guard tag == RowSeal.end else { throw .corrupted(.cursor) }
            nextTag = tag
            return false
        }
        let found = try seal(salt: salt)
        guard found.tag == tag, !found.isFirst else { throw .corrupted(.cursor) }
        return try take(found, verifiesValue: unsafe key.mv_size >= valuedKeyBytesMin)
    }

    @inline(__always)
    private mutating func take(_ seal: RowSeal, verifiesValue: Bool) throws(LMDBError) -> Bool {
        if verifiesValue { _ = try verifiedHash(seal) }
        nextTag = seal.next
        unsafe value.mv_size -= RowSeal.byteCount
        unsafe value.mv_data += RowSeal.byteCount
        return true
    }

    /// Ends the process if the file's owner has asked for that.
    @inline(never)
    private mutating func damage() -> LMDBError {
        isPlaced = false
        if let end = file.damageEnding.withLock({ $0 }) { end() }
        return .corrupted(.cursor)
    }
}

extension Reader {
    /// Looks a key up. Only a miss needs a cursor, to prove its gap, and so does damage.
    /// - Returns: nil if there is no such key.
    @unsafe
    @inline(never)
    func getSealed(_ key: RawSpan, in table: Table) throws(LMDBError) -> MDB_val? {
        guard key.byteCount > 0 else { throw .badKeySize(bytes: 0) }
        var stored = unsafe MDB_val()
        let code = unsafe key.withUnsafeBytes { bytes in
            var raw = unsafe MDB_val(bytes)
            return unsafe mdb_get(transaction, table.handle, &raw, &stored)
        }
        if code == 0, let seal = unsafe RowSeal(key: key, stored: stored.span, salt: table.salt),
            unsafe seal.verifiedHash(of: stored.span) != nil
        {
            let start = unsafe stored.mv_data + RowSeal.byteCount
            return unsafe MDB_val(mv_size: stored.mv_size - RowSeal.byteCount, mv_data: start)
        }
        var position = try unsafe CursorPosition(transaction, table, isSealed: true)
        guard try position.seekSealed(key, isExact: true) else { return nil }
        return unsafe position.value
    }
}
