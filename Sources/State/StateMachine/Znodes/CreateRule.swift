internal import Bytes
internal import ChangeRecords
import Invariants
internal import LogCommands

/// The rule for create, create2, createContainer and createTTL.
extension ApplyTransaction {
    /// A decoded CreateMode.
    private struct Mode {
        var isSequential: Bool
        var owner: Int64
        var isRevival = false
        var version: Int32 = 0
        var sequence: Int32 = 0
    }

    mutating func create(
        _ operation: borrowing CreateView,
        _ identities: RawSpan
    ) throws(StateError) -> ZnodeOutcome {
        let mode: Mode
        switch createMode(operation.flags, operation.request, operation.options) {
        case .success(let found): mode = found
        case .failure(let error): return .failed(error)
        }
        if let error = try sessionError() { return .failed(error) }
        let requested = operation.path
        guard let slash = requested.lastOffset(of: NameKey.slashByte),
            requested.firstOffset(of: 0) == nil
        else { return .failed(.badArguments) }
        guard let given = try givenList(operation.acl, identities) else {
            return .failed(.invalidACL)
        }
        var parentKey = KeyBuffer()
        appendKey(parent(of: requested, slash), to: &parentKey)
        guard let parent = try znodeRecord(parentKey.span) else { return .failed(.noNode) }
        let isExempt =
            mode.isRevival && hasSetList(of: parent, at: self.parent(of: requested, slash))
        if !isExempt, try !allows(.create, parent.acl, identities) { return .failed(.noAuth) }

        let path = Self.path(requested, sequence: mode.isSequential ? parent.cversion : nil)
        guard PathRule.isValid(path.rawSpan) else { return .failed(.badArguments) }
        var key = KeyBuffer()
        appendKey(path.rawSpan, to: &key)
        if try isTaken(key.span, in: tables.znodes) {
            let isKept = operation.options.contains(.keepsExisting)
            return isKept ? .existed(path: ByteString(path)) : .failed(.nodeExists)
        }
        if parent.isEphemeral { return .failed(.noChildrenForEphemerals) }
        if ZnodeRecord.isSession(owner: mode.owner), try isInFirstDelay(by: .wall) {
            return .failed(.connectionLoss)
        }
        let data = operation.data
        let bytes = Int64(Self.orEmpty(data).byteCount)
        let quota = try quota(covering: path.rawSpan)
        let excess = quota?.excess(addingCount: 1, bytes: bytes)
        if refuses(excess, isEnforced: operation.options.contains(.enforcesQuota)) {
            return .failed(.quotaExceeded)
        }
        let list = try store(given, encoded: operation.acl, identities)
        let record = try insert(path.rawSpan, data: data, acl: list, mode: mode, key: key.span)
        if mode.isRevival { try replaceRemovedList(by: record, key: key.span, identities) }
        try count(child: parent, key: parentKey.span)
        try recordZnode(
            .create,
            path: path.rawSpan,
            data: data,
            record: record,
            previousIndex: 0,
            identities: identities
        )
        if let quota { try charge(quota, count: 1, bytes: bytes) }
        if let excess { quotaExcesses.append(excess) }
        if Quota.isBelowRoot(path.rawSpan) { try quotaZnodeChanged(path.rawSpan, isCreated: true) }
        let name = ByteString(path)
        try report(
            .znode(ZnodeChange(kind: .created, path: name, acl: list, parentACL: parent.acl))
        )
        return .created(path: name, stat: record.stat)
    }

    private func createMode(
        _ flags: Int32,
        _ request: CreateRequest,
        _ options: CreateOptions
    ) -> Result<Mode, ZnodeError> {
        if case .revival(let revival) = request { return mode(of: revival, flags: flags) }
        let isSequential = flags == 2 || flags == 3 || flags == 6
        if isSequential, options.contains(.keepsExisting) { return .failure(.badArguments) }
        if flags == 5 || flags == 6 {
            guard options.contains(.allowsTimeToLive), summary.level >= .four else {
                return .failure(.unimplemented)
            }
            guard case .timeToLive(let milliseconds) = request,
                let owner = ZnodeRecord.owner(timeToLiveMilliseconds: milliseconds)
            else { return .failure(.badArguments) }
            return .success(Mode(isSequential: isSequential, owner: owner))
        }
        guard flags >= 0, flags <= 4 else { return .failure(.badArguments) }
        if case .timeToLive(let milliseconds) = request, milliseconds >= 0 {
            return .failure(.badArguments)
        }
        var owner: Int64 = 0
        if request == .container {
            owner = ZnodeRecord.containerOwner
        } else if flags == 1 || flags == 3 {
            owner = entry.header.session.value
        }
        return .success(Mode(isSequential: isSequential, owner: owner))
    }

    private func mode(of revival: ZnodeRevival, flags: Int32) -> Result<Mode, ZnodeError> {
        guard summary.level >= .seven else { return .failure(.unimplemented) }
        guard flags == 0, !ZnodeRecord.isSession(owner: revival.owner) else {
            return .failure(.badArguments)
        }
        var mode = Mode(isSequential: false, owner: revival.owner, isRevival: true)
        (mode.version, mode.sequence) = (revival.version, revival.sequence)
        return .success(mode)
    }

    /// The path; for a sequential znode followed by "%010d" of the parent's cversion.
    private static func path(_ requested: RawSpan, sequence: Int32?) -> [UInt8] {
        var path = requested.copiedBytes()
        guard let sequence else { return path }
        let digits = Array(String(sequence.magnitude).utf8)
        let width = sequence < 0 ? 9 : 10
        if sequence < 0 { path.append(UInt8(ascii: "-")) }
        path.append(contentsOf: repeatElement(48, count: max(0, width - digits.count)))
        path.append(contentsOf: digits)
        return path
    }

    private mutating func insert(
        _ path: RawSpan,
        data: RawSpan?,
        acl: ACLID,
        mode: Mode,
        key: RawSpan
    ) throws(StateError) -> ZnodeRecord {
        let value = Self.orEmpty(data)
        var record = ZnodeRecord(
            createdAt: entry.index,
            timeMilliseconds: entry.timeMilliseconds,
            owner: mode.owner,
            acl: acl,
            dataIsNull: data == nil,
            pathBytes: NameKey.isShortened(path.byteCount) ? path.byteCount : 0,
            blob: .inline(start: 0, byteCount: 0)
        )
        (record.version, record.cversion) = (mode.version, mode.sequence)
        try write(&record, path: path, data: value, key: key)
        invariant(record.dataBytes == value.byteCount, "the record has the whole data")
        try list(path, stored: key, in: .znodes)
        if mode.owner != 0 { try recordOwned(record, path: path) }
        summary.znodeCount &+= 1
        summary.znodeBytes &+= UInt64(path.byteCount + value.byteCount)
        if record.isEphemeral { summary.ephemeralCount &+= 1 }
        return record
    }

    private mutating func count(child parent: ZnodeRecord, key: RawSpan) throws(StateError) {
        invariant(!parent.isEphemeral, "an ephemeral znode has no children")
        var parent = parent
        parent.childCount &+= 1
        parent.cversion &+= 1
        parent.pzxid = entry.index
        try rewrite(parent, key: key)
    }
}

// MARK: - Initial znodes

extension ApplyTransaction {
    /// Writes the root, /zookeeper, /zookeeper/quota and /zookeeper/config with ZooKeeper's stats:
    /// none of them counts in its parent's cversion.
    mutating func writeFirstZnodes() throws(StateError) {
        let worldReads = ACLCodec.encode([ACLEntry(permissions: .read, identity: .anyone)])
        let readOnly = try intern(worldReads.rawSpan, worldReads: true)
        try writeFirst("/", children: 1, acl: .open, aversion: 0)
        try writeFirst("/zookeeper", children: 2, acl: .open, aversion: 0)
        try writeFirst("/zookeeper/quota", children: 0, acl: .open, aversion: 0)
        try writeFirst("/zookeeper/config", children: 0, acl: readOnly, aversion: -1)
    }

    private mutating func writeFirst(
        _ name: ByteString,
        children: UInt32,
        acl: ACLID,
        aversion: Int32
    ) throws(StateError) {
        var record = ZnodeRecord(
            createdAt: 0,
            timeMilliseconds: 0,
            owner: 0,
            acl: acl,
            dataIsNull: false,
            pathBytes: 0,
            blob: .inline(start: 0, byteCount: 0)
        )
        record.childCount = children
        record.aversion = aversion
        var key = KeyBuffer()
        let path = name.bytes.rawSpan
        appendKey(path, to: &key)
        try write(&record, path: path, data: RawSpan(), key: key.span)
        summary.znodeCount &+= 1
        summary.znodeBytes &+= UInt64(path.byteCount)
    }
}
