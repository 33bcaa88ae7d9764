internal import Bytes
internal import CLMDB

/// Changes the rows of one table of a file, and their seals if it has any. It must end before its
/// transaction does.
///
/// It verifies each row and each link that it replaces, so no write turns damage into a valid seal.
struct RowWriter: ~Copyable {
    private var writer: TableWriter
    /// The table's salt; 0 if it is plain.
    private let salt: UInt32
    private var keyHash: UInt64 = 0
    /// The seal and the `RowSums.hash` of the row that was sought and found in a sealed table.
    private var found: (seal: RowSeal, hash: UInt64)?
    /// Whether the table has the key that was sought.
    private(set) var isOnRow = false
    /// The bytes of values in pages of their own that were written again, only for their seals.
    private(set) var resealedBytes = 0
    /// A copy of the row whose seal was replaced last; its key is empty if there is none.
    private var neighbourKey = ByteWriter()
    private var neighbourValue = ByteWriter()
    private let pageBytes: Int

    init(_ transaction: OpaquePointer, _ table: Table, isSealed: Bool, pageBytes: Int)
        throws(LMDBError)
    {
        writer = try unsafe TableWriter(transaction, table, pageBytes: pageBytes)
        salt = isSealed ? table.salt : 0
        self.pageBytes = pageBytes
    }

    /// Each change of a row begins with this.
    mutating func seek(_ key: RawSpan) throws(LMDBError) {
        guard key.byteCount > 0 else { throw .badKeySize(bytes: 0) }
        _ = try writer.seek(atOrAfter: key)
        (isOnRow, found) = (writer.position.isOn(key), nil)
        guard isOnRow, salt != 0 else { return keyHash = XXH64.hash(key) }
        let seal = try writer.position.seal(salt: salt)
        (keyHash, found) = (seal.keyHash, (seal, try writer.position.verifiedHash(seal)))
    }

    /// Whether the key that was sought is above all rows.
    var isAtEnd: Bool { !writer.position.isPlaced }

    /// The address of the first key that is not below the one that was sought.
    var keyAddress: Int { Int(bitPattern: unsafe writer.position.key.mv_data) }

    /// The `RowSums.hash` of the key that was sought with this value.
    func hash(with value: RawSpan) -> UInt64 { XXH64.hash(value, seed: keyHash) }

    /// The `RowSums.hash` of the row that was sought; nil if there is none.
    var storedHash: UInt64? {
        guard isOnRow else { return nil }
        return found?.hash ?? hash(with: unsafe writer.position.value.span)
    }

    /// Whether the row that was sought has this value.
    func has(_ value: RawSpan) -> Bool {
        guard isOnRow else { return false }
        let stored = unsafe writer.position.value.span
        return value.hasSameBytes(
            as: stored.extracting(droppingFirst: salt == 0 ? 0 : RowSeal.byteCount)
        )
    }

    /// Stores a row under the key that was sought.
    /// - Parameter rowHash: the result of `hash(with:)`, if the caller has it.
    mutating func put(_ key: RawSpan, _ value: RawSpan, rowHash: UInt64? = nil, append: Bool)
        throws(LMDBError)
    {
        guard salt != 0 else { return try writer.put(key, value, append: append) }
        guard key.byteCount <= KeyBuffer.capacity else { throw .badKeySize(bytes: key.byteCount) }
        if isNeighbour(key) { neighbourKey.bytes.removeAll(keepingCapacity: true) }
        let (next, isFirst): (UInt32, Bool)
        if let old = found?.seal {
            (next, isFirst) = (old.next, old.isFirst)
        } else {
            (next, isFirst) = try link(key)
        }
        let seal = RowSeal(
            keyHash: keyHash,
            rowHash: rowHash ?? hash(with: value),
            valueBytes: value.byteCount,
            next: next,
            isFirst: isFirst
        )
        let byteCount = RowSeal.byteCount + value.byteCount
        let start = try unsafe writer.put(key, reserving: byteCount, append: append)
        unsafe seal.write(to: start, salt: salt)
        unsafe Self.write(value, behindSealAt: start)
    }

    /// Removes the row that was sought, if there is one.
    mutating func delete(_ key: RawSpan) throws(LMDBError) {
        guard isOnRow else {
            if salt != 0 { _ = try writer.position.moveBeforeGap(at: key, salt: salt) }
            return
        }
        if let seal = found?.seal { try unlink(seal, key: key) }
        try writer.delete(key)
    }

    /// Makes the neighbours of a new key refer to it, and leaves the cursor where it was.
    /// - Returns: the new row's place in the chain.
    private mutating func link(_ key: RawSpan) throws(LMDBError) -> (next: UInt32, isFirst: Bool) {
        let hasNext = !isAtEnd
        if var before = try writer.position.moveBeforeGap(at: key, salt: salt) {
            let next = exchange(&before.next, with: RowSeal.tag(keyHash))
            try replaceSeal(by: before)
            writer.position.isPlaced = false
            if hasNext { try move(MDB_NEXT) }
            return (next, false)
        }
        guard hasNext else { return (RowSeal.end, true) }
        var first = try writer.position.seal(salt: salt)
        first.isFirst = false
        try replaceSeal(by: first)
        try move(MDB_FIRST)
        return (first.tag, true)
    }

    /// Takes the current row out of the chain, and leaves the cursor on it.
    private mutating func unlink(_ seal: RowSeal, key: RawSpan) throws(LMDBError) {
        if seal.isFirst, try !writer.position.step(MDB_NEXT) {
            guard seal.next == RowSeal.end, try writer.seek(atOrAfter: key) else {
                throw .corrupted(.delete)
            }
            return
        }
        if !seal.isFirst { try move(MDB_PREV) }
        var other = try writer.position.seal(salt: salt)
        guard seal.isFirst ? seal.next == other.tag : other.next == seal.tag else {
            throw .corrupted(.delete)
        }
        if seal.isFirst { other.isFirst = true } else { other.next = seal.next }
        try replaceSeal(by: other)
        try move(seal.isFirst ? MDB_PREV : MDB_NEXT)
        guard writer.position.isOn(key) else { throw .corrupted(.delete) }
    }

    private mutating func move(_ operation: MDB_cursor_op) throws(LMDBError) {
        guard try writer.position.step(operation) else { throw .corrupted(.put) }
    }

    private func isNeighbour(_ key: RawSpan) -> Bool {
        key.hasSameBytes(as: neighbourKey.bytes.rawSpan)
    }

    /// Replaces the current row's seal. Its node keeps its size, so no page splits. A run of
    /// changes beside one large value copies it once: after that, LMDB reserves the same memory.
    private mutating func replaceSeal(by seal: RowSeal) throws(LMDBError) {
        let (oldKey, stored) = unsafe (writer.position.key, writer.position.value)
        if unsafe !isNeighbour(oldKey.span) {
            neighbourKey.bytes.removeAll(keepingCapacity: true)
            neighbourKey.append(unsafe oldKey.span)
            neighbourValue.bytes.removeAll(keepingCapacity: true)
            neighbourValue.append(unsafe stored.span.extracting(droppingFirst: RowSeal.byteCount))
        }
        let (key, value) = (neighbourKey.bytes, neighbourValue.bytes)
        let start = try unsafe writer.position.put(
            key.rawSpan,
            reserving: RowSeal.byteCount + value.count,
            flags: MDB_CURRENT
        )
        unsafe seal.write(to: start, salt: salt)
        guard unsafe start != stored.mv_data else { return }
        unsafe Self.write(value.rawSpan, behindSealAt: start)
        if value.count > pageBytes / 2 { resealedBytes += value.count }
    }

    @unsafe
    private static func write(_ value: RawSpan, behindSealAt start: UnsafeMutableRawPointer) {
        unsafe value.withUnsafeBytes { bytes in
            guard let source = bytes.baseAddress else { return }
            unsafe (start + RowSeal.byteCount).copyMemory(from: source, byteCount: bytes.count)
        }
    }
}
