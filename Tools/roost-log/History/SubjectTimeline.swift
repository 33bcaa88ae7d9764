import Bytes
import LogCommands
import Raft
import StateMachine

/// Follows a key or znode through the entries that name it, without the rest of the state. Results
/// that depend on the rest are marked as likely.
struct SubjectTimeline {
    private let subject: Subject
    /// The current subject; nil if it does not exist.
    private(set) var item: StateItem?
    /// Whether `item` is certain.
    private var isSure: Bool
    /// Whether anything is known of the subject. It is false after a restore or a gap, until an
    /// entry sets or deletes the subject.
    private var isKnown: Bool
    /// Sessions whose end may delete the subject. If two tried to create it, either may be the
    /// owner.
    private(set) var owners: [SessionID] = []

    /// See `RestoreMarks.indexOffset`.
    var indexOffset: UInt64 = 0
    /// The index of the snapshot of each restore that has begun.
    private var snapshotIndexes: [UInt64: UInt64] = [:]
    /// The cluster's ID; nil until it is known.
    var clusterID: ByteString?
    /// The restores of another cluster's snapshot, with the index that their end reaches. It is nil
    /// at level 14, which takes it from the clock.
    private var foreignRestores: [UInt64: UInt64?] = [:]

    /// - Parameter item: the subject in the starting snapshot; nil if it did not exist there.
    init(_ subject: Subject, item: StateItem?, isSure: Bool) {
        self.subject = subject
        self.item = item
        self.isSure = isSure
        isKnown = isSure || item != nil
        if let owner { owners = [owner] }
    }

    /// The session that owns the subject now.
    private var owner: SessionID? {
        guard case .znode(let znode) = item, znode.stat.ephemeralOwner != 0 else { return nil }
        return SessionID(znode.stat.ephemeralOwner)
    }

    /// The session that holds the key, whose end releases or deletes it.
    var holder: ByteString? {
        guard case .key(let record) = item, !record.session.bytes.isEmpty else { return nil }
        return record.session
    }

    /// The effect of an entry on the subject; nil if there is none.
    mutating func step(_ entry: Entry, _ described: DescribedEntry) -> HistoryRow? {
        guard entry.kind == .normal,
            let (header, command) = try? Command.decode(entry.payload.rawSpan)
        else { return nil }
        if case .recordCluster(let record) = command, clusterID == nil { clusterID = record.id }
        if case .restore(let restore) = command {
            guard follow(restore, header, at: entry.index.rawValue) else { return nil }
            return HistoryRow(entry: described, result: .likely, isKnown: false)
        }
        let context = Context(
            index: entry.index.rawValue &+ indexOffset,
            term: entry.term.rawValue,
            header: header
        )
        let before = item
        let result: HistoryRow.Result?
        switch subject {
        case .key(let key): result = stepKey(key, command, context)
        case .znode(let path): result = stepZnode(path, command, context)
        default:
            return HistoryRow(entry: described, result: .likely, isKnown: false)
        }
        guard let result else { return nil }
        guard isKnown else {
            isKnown = isSure || item != nil
            return HistoryRow(entry: described, result: result, isKnown: false)
        }
        return HistoryRow(
            entry: described,
            result: result,
            before: HistoryRow.Version(before.map { [$0] } ?? []),
            after: HistoryRow.Version(item.map { [$0] } ?? [])
        )
    }

    /// - Returns: whether the restore may have replaced the subject, which is unknown from then on.
    private mutating func follow(
        _ command: RestoreCommand,
        _ header: CommandHeader,
        at index: UInt64
    ) -> Bool {
        if case .begin(_, let summary, let terms) = command.step,
            let snapshot = try? StateSummary(decoding: summary.rawSpan)
        {
            snapshotIndexes[command.id] = snapshot.clientIndex
            let isAhead = snapshot.clientIndex > index &+ indexOffset
            if snapshot.level >= .fourteen, let own = clusterID, terms?.cluster != own || isAhead {
                foreignRestores[command.id] = .some(terms?.decision?.foreignIndex)
            }
        }
        guard case .finish = command.step else { return false }
        if let highest = snapshotIndexes[command.id], highest >= index {
            indexOffset = max(indexOffset, highest - index + 1)
        }
        if let decided = foreignRestores.removeValue(forKey: command.id) {
            let first = decided ?? UInt64(max(header.timeMilliseconds, 0)) &* 1_000
            indexOffset = max(indexOffset, first - min(index, first))
        }
        (item, isSure, isKnown) = (nil, false, false)
        return true
    }

    private struct Context {
        var index: UInt64
        var term: UInt64
        var header: CommandHeader
    }

    // MARK: Keys

    private mutating func stepKey(
        _ key: ByteString,
        _ command: Command,
        _ context: Context
    ) -> HistoryRow.Result? {
        switch command {
        case .key(let operation): return step(key, operation, context)
        case .transaction(let transaction): return step(key, transaction, context)
        case .destroyConsulSession(let command):
            guard case .key(var record) = item, record.session == command.id,
                !command.expired || command.term == context.term
            else { return nil }
            // The key is assumed to be released. Only the session's creation says whether it is
            // deleted instead.
            record.session = ""
            record.modifyIndex = context.index
            item = .key(record)
            isSure = false
            return .likely
        default: return nil
        }
    }

    private mutating func step(
        _ key: ByteString,
        _ operation: KeyOperation,
        _ context: Context
    ) -> HistoryRow.Result? {
        if operation.verb == .deleteTree {
            guard key.bytes.starts(with: operation.key.bytes) else { return nil }
            return remove()
        }
        guard operation.key == key else { return nil }
        switch operation.verb {
        case .set: return store(key, operation.value, operation.flags, context)
        case .setIfUnchanged:
            guard isCurrent(operation.index) else { return refused("index does not match") }
            return store(key, operation.value, operation.flags, context)
        case .delete: return remove()
        case .deleteIfUnchanged:
            guard item != nil else { return isSure ? .unchanged : .likely }
            guard isCurrent(operation.index) else { return refused("index does not match") }
            return remove()
        case .lock:
            if let holder, holder != operation.session { return .likely }
            isSure = false
            _ = store(key, operation.value, operation.flags, context, holder: operation.session)
            isSure = false
            return .likely
        case .unlock:
            guard holder == operation.session else {
                return refused("not held by this session")
            }
            _ = store(key, operation.value, operation.flags, context, holder: "")
            isSure = false
            return .likely
        case .deleteTree: return nil
        }
    }

    private func isCurrent(_ index: UInt64) -> Bool {
        guard case .key(let record) = item else { return index == 0 }
        return record.modifyIndex == index
    }

    /// The result of a command whose condition fails. If the subject is uncertain, the command may
    /// have succeeded after all.
    private mutating func refused(_ reason: String) -> HistoryRow.Result {
        isSure ? .refused(reason) : .likely
    }

    private mutating func store(
        _ key: ByteString,
        _ value: [UInt8],
        _ flags: UInt64,
        _ context: Context,
        holder: ByteString? = nil
    ) -> HistoryRow.Result {
        var record = KeyRecord(
            key: key,
            value: value,
            flags: flags,
            createIndex: context.index,
            modifyIndex: context.index,
            lockIndex: 0,
            session: holder ?? ""
        )
        if case .key(let old) = item {
            record.createIndex = old.createIndex
            if holder == nil { record.session = old.session }
            let isSame = old.value == value && old.flags == flags && old.session == record.session
            // Setting the same value still changes a key that was once locked, because it resets
            // the lock index.
            if isSame, isSure, old.lockIndex == 0 { return .unchanged }
            if isSame { isSure = false }
        }
        item = .key(record)
        return isSure ? .done : .likely
    }

    private mutating func remove() -> HistoryRow.Result {
        let result: HistoryRow.Result = item == nil ? (isSure ? .unchanged : .likely) : .done
        let wasSure = isSure
        item = nil
        isSure = true
        return result == .done && !wasSure ? .likely : result
    }

    /// A transaction is applied completely or not at all, which may depend on its other operations.
    private mutating func step(
        _ key: ByteString,
        _ transaction: Transaction,
        _ context: Context
    ) -> HistoryRow.Result? {
        let saved = self
        var results: [HistoryRow.Result] = []
        var isElsewhere = false
        for operation in transaction.operations {
            guard case .key(let operation) = operation, let plain = operation.plain,
                !plain.key.bytes.isEmpty
            else {
                isElsewhere = true
                continue
            }
            if let result = step(key, plain, context) {
                results.append(result)
            } else if plain.verb != .set, plain.verb != .delete, plain.verb != .deleteTree {
                isElsewhere = true
            }
        }
        guard !results.isEmpty else { return nil }
        let refusal = results.first { result in
            if case .refused = result { return true }
            return false
        }
        if let refusal {
            self = saved
            return refusal
        }
        if isElsewhere || results.contains(.likely) {
            isSure = false
            return .likely
        }
        return results.contains(.done) ? .done : .unchanged
    }

    // MARK: Znodes

    private mutating func stepZnode(
        _ path: ByteString,
        _ command: Command,
        _ context: Context
    ) -> HistoryRow.Result? {
        switch command {
        case .createZnode(let operation, _): return create(path, operation, context)
        case .setData(let operation, _):
            return operation.path == path ? setData(operation, context) : nil
        case .deleteZnode(let operation, _):
            return operation.path == path ? delete(operation) : nil
        case .setACL(let operation, _):
            return operation.path == path ? setACL(operation) : nil
        case .deleteContainer(let name): return name == path ? leave() : nil
        case .expireZnode(let name): return name == path ? expire(context) : nil
        case .deleteZnodeTree(let operation, _): return deleteTree(path, operation)
        case .closeSession(let command):
            let session = context.header.session
            guard owners.contains(session), !command.expired || command.term == context.term else {
                return nil
            }
            owners.removeAll { $0 == session }
            return owner == session ? leave() : .likely
        case .multi(let operations, _): return multi(path, operations, context)
        default: return nil
        }
    }

    private mutating func create(
        _ path: ByteString,
        _ operation: CreateOperation,
        _ context: Context
    ) -> HistoryRow.Result? {
        // The name of a sequential znode depends on the parent's state.
        guard operation.path == path, operation.flags & 2 == 0 else { return nil }
        if item != nil, isSure, operation.options.contains(.keepsExisting) { return .unchanged }
        var lifetime: Int64?
        if operation.flags == 5, case .timeToLive(let milliseconds) = operation.request {
            guard operation.options.contains(.allowsTimeToLive) else {
                return .refused("TTLs are off")
            }
            lifetime = milliseconds
        }
        let isEphemeral = operation.flags == 1
        let session = context.header.session
        if isEphemeral, item == nil || !isSure, !owners.contains(session) { owners.append(session) }
        if item != nil { return refused("already exists") }
        let time = context.header.timeMilliseconds
        item = .znode(
            ZnodeItem(
                path: path,
                stat: Stat(
                    czxid: context.index,
                    mzxid: context.index,
                    ctimeMilliseconds: time,
                    mtimeMilliseconds: time,
                    version: 0,
                    cversion: 0,
                    aversion: 0,
                    ephemeralOwner: isEphemeral ? session.value : 0,
                    dataLength: Int32(clamping: operation.data?.count ?? 0),
                    childCount: 0,
                    pzxid: context.index
                ),
                isContainer: operation.request == .container,
                timeToLiveMilliseconds: lifetime,
                acl: operation.acl,
                data: operation.data
            )
        )
        isSure = false
        return .likely
    }

    private mutating func setData(
        _ operation: SetDataOperation,
        _ context: Context
    ) -> HistoryRow.Result {
        guard case .znode(var znode) = item else { return refused("not found") }
        if let reason = znode.mismatch(version: operation.version, operation.conditions) {
            return refused(reason)
        }
        znode.stat.version &+= 1
        znode.stat.mzxid = context.index
        znode.stat.mtimeMilliseconds = context.header.timeMilliseconds
        znode.data = operation.data
        item = .znode(znode)
        isSure = false
        return .likely
    }

    private mutating func setACL(_ operation: SetACLOperation) -> HistoryRow.Result {
        guard case .znode(var znode) = item else { return refused("not found") }
        if operation.version != -1, operation.version != znode.stat.aversion {
            return refused("ACL version is \(znode.stat.aversion)")
        }
        znode.stat.aversion &+= 1
        znode.acl = operation.acl
        item = .znode(znode)
        isSure = false
        return .likely
    }

    private mutating func delete(_ operation: DeleteOperation) -> HistoryRow.Result {
        guard case .znode(let znode) = item else { return refused("not found") }
        if let reason = znode.mismatch(version: operation.version, operation.conditions) {
            return refused(reason)
        }
        return leave()
    }

    private mutating func expire(_ context: Context) -> HistoryRow.Result {
        guard case .znode(let znode) = item else { return refused("not found") }
        guard let lifetime = znode.timeToLiveMilliseconds,
            context.header.timeMilliseconds &- znode.stat.mtimeMilliseconds > lifetime
        else { return refused("not expired") }
        return leave()
    }

    private mutating func deleteTree(
        _ path: ByteString,
        _ operation: DeleteTreeOperation
    ) -> HistoryRow.Result? {
        operation.covers(path) && item != nil ? leave() : nil
    }

    private mutating func reverse(
        _ operation: ReversalOperation,
        _ context: Context
    ) -> HistoryRow.Result? {
        switch operation {
        case .restore(let wanted, let stamp, let tolerance):
            guard case .znode(var znode) = item else { return create(wanted.path, wanted, context) }
            let isPlaceholder = znode.stat.isPlaceholder && tolerance.contains(.placeholder)
            guard znode.stat.mzxid == stamp?.mzxid || isPlaceholder else {
                return tolerance.contains(.occupant) ? nil : refused("index does not match")
            }
            znode.acl = wanted.acl
            item = .znode(znode)
            return setData(SetDataOperation(path: wanted.path, data: wanted.data), context)
        case .restoreList(let path, let acl, _):
            return setACL(SetACLOperation(path: path, acl: acl))
        case .retract: return item == nil ? nil : leave()
        case .raiseSequence: return nil
        }
    }

    private mutating func leave() -> HistoryRow.Result {
        if item == nil { return refused("not found") }
        item = nil
        isSure = false
        return .likely
    }

    private mutating func multi(
        _ path: ByteString,
        _ operations: [MultiOperation],
        _ context: Context
    ) -> HistoryRow.Result? {
        let saved = self
        var isNamed = false
        for operation in operations {
            let result: HistoryRow.Result?
            switch operation {
            case .create(let operation): result = create(path, operation, context)
            case .setData(let operation):
                result = operation.path == path ? setData(operation, context) : nil
            case .delete(let operation): result = operation.path == path ? delete(operation) : nil
            case .deleteTree(let operation): result = deleteTree(path, operation)
            case .reversal(let operation):
                result = operation.path == path ? reverse(operation, context) : nil
            case .check, .checkMissing: result = nil
            }
            guard let result else { continue }
            isNamed = true
            if case .refused = result {
                self = saved
                return result
            }
        }
        return isNamed ? .likely : nil
    }
}

extension ZnodeItem {
    /// Why a write with this version and these conditions is refused; nil if they match.
    fileprivate func mismatch(version: Int32, _ conditions: WriteConditions) -> String? {
        if version != -1, version != stat.version { return "version is \(stat.version)" }
        guard let index = conditions.modifyIndex, index != stat.mzxid else { return nil }
        return "index does not match"
    }
}

extension KeyTransactionOperation {
    /// The equivalent write; nil for operations that only read or check.
    fileprivate var plain: KeyOperation? {
        let verbs: [KeyTransactionVerb: KeyVerb] = [
            .set: .set, .setIfUnchanged: .setIfUnchanged, .lock: .lock, .unlock: .unlock,
            .delete: .delete, .deleteTree: .deleteTree, .deleteIfUnchanged: .deleteIfUnchanged,
            .setIfMissing: .setIfUnchanged,
        ]
        return verbs[verb].map { plain in
            KeyOperation(
                verb: plain,
                key: key,
                value: value,
                flags: flags,
                index: index,
                session: session
            )
        }
    }
}
