internal import Glibc

/// A row in a `RowArena`, or the mark of a deleted one: a header, the key, and the value.
///
/// Its spans are valid while the arena is. Their users bind them to a transaction that holds it.
@safe
struct BufferedRow {
    private struct Header {
        var valueBytes: Int
        var run: UInt32
        var keyBytes: UInt16
        var isDeleted: Bool
        var replacesSaved = false
    }

    private let header: UnsafeMutablePointer<Header>

    init(at start: UnsafeMutableRawPointer) {
        unsafe header = start.assumingMemoryBound(to: Header.self)
    }

    /// - Parameter value: nil for the mark of a deleted row.
    init(key: RawSpan, value: RawSpan?, run: UInt32, in arena: RowArena) throws(LMDBError) {
        let valueBytes = value?.byteCount ?? 0
        let start = try unsafe arena.allocate(
            byteCount: MemoryLayout<Header>.stride + key.byteCount + valueBytes
        )
        unsafe header = start.bindMemory(to: Header.self, capacity: 1)
        unsafe header.initialize(
            to: Header(
                valueBytes: valueBytes,
                run: run,
                keyBytes: UInt16(key.byteCount),
                isDeleted: value == nil
            )
        )
        unsafe Self.copy(key, to: keyStart)
        if let value { unsafe Self.copy(value, to: keyStart + key.byteCount) }
    }

    private static func copy(_ span: RawSpan, to target: UnsafeMutableRawPointer) {
        unsafe span.withUnsafeBytes { bytes in
            guard let source = bytes.baseAddress else { return }
            unsafe target.copyMemory(from: source, byteCount: bytes.count)
        }
    }

    var start: UnsafeMutableRawPointer { unsafe UnsafeMutableRawPointer(header) }
    private var keyStart: UnsafeMutableRawPointer { unsafe UnsafeMutableRawPointer(header + 1) }
    private var keyBytes: Int { Int(unsafe header.pointee.keyBytes) }

    var isDeleted: Bool { unsafe header.pointee.isDeleted }
    /// The run that saves this version of the row; see `Checkpointer`.
    var run: UInt32 { unsafe header.pointee.run }
    /// About what the row takes in a page.
    var byteCount: Int { unsafe 10 + keyBytes + header.pointee.valueBytes }

    /// Whether a run before `current` has a version of the row, so that its deletion must be saved.
    func isSaved(before current: UInt32) -> Bool {
        unsafe run != current || header.pointee.replacesSaved
    }

    /// Only before the row is published.
    func noteThatItReplacesSaved() { unsafe header.pointee.replacesSaved = true }

    var key: RawSpan {
        @_lifetime(immortal)
        get {
            let span = unsafe RawSpan(_unsafeStart: keyStart, byteCount: keyBytes)
            return unsafe _overrideLifetime(span, borrowing: ())
        }
    }

    /// Nil for the mark of a deleted row.
    var value: RawSpan? {
        @_lifetime(immortal)
        get {
            guard !isDeleted else { return nil }
            let (start, count) = unsafe (keyStart + keyBytes, header.pointee.valueBytes)
            let span = unsafe RawSpan(_unsafeStart: start, byteCount: count)
            return unsafe _overrideLifetime(span, borrowing: ())
        }
    }

    /// Below zero if the row's key precedes `other` in LMDB's order, and zero if they are equal.
    @inline(__always)
    func order(against other: RawSpan) -> Int {
        let common = min(keyBytes, other.byteCount)
        let found = unsafe other.withUnsafeBytes { bytes in
            guard let start = bytes.baseAddress else { return Int32(0) }
            return unsafe memcmp(keyStart, start, common)
        }
        return found == 0 ? keyBytes - other.byteCount : Int(found)
    }
}
