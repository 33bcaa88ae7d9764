internal import Bytes

/// Where a record's bytes of variable length are: the name if its key is shortened, then the value.
/// They are in the record while it fits half an LMDB page. Larger ones go to `blobs` in pieces of
/// that size, so that LMDB never needs several adjacent free pages.
enum BlobPlace: Equatable {
    /// The bytes reach from `start` to the end of the record.
    case inline(start: Int, byteCount: Int)
    case pieces(BlobID, byteCount: Int)

    /// Limit of a piece. With its key and node header it fits twice into a 4 KiB page.
    static let pieceBytes = 2_000
    /// Limit of a record with its key, by the same rule.
    static let recordBytesMax = 2_030
    /// An upper limit for the size of a record's other fields.
    static let fieldBytesMax = 110

    var byteCount: Int {
        switch self {
        case .inline(_, let byteCount): byteCount
        case .pieces(_, let byteCount): byteCount
        }
    }

    /// Whether a blob fits in the record under a key of this size.
    static func fitsInline(byteCount: Int, keyBytes: Int) -> Bool {
        keyBytes + fieldBytesMax + byteCount <= recordBytesMax
    }

    static func pieceCount(_ byteCount: Int) -> Int {
        (byteCount + pieceBytes - 1) / pieceBytes
    }
}

/// Identifies a blob: the entry that wrote it, and its number within that entry.
struct BlobID: Equatable {
    var index: UInt64
    var ordinal: UInt32

    func appendKey(piece: Int, to buffer: inout KeyBuffer) {
        buffer.append(integer: index)
        buffer.append(integer: ordinal)
        buffer.append(integer: UInt32(truncatingIfNeeded: piece))
    }

    func encode(into writer: inout ByteWriter) {
        writer.varint(index)
        writer.varint(UInt64(ordinal))
    }

    @_lifetime(reader: copy reader)
    init(from reader: inout SpanReader) throws(BytesError) {
        index = try reader.varint()
        ordinal = UInt32(truncatingIfNeeded: try reader.varint())
    }

    init(index: UInt64, ordinal: UInt32) {
        self.index = index
        self.ordinal = ordinal
    }
}
