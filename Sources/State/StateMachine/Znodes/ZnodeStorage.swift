internal import Bytes
internal import Crypto
internal import LogCommands

/// Reads and writes znodes, blobs and ACLs for the rules.
extension ApplyTransaction {
    mutating func appendKey(_ path: RawSpan, to key: inout KeyBuffer) {
        if !NameKey.isShortened(path.byteCount) {
            return NameKey.append(plainPath: path, to: &key)
        }
        var scratch = takeWriter()
        NameKey.append(path: path, to: &key, scratch: &scratch)
        giveBack(scratch)
    }

    /// The path before the last slash; the root for "/x" and for "/".
    @_lifetime(copy path)
    func parent(of path: RawSpan, _ slash: Int) -> RawSpan {
        path.extracting(first: slash == 0 ? 1 : slash)
    }

    @_lifetime(copy data)
    static func orEmpty(_ data: RawSpan?) -> RawSpan {
        guard let data else { return RawSpan() }
        return data
    }

    @inline(__always)
    func znodeRecord(_ key: RawSpan) throws(StateError) -> ZnodeRecord? {
        guard key.byteCount > 0, let span = try row(key, in: tables.znodes) else { return nil }
        return try StateView.znodeRecord(span)
    }

    /// Stores a record with new data. `record.pathBytes` must be set.
    /// - Parameter append: as for `put`.
    mutating func write(
        _ record: inout ZnodeRecord,
        path: RawSpan,
        data: RawSpan,
        key: RawSpan,
        append: Bool = false
    ) throws(StateError) {
        let name = path.extracting(first: record.pathBytes)
        let optional = try optionalFields(of: record, key)
        record.blob = try place(name, data, keyBytes: key.byteCount + optional.count)
        var writer = takeWriter()
        record.encodeFields(optional, name: name, data: data, into: &writer)
        try put(key, writer.bytes.rawSpan, in: tables.znodes, append: append)
        giveBack(writer)
    }

    /// Stores a record with unchanged data.
    mutating func rewrite(_ record: ZnodeRecord, key: RawSpan) throws(StateError) {
        let optional = try optionalFields(of: record, key)
        var writer = takeWriter()
        record.encodeFields(optional, into: &writer)
        if case .inline(let start, let byteCount) = record.blob, byteCount > 0 {
            guard let old = try row(key, in: tables.znodes) else {
                throw .damaged(table: "znodes", detail: "record disappeared while rewritten")
            }
            writer.append(old.extracting(start..<(start + byteCount)))
        }
        try put(key, writer.bytes.rawSpan, in: tables.znodes)
        giveBack(writer)
    }

    /// - Parameter record: the record that was read from `key`, or a new record.
    @inline(__always)
    private func optionalFields(
        of record: ZnodeRecord,
        _ key: RawSpan
    ) throws(StateError) -> [UInt8] {
        guard !record.optional.isEmpty, let stored = try view.get(key, in: tables.znodes) else {
            return []
        }
        return stored.extracting(record.optional).copiedBytes()
    }

    // MARK: - Blobs

    /// Chooses where name and value go, and writes the pieces if they do not fit in the record.
    mutating func place(
        _ name: RawSpan,
        _ value: RawSpan,
        keyBytes: Int
    ) throws(StateError) -> BlobPlace {
        let byteCount = name.byteCount + value.byteCount
        if BlobPlace.fitsInline(byteCount: byteCount, keyBytes: keyBytes) {
            return .inline(start: 0, byteCount: byteCount)
        }
        let id = BlobID(index: entry.index, ordinal: entry.blobCount)
        entry.blobCount += 1
        if name.byteCount == 0 {
            try writePieces(id, value)
        } else {
            var whole = ByteWriter(reserving: byteCount)
            whole.append(name)
            whole.append(value)
            try writePieces(id, whole.bytes.rawSpan)
        }
        return .pieces(id, byteCount: byteCount)
    }

    private mutating func writePieces(_ id: BlobID, _ bytes: RawSpan) throws(StateError) {
        for piece in 0..<BlobPlace.pieceCount(bytes.byteCount) {
            let start = piece * BlobPlace.pieceBytes
            let end = min(start + BlobPlace.pieceBytes, bytes.byteCount)
            var key = KeyBuffer()
            id.appendKey(piece: piece, to: &key)
            // Blob keys grow with the log. Appending fills pages; plain inserts would leave each
            // page half empty, as a piece takes half a page.
            try put(key.span, bytes.extracting(start..<end), in: tables.blobs, append: true)
        }
    }

    mutating func removePieces(of blob: BlobPlace) throws(StateError) {
        guard case .pieces(let id, let byteCount) = blob else { return }
        for piece in 0..<BlobPlace.pieceCount(byteCount) {
            var key = KeyBuffer()
            id.appendKey(piece: piece, to: &key)
            try delete(key.span, in: tables.blobs, isKnownToExist: true)
        }
    }

    // MARK: - Access lists

    mutating func intern(_ list: RawSpan, worldReads: Bool) throws(StateError) -> ACLID {
        let named = Self.key(ofList: list)
        if let found = try view.get(named.span, in: tables.acls), found.byteCount == 4 {
            var value: UInt32 = 0
            for offset in 0..<4 { value = value << 8 | UInt32(found[byte: offset]) }
            return ACLID(value)
        }
        let id = try newListID(worldReads: worldReads)
        summary.aclCount += 1
        var key = KeyBuffer()
        StateView.appendKey(of: id, to: &key)
        try put(key.span, list, in: tables.acls)
        var writer = ByteWriter(reserving: 4)
        writer.integer(id.value)
        try put(named.span, writer.bytes.rawSpan, in: tables.acls)
        return id
    }

    /// Stores a list unchanged, even with unknown schemes, and marks it as used.
    mutating func intern(_ entries: [ACLEntry]) throws(StateError) -> ACLID {
        if entries == [.open] { return .open }
        let list = ACLCodec.encode(entries)
        let worldReads = entries.contains {
            $0.identity == .anyone && $0.permissions.contains(.read)
        }
        let id = try intern(list.rawSpan, worldReads: worldReads)
        try markUsed(id)
        return id
    }

    /// The key of a list's ID in `acls`.
    static func key(ofList list: RawSpan) -> KeyBuffer {
        var key = KeyBuffer()
        key.append(UInt8(ascii: "h"))
        for byte in SHA256.hash(data: list.copiedBytes()) { key.append(byte) }
        return key
    }

    private mutating func newListID(worldReads: Bool) throws(StateError) -> ACLID {
        let readable = worldReads ? ACLID.worldReadableBit : 0
        // Level 1 does not check for a used number.
        if summary.level < .two {
            summary.aclNewest += 1
            return ACLID(UInt32(truncatingIfNeeded: summary.aclNewest) | readable)
        }
        while true {
            summary.aclNewest += 1
            let number = UInt32(truncatingIfNeeded: summary.aclNewest) & ~ACLID.worldReadableBit
            let id = ACLID(number | readable)
            var key = KeyBuffer()
            StateView.appendKey(of: id, to: &key)
            // After 2^31 lists the numbers begin again.
            if number > 0, try view.get(key.span, in: tables.acls) == nil { return id }
        }
    }
}
