internal import Bytes
internal import ChangeRecords
internal import LogCommands

/// Rules for znodes. Checks run in the order of ZooKeeper's PrepRequestProcessor.
extension ApplyTransaction {
    mutating func setData(
        _ operation: borrowing SetDataView,
        _ identities: RawSpan
    ) throws(StateError) -> ZnodeOutcome {
        if let error = try sessionError() { return .failed(error) }
        let path = operation.path
        var key = KeyBuffer()
        appendKey(path, to: &key)
        guard var record = try znodeRecord(key.span) else { return .failed(Self.missing(path)) }
        guard try allows(.write, record.acl, identities) else { return .failed(.noAuth) }
        let data = operation.data
        let growth = Int64(Self.orEmpty(data).byteCount - record.dataBytes)
        let quota = try quota(covering: path)
        let excess = quota?.excess(addingCount: 0, bytes: growth)
        if refuses(excess, isEnforced: operation.conditions.enforcesQuota) {
            return .failed(.quotaExceeded)
        }
        guard try matches(record, version: operation.version, operation.conditions, at: key.span)
        else {
            return .failed(.badVersion)
        }
        record.version &+= 1
        try replaceData(of: &record, with: data, path: path, key: key.span, identities: identities)
        if let quota { try charge(quota, count: 0, bytes: growth) }
        if let excess { quotaExcesses.append(excess) }
        return .stat(record.stat)
    }

    /// Stores new data as a change of this entry, which watches and the history see.
    /// - Parameter record: the stored record, in which the caller has set the new version.
    mutating func replaceData(
        of record: inout ZnodeRecord,
        with data: RawSpan?,
        path: RawSpan,
        key: RawSpan,
        identities: RawSpan
    ) throws(StateError) {
        summary.znodeBytes &-= UInt64(record.dataBytes)
        let old = record
        record.mzxid = entry.index
        record.mtimeMilliseconds = entry.timeMilliseconds
        record.dataIsNull = data == nil
        let value = Self.orEmpty(data)
        // A placeholder gives the recorded stat its data length; `write` places the real blob.
        record.blob = .inline(start: 0, byteCount: record.pathBytes + value.byteCount)
        try recordZnode(
            .set,
            path: path,
            data: data,
            record: record,
            previousIndex: old.mzxid,
            identities: identities
        )
        try recordPrevious(old, key: key)
        try removePieces(of: old.blob)
        try write(&record, path: path, data: value, key: key)
        summary.znodeBytes &+= UInt64(value.byteCount)
        if record.timeToLiveMilliseconds != nil {
            try forgetOwned(old, path: path)
            try recordOwned(record, path: path)
        }
        try report(
            .znode(
                ZnodeChange(
                    kind: .dataChanged,
                    path: path,
                    in: entry.payload,
                    acl: record.acl,
                    parentACL: .open
                )
            )
        )
    }

    mutating func setACL(
        _ operation: borrowing SetACLView,
        _ identities: RawSpan
    ) throws(StateError) -> ZnodeOutcome {
        if let error = try sessionError() { return .failed(error) }
        let path = operation.path
        guard PathRule.isValid(path) else { return .failed(.badArguments) }
        guard let list = try givenList(operation.acl, identities) else {
            return .failed(.invalidACL)
        }
        var key = KeyBuffer()
        appendKey(path, to: &key)
        guard var record = try znodeRecord(key.span) else { return .failed(.noNode) }
        guard try allows(.admin, record.acl, identities) else { return .failed(.noAuth) }
        guard operation.version == -1 || operation.version == record.aversion else {
            return .failed(.badVersion)
        }
        let old = record
        record.aversion &+= 1
        record.acl = try store(list, encoded: operation.acl, identities)
        try rewrite(record, key: key.span)
        try recordAccessList(of: record, path: path, key: key.span, identities: identities)
        if summary.level >= .eight { try recordFormer(old) }
        return .stat(record.stat)
    }

    mutating func check(
        _ operation: borrowing VersionedPathView,
        _ identities: RawSpan
    ) throws(StateError) -> ZnodeOutcome {
        if let error = try sessionError() { return .failed(error) }
        var key = KeyBuffer()
        appendKey(operation.path, to: &key)
        guard let record = try znodeRecord(key.span) else {
            return .failed(Self.missing(operation.path))
        }
        guard try allows(.read, record.acl, identities) else { return .failed(.noAuth) }
        let holds = operation.version == -1 || operation.version == record.version
        return holds ? .checked : .failed(.badVersion)
    }

    mutating func delete(
        _ operation: borrowing VersionedPathView,
        _ identities: RawSpan
    ) throws(StateError) -> ZnodeOutcome {
        if let error = try sessionError() { return .failed(error) }
        let path = operation.path
        guard let slash = path.lastOffset(of: NameKey.slashByte),
            path.firstOffset(of: 0) == nil, !PathRule.isReserved(path)
        else { return .failed(.badArguments) }
        var parentKey = KeyBuffer()
        appendKey(parent(of: path, slash), to: &parentKey)
        guard let parent = try znodeRecord(parentKey.span) else { return .failed(.noNode) }
        guard try allows(.delete, parent.acl, identities) else { return .failed(.noAuth) }
        var key = KeyBuffer()
        appendKey(path, to: &key)
        guard let record = try znodeRecord(key.span) else { return .failed(.noNode) }
        guard try matches(record, version: operation.version, operation.conditions, at: key.span)
        else {
            return .failed(.badVersion)
        }
        if record.childCount > 0 { return .failed(.notEmpty) }
        try remove(
            record,
            ByteString(copying: path),
            key: key.span,
            parent: parent,
            parentKey: parentKey.span,
            identities: identities
        )
        return .deleted
    }

    /// Deletes a container that the leader found unused, unless it has gained a child since.
    mutating func deleteContainer(_ path: ByteString) throws(StateError) -> ZnodeOutcome {
        try deleteChildless(path) { $0.isContainer && $0.cversion > 0 }
    }

    /// Deletes a znode that the leader found expired. The conditions are checked again, since it
    /// may have been written, replaced or given a child since.
    mutating func expireZnode(_ path: ByteString) throws(StateError) -> ZnodeOutcome {
        let now = entry.timeMilliseconds
        return try deleteChildless(path) { ($0.deadlineMilliseconds ?? .max) < now }
    }

    private mutating func deleteChildless(
        _ path: ByteString,
        if isDue: (ZnodeRecord) -> Bool
    ) throws(StateError) -> ZnodeOutcome {
        let bytes = path.bytes.rawSpan
        guard bytes.lastOffset(of: NameKey.slashByte) != nil, !PathRule.isReserved(bytes)
        else { return .failed(.badArguments) }
        var key = KeyBuffer()
        appendKey(bytes, to: &key)
        guard let record = try znodeRecord(key.span) else { return .failed(.noNode) }
        if record.childCount > 0 { return .failed(.notEmpty) }
        guard isDue(record) else { return .failed(.badVersion) }
        try remove(path, identities: RawSpan())
        return .deleted
    }

    /// An invalid path never names a znode, so its syntax is checked only when none was found.
    private static func missing(_ path: RawSpan) -> ZnodeError {
        PathRule.isValid(path) ? .noNode : .badArguments
    }

    @inline(__always)
    private func matches(
        _ record: ZnodeRecord,
        version: Int32,
        _ conditions: WriteConditions,
        at key: RawSpan
    ) throws(StateError) -> Bool {
        guard version == -1 || version == record.version else { return false }
        guard let wanted = conditions.modifyIndex, wanted != record.mzxid else { return true }
        return try wasSaved(record, withMzxid: wanted, at: key)
    }
}

// MARK: - Removing

extension ApplyTransaction {
    /// Removes a znode that exists and has no children.
    mutating func remove(_ path: ByteString, identities: RawSpan) throws(StateError) {
        let bytes = path.bytes.rawSpan
        var key = KeyBuffer()
        appendKey(bytes, to: &key)
        guard let record = try znodeRecord(key.span),
            let slash = bytes.lastOffset(of: NameKey.slashByte)
        else { throw .damaged(table: "znodes", detail: "\(path) is missing") }
        var parentKey = KeyBuffer()
        appendKey(parent(of: bytes, slash), to: &parentKey)
        guard let parent = try znodeRecord(parentKey.span) else {
            throw .damaged(table: "znodes", detail: "\(path) has no parent")
        }
        try remove(
            record,
            path,
            key: key.span,
            parent: parent,
            parentKey: parentKey.span,
            identities: identities
        )
    }

    mutating func remove(
        _ record: ZnodeRecord,
        _ path: ByteString,
        key: RawSpan,
        parent: ZnodeRecord,
        parentKey: RawSpan,
        identities: RawSpan
    ) throws(StateError) {
        try recordZnode(
            .delete,
            path: path.bytes.rawSpan,
            data: nil,
            record: record,
            previousIndex: record.mzxid,
            identities: identities
        )
        try recordPrevious(record, key: key)
        if record.hasChangedList { try rememberList(of: record, key: key) }
        try removePieces(of: record.blob)
        try delete(key, in: tables.znodes)
        try unlist(path.bytes.rawSpan, stored: key, in: .znodes)
        if record.owner != 0 { try forgetOwned(record, path: path.bytes.rawSpan) }
        var parent = parent
        parent.childCount &-= 1
        parent.pzxid = entry.index
        try rewrite(parent, key: parentKey)
        summary.znodeCount &-= 1
        summary.znodeBytes &-= UInt64(record.dataBytes + path.bytes.count)
        if record.isEphemeral { summary.ephemeralCount &-= 1 }
        if Quota.isBelowRoot(path.bytes.rawSpan) {
            try quotaZnodeChanged(path.bytes.rawSpan, isCreated: false)
        }
        if let quota = try quota(covering: path.bytes.rawSpan) {
            try charge(quota, count: -1, bytes: -Int64(record.dataBytes))
        }
        try report(
            .znode(
                ZnodeChange(
                    kind: .deleted,
                    path: path,
                    acl: record.acl,
                    parentACL: parent.acl
                )
            )
        )
    }
}
