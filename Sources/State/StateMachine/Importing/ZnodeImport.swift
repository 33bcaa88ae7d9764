package import Bytes
internal import LMDB
package import LogCommands

/// Writes znodes, access lists and ZooKeeper's sessions as they are given. It keeps the state's
/// counts and the owners' rows right; parents and their counts of children are the caller's job.
package struct ZnodeImport {
    private let state: StateImport

    /// A placeholder for an imported session's connection. Roost's own connection IDs are odd, and
    /// with 0 a pending expiry could close the session after its client has reconnected.
    static let oldConnection: UInt64 = 2

    package init(_ state: StateImport) { self.state = state }

    /// Appends a path's storage key. Znodes must be passed to `append` in the order of these keys.
    package static func appendKey(of path: RawSpan, to key: inout KeyBuffer) {
        var scratch = ByteWriter()
        NameKey.append(path: path, to: &key, scratch: &scratch)
    }

    // MARK: Znodes

    /// Deletes the znodes that a new state has, the root too.
    package func removeFirstZnodes() throws(StateError) {
        for path in PathRule.reserved { try remove(path.bytes) }
    }

    /// Adds a znode whose key is above all others, which fills LMDB's pages completely.
    /// - Parameter stat: as in `StoredZnode`.
    package func append(
        key: RawSpan,
        path: RawSpan,
        data: RawSpan,
        dataIsNull: Bool,
        stat: Stat,
        acl: ACLID
    ) throws(StateError) {
        let bytes = path.byteCount + data.byteCount
        try state.write(bytes: bytes) { batch throws(StateError) in
            var record = ZnodeRecord(stored: stat, acl: acl, dataIsNull: dataIsNull, path: path)
            try batch.write(&record, path: path, data: data, key: key, append: true)
            try batch.list(path, stored: key, in: .znodes)
            try batch.count(imported: record, path: path)
        }
    }

    package func znode(_ path: [UInt8]) throws(StateError) -> StoredZnode? {
        try state.read { view throws(StateError) in try view.storedZnode(path.rawSpan) }
    }

    /// Adds a znode, or replaces it.
    /// - Parameter keepsData: true if the znode exists and its data is unchanged.
    package func put(_ znode: StoredZnode, at path: [UInt8], keepsData: Bool) throws(StateError) {
        let data = znode.data ?? []
        let bytes = path.count + (keepsData ? 0 : data.count)
        try state.write(bytes: bytes) { batch throws(StateError) in
            var key = KeyBuffer()
            batch.appendKey(path.rawSpan, to: &key)
            var record = ZnodeRecord(
                stored: znode.stat,
                acl: znode.acl,
                dataIsNull: znode.data == nil,
                path: path.rawSpan
            )
            let old = try batch.znodeRecord(key.span)
            if let old { try batch.uncount(imported: old, path: path.rawSpan) }
            if let old, keepsData {
                record.blob = old.blob
                try batch.rewrite(record, key: key.span)
            } else {
                if let old { try batch.removePieces(of: old.blob) }
                try batch.write(&record, path: path.rawSpan, data: data.rawSpan, key: key.span)
            }
            try batch.list(path.rawSpan, stored: key.span, in: .znodes)
            try batch.count(imported: record, path: path.rawSpan)
        }
    }

    package func remove(_ path: [UInt8]) throws(StateError) {
        try state.write(bytes: path.count) { batch throws(StateError) in
            var key = KeyBuffer()
            batch.appendKey(path.rawSpan, to: &key)
            guard let record = try batch.znodeRecord(key.span) else { return }
            try batch.uncount(imported: record, path: path.rawSpan)
            try batch.removePieces(of: record.blob)
            try batch.delete(key.span, in: batch.tables.znodes)
            try batch.unlist(path.rawSpan, stored: key.span, in: .znodes)
        }
    }

    package func firstChild(of path: [UInt8]) throws(StateError) -> [UInt8]? {
        try state.read { view throws(StateError) in try view.child(of: path, after: nil) }
    }

    /// The first of a session's ephemeral znodes.
    package func firstEphemeral(of session: SessionID) throws(StateError) -> [UInt8]? {
        try state.read { view throws(StateError) -> [UInt8]? in
            var first: [UInt8]?
            try view.forEachOwned(by: session.value) { path in
                first = path.copiedBytes()
                return false
            }
            return first
        }
    }

    /// Counts the usage of all quotas, as ZooKeeper does when it starts.
    package func countQuotas() throws(StateError) {
        try state.write(bytes: 0) { batch throws(StateError) in
            try batch.countQuotas()
        }
    }

    // MARK: Access lists and sessions

    /// Stores an access list unchanged, even with unknown schemes, and returns its ID.
    package func intern(_ entries: [ACLEntry]) throws(StateError) -> ACLID {
        if entries == [.open] { return .open }
        return try state.write(bytes: ACLCodec.encode(entries).count) {
            batch throws(StateError) -> ACLID in
            try batch.intern(entries)
        }
    }

    package func hasSession(_ id: SessionID) throws(StateError) -> Bool {
        try state.read { view throws(StateError) in try view.zooKeeperSession(id) != nil }
    }

    package func putSession(
        _ id: SessionID,
        timeoutMilliseconds: Int32,
        password: [UInt8]
    ) throws(StateError) {
        let session = ZooKeeperSession(
            id: id,
            timeoutMilliseconds: timeoutMilliseconds,
            connection: Self.oldConnection,
            password: password
        )
        let isNew = try !hasSession(id)
        try state.write(bytes: 0) { batch throws(StateError) in
            try batch.write(session)
            if isNew { batch.summary.zooKeeperSessionCount += 1 }
        }
    }

    /// Removes a session, but not its ephemeral znodes.
    package func removeSession(_ id: SessionID) throws(StateError) {
        try state.write(bytes: 0) { batch throws(StateError) in
            var key = KeyBuffer()
            key.append(integer: UInt64(bitPattern: id.value))
            batch.caches.forget(id)
            guard try batch.delete(key.span, in: batch.tables.sessions) else { return }
            batch.summary.zooKeeperSessionCount -= 1
        }
    }
}

extension ApplyTransaction {
    fileprivate mutating func count(imported record: ZnodeRecord, path: RawSpan) throws(StateError)
    {
        if record.owner != 0 { try recordOwned(record, path: path) }
        summary.znodeCount += 1
        summary.znodeBytes += UInt64(path.byteCount + record.dataBytes)
        if record.isEphemeral { summary.ephemeralCount += 1 }
    }

    fileprivate mutating func uncount(
        imported record: ZnodeRecord,
        path: RawSpan
    ) throws(StateError) {
        if record.owner != 0 { try forgetOwned(record, path: path) }
        summary.znodeCount -= 1
        summary.znodeBytes -= UInt64(path.byteCount + record.dataBytes)
        if record.isEphemeral { summary.ephemeralCount -= 1 }
    }
}
