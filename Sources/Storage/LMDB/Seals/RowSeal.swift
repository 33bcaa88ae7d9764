internal import Bytes

/// What a sealed table stores before each value. It shows that the row is the one that was written,
/// and which row follows it. So the rows form a chain, which proves that a key is absent and that a
/// cursor has skipped nothing, whatever the pages above the rows say.
///
///     | check 4 | link 4 | mark 2 | value |                                 little-endian
///
///     check  the low half of `RowSums.hash`, XOR the table's salt
///     link   the low half of the key's XXH64, XOR the salt, XOR the high half of the next key's;
///            the last row has no such part
///     mark   the highest bit: this is the first row; the others: the value's length, folded
///
/// A seal cannot tell an intact older version of its row from the present one. `RowSums` can.
struct RowSeal {
    static let byteCount = 10
    /// What `next` is for the last row.
    static let end: UInt32 = 0
    private static let firstBit: UInt16 = 0x8000

    /// The XXH64 of the row's key.
    let keyHash: UInt64
    /// The `tag` of the next row.
    var next: UInt32
    var isFirst: Bool
    /// The low half of the row's `RowSums.hash`.
    private let check: UInt32
    private let foldedLength: UInt16

    /// A number that differs between tables, and is never 0.
    static func salt(ofTable name: String) -> UInt32 {
        UInt32(truncatingIfNeeded: XXH64.hash(Array(name.utf8))) | 1
    }

    /// How the row before a key refers to it.
    static func tag(_ keyHash: UInt64) -> UInt32 { UInt32(truncatingIfNeeded: keyHash >> 32) }

    var tag: UInt32 { Self.tag(keyHash) }

    init(keyHash: UInt64, rowHash: UInt64, valueBytes: Int, next: UInt32, isFirst: Bool) {
        self.keyHash = keyHash
        self.next = next
        self.isFirst = isFirst
        check = UInt32(truncatingIfNeeded: rowHash)
        foldedLength = Self.fold(valueBytes)
    }

    /// Reads the seal of a stored row. Fails if a length is damaged, before bytes beyond the row
    /// are read.
    @inline(__always)
    init?(key: RawSpan, stored: RawSpan, salt: UInt32) {
        guard key.byteCount <= KeyBuffer.capacity, stored.byteCount >= Self.byteCount else {
            return nil
        }
        let words = unsafe stored.unsafeLoadUnaligned(as: UInt64.self)
        let mark = unsafe stored.unsafeLoadUnaligned(fromByteOffset: 8, as: UInt16.self)
        foldedLength = mark & ~Self.firstBit
        guard foldedLength == Self.fold(stored.byteCount - Self.byteCount) else { return nil }
        keyHash = XXH64.hash(key)
        check = UInt32(truncatingIfNeeded: words) ^ salt
        next = UInt32(truncatingIfNeeded: (words >> 32) ^ keyHash) ^ salt
        isFirst = mark & Self.firstBit != 0
    }

    /// The `RowSums.hash` of the stored row; nil if its key or value is damaged.
    @inline(__always)
    func verifiedHash(of stored: RawSpan) -> UInt64? {
        let hash = XXH64.hash(stored.extracting(droppingFirst: Self.byteCount), seed: keyHash)
        return UInt32(truncatingIfNeeded: hash) == check ? hash : nil
    }

    @unsafe
    func write(to start: UnsafeMutableRawPointer, salt: UInt32) {
        let link = UInt32(truncatingIfNeeded: keyHash) ^ salt ^ next
        unsafe start.storeBytes(of: UInt64(link) << 32 | UInt64(check ^ salt), as: UInt64.self)
        let mark = foldedLength | (isFirst ? Self.firstBit : 0)
        unsafe start.storeBytes(of: mark, toByteOffset: 8, as: UInt16.self)
    }

    /// Changes with any one byte of the length.
    private static func fold(_ length: Int) -> UInt16 {
        UInt16(truncatingIfNeeded: length ^ (length >> 15) ^ (length >> 30)) & ~firstBit
    }
}

/// Verifies consecutive rows of a table that are read without LMDB. The table may be plain.
package struct RowChain {
    /// The table's salt; 0 if it is plain.
    private let salt: UInt32
    private let beginsAtFirst: Bool
    private var next: UInt32?

    /// - Parameter beginsAtFirst: whether the first row that is taken is the table's first.
    package init(of table: StoredTable, beginsAtFirst: Bool) {
        salt = table.isSealed ? RowSeal.salt(ofTable: table.name) : 0
        self.beginsAtFirst = beginsAtFirst
    }

    /// The bytes that are stored before each value.
    package var sealBytes: Int { salt == 0 ? 0 : RowSeal.byteCount }

    /// Whether the table may end after the rows that were taken.
    package var mayEnd: Bool { next ?? RowSeal.end == RowSeal.end }

    /// - Returns: the row's `RowSums.hash`; nil if it is damaged, or does not follow the last one.
    package mutating func take(_ key: RawSpan, stored: RawSpan) -> UInt64? {
        guard salt != 0 else { return RowSums.hash(key, stored) }
        guard let seal = RowSeal(key: key, stored: stored, salt: salt) else { return nil }
        if let next {
            guard next == seal.tag, !seal.isFirst else { return nil }
        } else if beginsAtFirst, !seal.isFirst {
            return nil
        }
        next = seal.next
        return seal.verifiedHash(of: stored)
    }
}
