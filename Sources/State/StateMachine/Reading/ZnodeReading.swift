internal import Bytes
public import LogCommands

/// A znode, decoded in place.
public struct ZnodeView: ~Escapable {
    let record: ZnodeRecord
    let span: RawSpan

    @_lifetime(copy span)
    init(_ record: ZnodeRecord, _ span: RawSpan) {
        self.record = record
        self.span = span
    }

    public var stat: Stat { record.stat }
    public var acl: ACLID { record.acl }
    /// The stored owner: 0, a session, or the mark of a container or of a TTL.
    public var owner: Int64 { record.owner }
    public var kind: ZnodeKind { ZnodeKind(owner: owner) }
    /// Whether the data is ZooKeeper's null, which differs from an empty buffer.
    public var dataIsNull: Bool { record.dataIsNull }
    public var dataBytes: Int { record.dataBytes }
    /// How long the znode lives after its last change, unless it has children.
    public var timeToLiveMilliseconds: Int64? { record.timeToLiveMilliseconds }

    /// The data if it is stored in the record, as up to about 1,900 bytes are; otherwise nil.
    public var inlineData: RawSpan? {
        @_lifetime(copy self)
        get {
            guard case .inline(let start, let byteCount) = record.blob else { return nil }
            return span.extracting((start + record.pathBytes)..<(start + byteCount))
        }
    }
}

extension StateView {
    /// The znode, or nil if it does not exist. A path without a leading slash names no znode,
    /// though its key may equal that of another path.
    @_lifetime(copy self)
    public func znode(_ path: RawSpan) throws(StateError) -> ZnodeView? {
        guard path.byteCount > 0, path[byte: 0] == NameKey.slashByte else { return nil }
        var key = KeyBuffer()
        var scratch = ByteWriter()
        NameKey.append(path: path, to: &key, scratch: &scratch)
        return try znode(storedAt: key.span)
    }

    @_lifetime(copy self)
    func znode(storedAt key: RawSpan) throws(StateError) -> ZnodeView? {
        guard key.byteCount > 0, let span = try get(key, in: tables.znodes) else { return nil }
        return ZnodeView(try Self.znodeRecord(span), span)
    }

    static func znodeRecord(_ span: RawSpan) throws(StateError) -> ZnodeRecord {
        do throws(BytesError) {
            return try ZnodeRecord(decoding: span)
        } catch {
            throw .damaged(table: "znodes", detail: "\(error)")
        }
    }

    /// Calls `body` with the data, in one or several pieces.
    public func forEachDataPiece(
        of znode: borrowing ZnodeView,
        _ body: (RawSpan) -> Void
    ) throws(StateError) {
        let record = znode.record
        guard record.dataBytes > 0 else { return }
        try forEachPiece(of: record.blob, in: znode.span, from: record.pathBytes) {
            piece throws(StateError) in body(piece)
        }
    }

    /// Calls `body` with each child's name, in bytewise order; paths that share their first 479
    /// bytes come in hash order.
    /// - Parameter ephemeral: only the ephemeral children, or only the others; nil: all.
    public func forEachChild(
        of path: RawSpan,
        ephemeral: Bool? = nil,
        _ body: (_ name: RawSpan) throws(StateError) -> Void
    ) throws(StateError) {
        var prefix: [UInt8] = path.byteCount == 1 ? [] : path.copiedBytes()
        prefix.append(0)
        let count = prefix.count
        let valued = ephemeral == nil ? NameKey.shortenedBytes : 0
        try scan(.znodes, near: prefix, valuedKeyBytesMin: valued) {
            key,
            value throws(StateError) in
            if let ephemeral, try Self.znodeRecord(value).isEphemeral != ephemeral { return true }
            if NameKey.isShortened(key: key) {
                let path = try shortenedPath(value)
                if path.count > count, path[count - 1] == NameKey.slashByte,
                    path.rawSpan.hasPrefix(prefix.rawSpan.extracting(first: count - 1)),
                    path.rawSpan.firstOffset(of: NameKey.slashByte, from: count) == nil
                {
                    try body(path.rawSpan.extracting(count..<path.count))
                }
            } else if key.byteCount > count {
                try body(key.extracting(count..<key.byteCount))
            }
            return true
        }
    }

    /// The number of znodes below `path`, at any depth.
    public func descendantCount(of path: RawSpan) throws(StateError) -> Int {
        if path.byteCount == 1 { return max(0, Int(try summary.znodeCount) - 1) }
        var total = 0
        try forEachDescendant(of: path) { _, _ throws(StateError) in total += 1 }
        return total
    }

    /// Calls `body` with the row of each znode below `path`, which is not the root.
    func forEachDescendant(
        of path: RawSpan,
        _ body: (_ key: RawSpan, _ value: RawSpan) throws(StateError) -> Void
    ) throws(StateError) {
        for separator in [UInt8(0), NameKey.slashByte] {
            let below = path.copiedBytes() + [separator]
            try scan(.znodes, near: below) { key, value throws(StateError) in
                if try isBelow(path, separator, key, value) { try body(key, value) }
                return true
            }
        }
    }

    /// Whether a record belongs to the scan of `forEachDescendant` that found it: the scan with the
    /// separator 00 takes direct children, and the scan with a slash deeper znodes.
    private func isBelow(
        _ parent: RawSpan,
        _ separator: UInt8,
        _ key: RawSpan,
        _ value: RawSpan
    ) throws(StateError) -> Bool {
        guard NameKey.isShortened(key: key) else { return true }
        // The stored part of a shortened key may end before the separator.
        let path = try shortenedPath(value)
        guard path.count > parent.byteCount + 1, path.rawSpan.hasPrefix(parent),
            path[parent.byteCount] == NameKey.slashByte
        else { return false }
        let next = path.rawSpan.firstOffset(of: NameKey.slashByte, from: parent.byteCount + 1)
        return (next == nil) == (separator == 0)
    }

    /// The full path of a record whose key is shortened.
    func shortenedPath(_ value: RawSpan) throws(StateError) -> [UInt8] {
        let record = try Self.znodeRecord(value)
        return try bytes(of: record.blob, in: value, 0..<record.pathBytes)
    }

    /// Calls `body` with the paths of a session's ephemeral znodes that begin with `prefix`, in
    /// order.
    public func forEachEphemeral(
        of session: SessionID,
        prefix: RawSpan,
        _ body: (_ path: RawSpan) -> Void
    ) throws(StateError) {
        try forEachOwned(by: session.value) { path throws(StateError) in
            if path.hasPrefix(prefix) { body(path) }
            return true
        }
    }

    func forEachOwned(
        by owner: Int64,
        _ body: (_ path: RawSpan) throws(StateError) -> Bool
    ) throws(StateError) {
        var key = KeyBuffer()
        key.append(integer: UInt64(bitPattern: owner))
        try scan(key.span, in: tables.ephemerals) { key, value throws(StateError) in
            try body(OwnedRow.path(key: key, value: value))
        }
    }
}

// MARK: - Sessions

extension StateView {
    public func zooKeeperSession(_ id: SessionID) throws(StateError) -> ZooKeeperSession? {
        var key = KeyBuffer()
        key.append(integer: UInt64(bitPattern: id.value))
        guard let span = try get(key.span, in: tables.sessions) else { return nil }
        return try Self.session(id, span)
    }

    /// Visits all sessions, by ID.
    public func forEachZooKeeperSession(
        _ body: (ZooKeeperSession) -> Void
    ) throws(StateError) {
        try scan(RawSpan(), in: tables.sessions) { key, value throws(StateError) in
            guard key.byteCount == 8 else { return true }
            body(try Self.session(Self.sessionID(key), value))
            return true
        }
    }

    static func session(
        _ id: SessionID,
        _ span: RawSpan
    ) throws(StateError) -> ZooKeeperSession {
        do throws(BytesError) {
            return try ZooKeeperSession(id: id, decoding: span)
        } catch {
            throw .damaged(table: "sessions", detail: "\(id): \(error)")
        }
    }
}

// MARK: - Copies

extension StateView {
    /// A copy of the data, or of its beginning.
    public func data(
        of znode: borrowing ZnodeView,
        bytesMax: Int = .max
    ) throws(StateError) -> [UInt8] {
        let record = znode.record
        let end = record.pathBytes + min(record.dataBytes, bytesMax)
        return try bytes(of: record.blob, in: znode.span, record.pathBytes..<end)
    }
}
