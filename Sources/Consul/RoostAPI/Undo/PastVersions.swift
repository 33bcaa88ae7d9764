import Bytes
import ChangeRecords
import ConsulProtocol
import HTTP
import HistoryStore
import LogCommands
import StateMachine

/// What a key or znode was at the moment to which a reversal returns.
struct PastVersion {
    /// The version's ModifyIndex or mzxid; nil if the key or znode did not exist.
    var index: UInt64?
    /// The version's value; nil while it is still to be looked up.
    var content: PreviousValue?
    /// Whether only the znode's access list has changed since. The records of those changes lack
    /// the data.
    var isDataUnchanged = false
    /// Whether a session held the key or owned the znode.
    var isOfSession = false
    /// The index of the last change after this version.
    var changedAt: UInt64
    /// The index at which this key or znode was deleted, even if its name was reused later.
    var deletedAt: UInt64?
    /// Whether the last change since is a deletion.
    var isGone = false
    /// The znode's past kind as stored, or nil if the kind has not changed.
    var owner: Int64?
    /// The highest counters of the znodes that have been deleted at the path since.
    var version: Int32 = 0
    var sequence: Int32 = 0
    /// A znode's past access list; nil while it is not known.
    var accessList: [ACLEntry]?
    /// The list with which the znode was deleted, if that may be another.
    var lastList: [ACLEntry]?
    /// The index of the last deletion of a child, which may have made this znode deletable.
    var childDeletedAt: UInt64 = 0
    /// The CreateIndex or czxid, if the version comes from a backup.
    var createIndex: UInt64?
}

/// The past versions of all that a reversal concerns, gathered from history or from a backup.
///
/// A name's first change after the moment tells what was before: it carries the value, or the index
/// of the change that wrote it.
struct PastVersions {
    private(set) var kind = ChangeKind.key
    /// The index of the state to which the reversal returns.
    private(set) var target: UInt64 = 0
    private(set) var byName: [ByteString: PastVersion] = [:]
    /// The counterpart of `PastVersion.sequence` for the parents that are outside the scope.
    private(set) var outerSequences: [ByteString: Int32] = [:]
    /// Whether the reversed changes only replaced access lists, so that no data needs to be read.
    private(set) var isOfLists = false
    private(set) var user: ReversalRights.ZnodeUser?
    /// How many keys or znodes without a session were created since, and deleted again.
    private(set) var transientCount = 0
    private var heldBytes = 0
    private let isUndo: Bool
    private let isOnlyMissing: Bool
    private let walk: HistoryWalk
    private let rights: ReversalRights
    private let limits: ConsulLimits

    init(
        for request: ReversalRequest,
        from walk: HistoryWalk,
        rights: ReversalRights,
        limits: ConsulLimits,
        in view: borrowing StateView
    ) throws {
        self.walk = walk
        self.rights = rights
        self.limits = limits
        (isUndo, isOnlyMissing) = (request.isUndo, request.isOnlyMissing)
        switch request.scope {
        case .entry(let entries): try gather(entries, in: view)
        case .selection(let selector, let moment): try gather(selector, since: moment, in: view)
        case .excerpt(let selector, let body):
            kind = selector.kind
            if kind == .znode { user = try rights.znodeUser() }
            var sent = try ExcerptVersions(body, of: selector, by: user, limits: limits, in: view)
            try sent.addChanges(after: request.previewIndex ?? .max, from: walk, in: view)
            (target, outerSequences) = (sent.target, sent.outerSequences)
            byName = isOnlyMissing ? sent.byName.filter { $1.deletedAt != nil } : sent.byName
            return
        }
        if !isOfLists {
            try readUnchangedData(in: view)
            try lookUpContents(in: view)
        }
        if kind == .znode { try lookUpLists(in: view) }
    }

    /// The lowest number for the next sequential child, given the deleted znodes of this path.
    func sequence(at path: ByteString) -> Int32 {
        byName[path]?.sequence ?? outerSequences[path] ?? 0
    }

    /// Whether the sequence number in this name came from a deleted parent, so that a new parent
    /// could give it out again.
    func hasReusableNumber(_ path: ByteString) -> Bool {
        guard kind == .znode, let number = ZnodePaths.sequence(of: path) else { return false }
        return number < sequence(at: ZnodePaths.parent(of: path))
    }

    // MARK: Scopes

    private mutating func gather(
        _ selector: ChangeSelector,
        since moment: ReversalRequest.PastPoint,
        in view: borrowing StateView
    ) throws {
        kind = selector.kind
        if kind == .znode { user = try rights.znodeUser() }
        switch moment {
        case .index(let index): target = try Self.existing(index, in: view)
        case .time(let time): target = try walk.index(at: time, in: view)
        }
        switch selector {
        case .znode(let path), .subtree(let path): outerSequences[ZnodePaths.parent(of: path)] = 0
        case .key, .prefix, .service: break
        }
        let (walk, end) = (self.walk, try view.summary.clientIndex)
        if kind == .znode {
            isOfLists = try walk.hasOnlyLists(after: target, through: end, of: selector, in: view)
            user = try rights.znodeUser(forLists: isOfLists)
        }
        try walk.forEachChange(after: target, through: end, concerning: selector, in: view) {
            (change: borrowing ChangeView) in
            if selector.matches(change) { try add(change) } else { try noteOuter(change) }
        }
        if isOnlyMissing { byName = byName.filter { $1.deletedAt != nil } }
        // As for reads of history, the selected znode's ancestors need not be readable.
        try requireReadingToday(in: view) { path in
            let bytes = path.bytes
            return selector.matches(.znode, name: bytes.rawSpan)
        }
    }

    private mutating func gather(_ entries: EntryRanges, in view: borrowing StateView) throws {
        _ = try Self.existing(entries.last, in: view)
        target = entries.first - 1
        var (kinds, firstChanges) = (Set<ChangeKind>(), [ByteString: UInt64]())
        let walk = self.walk
        isOfLists = true
        for range in entries.ranges where isOfLists {
            let (start, end) = (range.lowerBound - 1, range.upperBound)
            isOfLists = try walk.hasOnlyLists(after: start, through: end, of: nil, in: view)
        }
        for range in entries.ranges {
            let (start, end) = (range.lowerBound - 1, range.upperBound)
            try walk.forEachChange(after: start, through: end, concerning: nil, in: view) {
                (change: borrowing ChangeView) in
                kinds.insert(change.kind)
                if change.kind == .service { return }
                guard !kinds.isSuperset(of: [.key, .znode]) else {
                    throw Response.text(400, "keys and znodes must be undone separately")
                }
                kind = change.kind
                let name = ByteString(copying: change.name)
                if kind == .key { try rights.requireWriting(key: name) }
                if kind == .znode, user == nil { user = try rights.znodeUser(forLists: isOfLists) }
                if change.index > entries.first, byName[name] == nil {
                    firstChanges[name] = change.index
                }
                try add(change)
                if byName[name] == nil { firstChanges[name] = nil }
            }
        }
        guard !kinds.isSubset(of: [.service]) else {
            throw Response.text(404, "\(entries.name) changed no key and no znode")
        }
        guard !kinds.contains(.service) else {
            let advice = "which cannot be undone; rewind its keys"
            throw Response.text(400, "\(entries.name) also changed services, \(advice)")
        }
        try requireReadingToday(in: view) { _ in true }
        if isOnlyMissing { byName = byName.filter { $1.isGone } }
        if kind == .znode {
            for parent in byName.keys.map(ZnodePaths.parent) where byName[parent] == nil {
                outerSequences[parent] = 0
            }
        }
        try refuseChanges(besides: entries, since: firstChanges, in: view)
    }

    /// Throws unless the current access lists let the client read the znodes and their ancestors.
    /// Call it before any name is revealed.
    private func requireReadingToday(
        in view: borrowing StateView,
        where counts: (ByteString) -> Bool
    ) throws {
        guard let user, !user.isManagement else { return }
        var check = AccessCheck(identities: user.identities, client: user.address)
        let paths = ZnodePaths.ancestors(of: byName.keys).union(byName.keys)
        for path in paths.sorted() where counts(path) {
            let bytes = path.bytes
            guard let znode = try view.znode(bytes.rawSpan) else { continue }
            guard try check.allows(user.reading, by: znode.acl, in: view) else {
                if isUndo || isOfLists { throw user.denial }
                // Parents were checked first, so the client may see this name.
                throw ZnodeResponses.failure(.noAuth, at: path)
            }
        }
    }

    private static func existing(_ index: UInt64, in view: borrowing StateView) throws -> UInt64 {
        let newest = try view.summary.clientIndex
        guard index > newest else { return index }
        throw Response.text(400, "there is no entry \(index) yet; the newest is \(newest)")
    }

    /// An undo must not take back what others have done since.
    /// - Parameter firstChanges: the entry that first changed each name, unless it is the first.
    private mutating func refuseChanges(
        besides entries: EntryRanges,
        since firstChanges: [ByteString: UInt64],
        in view: borrowing StateView
    ) throws {
        let index = entries.first
        let selector = Self.selector(covering: byName.keys, of: kind)
        // Seeing a name needs the right to list its parent, even if the parent was deleted since.
        let above = user?.isManagement == false ? ZnodePaths.ancestors(of: byName.keys) : []
        var changed: Set<ByteString> = []
        let deleted = Set(byName.filter { $1.isGone }.keys)
        let (walk, end) = (self.walk, try view.summary.clientIndex)
        try walk.forEachChange(after: index, through: end, concerning: selector, in: view) {
            (change: borrowing ChangeView) in
            guard change.kind == kind, !entries.contains(change.index) else { return }
            let name = ByteString(copying: change.name)
            if above.contains(name) { try user?.requireReading(by: try change.accessList()) }
            guard let past = byName[name] else { return try noteOuter(change) }
            if change.index < past.changedAt {
                if change.index > firstChanges[name] ?? index { changed.insert(name) }
                return
            }
            if deleted.contains(name) {
                // What a session owned is not brought back, so its client is free to have created
                // it again.
                if past.isOfSession { return }
                if isOnlyMissing { return try add(change) }
            }
            if kind == .znode, case .znode(let later) = try change.decoded().subject {
                if isOfLists, change.action == .set, later.former == nil { return }
                let isPlaceholder = later.stat.isPlaceholder && !hasReusableNumber(name)
                if deleted.contains(name), isPlaceholder { return try add(change) }
            }
            changed.insert(name)
        }
        if changed.isEmpty { return }
        throw Response.refusal(
            409,
            "changed again after entry \(index), so nothing was undone; "
                + "a rewind to index \(target) would take those changes back too",
            names: Array(changed),
            missingHelps: !deleted.isSubset(of: changed)
        )
    }

    // MARK: Changes

    private mutating func add(_ change: borrowing ChangeView) throws {
        let name = ByteString(copying: change.name)
        // A change of only the access list needs no right here, because a rewind shows no data of
        // it.
        if let user, !user.isManagement,
            try isUndo || change.action != .acl || change.former() == nil
        {
            try user.requireReading(by: try change.accessList())
        }
        var past = try byName[name] ?? version(before: change)
        (past.changedAt, past.isGone) = (change.index, change.action == .delete)
        if past.owner == nil { past.owner = try change.former()?.owner }
        if past.isDataUnchanged, change.action != .acl,
            case .znode(let replacing) = try change.decoded().subject
        {
            (past.isDataUnchanged, past.content) = (false, replacing.previous)
            try hold(bytes: past.byteCount)
        }
        guard change.action == .delete else { return byName[name] = past }
        if kind == .znode { byName[ZnodePaths.parent(of: name)]?.childDeletedAt = change.index }
        guard past.index != nil else {
            // The name was created and deleted again. Forget it, since locks make millions of
            // these.
            if isOnlyMissing, try !Self.isOfSession(deletedBy: change) { transientCount += 1 }
            heldBytes -= name.bytes.count + Self.bytesPerName
            return byName[name] = nil
        }
        past.deletedAt = past.deletedAt ?? change.index
        if kind == .znode, case .znode(let deleted) = try change.decoded().subject {
            heldBytes -= past.byteCount
            past.note(deleted)
            try hold(bytes: past.byteCount)
        }
        byName[name] = past
    }

    private static func isOfSession(deletedBy change: borrowing ChangeView) throws -> Bool {
        guard case .znode(let deleted) = try change.decoded().subject else {
            return change.wasLocked
        }
        return deleted.stat.isOfEphemeral
    }

    private mutating func noteOuter(_ change: borrowing ChangeView) throws {
        guard change.kind == .znode, change.action == .delete else { return }
        let name = ByteString(copying: change.name)
        guard let known = outerSequences[name],
            case .znode(let deleted) = try change.decoded().subject
        else { return }
        outerSequences[name] = max(known, deleted.stat.nextSequence)
    }

    private mutating func version(before change: borrowing ChangeView) throws -> PastVersion {
        var past = PastVersion(changedAt: change.index)
        switch try change.decoded().subject {
        case .key(let key) where key.previousIndex != 0:
            (past.index, past.content) = (key.previousIndex, key.previous)
            past.isOfSession = change.wasLocked
        case .znode(let znode) where change.action != .create:
            (past.index, past.content) = (znode.previousIndex, znode.previous)
            if change.action != .acl {
                past.accessList = znode.accessList
            } else if znode.lacksData {
                past.isDataUnchanged = true
            } else {
                past.content = PreviousValue(value: znode.data, flags: 0)
            }
            if let list = znode.former?.accessList {
                if !isOfLists { try user?.requireReading(by: list) }
                past.accessList = list
            }
            past.isOfSession = znode.stat.isOfEphemeral
        default: break
        }
        try hold(bytes: change.name.byteCount + Self.bytesPerName + past.byteCount)
        return past
    }

    /// The estimated memory for each name in this table, and later in the plan.
    static let bytesPerName = 256

    private mutating func hold(bytes: Int) throws(Response) {
        heldBytes += bytes
        if heldBytes > limits.reversalHeldBytesMax { throw Response.tooLargeForReversal }
    }

    // MARK: Older versions

    private mutating func readUnchangedData(in view: borrowing StateView) throws {
        for name in byName.filter(\.value.isDataUnchanged).keys {
            let path = name.bytes
            guard let znode = try view.znode(path.rawSpan) else { continue }
            try hold(bytes: znode.dataBytes)
            let data = try view.data(of: znode)
            byName[name]?.content = PreviousValue(value: data, flags: 0)
        }
    }

    /// Finds the values that no change has carried, in the changes that wrote them.
    private mutating func lookUpContents(in view: borrowing StateView) throws {
        // A snapshot's indexes may be those of another cluster.
        let restored = try view.summary.restores.index
        let indexes = Set(byName.values.compactMap { $0.lacksContent ? $0.index : nil })
        let walk = self.walk
        try walk.forEachChange(near: indexes.filter { $0 > restored }.sorted(), in: view) {
            (change: borrowing ChangeView) in
            guard change.kind == kind, change.action != .delete, change.index > restored,
                indexes.contains(change.index)
            else { return }
            let name = ByteString(copying: change.name)
            guard var past = byName[name], past.index == change.index else { return }
            heldBytes -= past.byteCount
            try user?.requireReading(by: try change.accessList())
            past.adopt(try change.decoded().subject)
            try hold(bytes: past.byteCount)
            byName[name] = past
        }
        let missing = byName.filter { $0.value.lacksContent }.map(\.key)
        if missing.isEmpty { return }
        throw Response.refusal(
            410,
            "the history no longer has the old value, so nothing was changed; "
                + Response.backupAdvice,
            names: missing
        )
    }

    /// Finds the unknown access lists in earlier history. Below level 8 the record of a new list
    /// lacks the old one, which any earlier change has.
    private mutating func lookUpLists(in view: borrowing StateView) throws {
        let unknown = Set(byName.filter { $1.index != nil && $1.accessList == nil }.keys)
        if unknown.isEmpty { return }
        let start = max(walk.history.oldest, try view.summary.restores.znodesIndex)
        let (walk, selector) = (self.walk, Self.selector(covering: unknown, of: kind))
        try walk.forEachChange(after: start, through: target, concerning: selector, in: view) {
            (change: borrowing ChangeView) in
            guard selector.matches(change) else { return }
            let name = ByteString(copying: change.name)
            guard unknown.contains(name) else { return }
            let list = try change.accessList()
            byName[name]?.accessList = list
        }
        // Reading the old data needs permission from the old access list.
        for name in unknown where !isOfLists {
            if let list = byName[name]?.accessList { try user?.requireReading(by: list) }
        }
    }

    private static func selector(covering names: some Collection<ByteString>, of kind: ChangeKind)
        -> ChangeSelector
    {
        let common = ByteString(names.commonPrefix)
        return kind == .key ? .prefix(common) : .subtree(ZnodePaths.parent(of: common))
    }
}

extension PastVersion {
    fileprivate var byteCount: Int {
        let entries = (accessList ?? []) + (lastList ?? [])
        return entries.reduce(content?.value?.count ?? 0) { $0 + $1.identity.id.bytes.count }
    }

    fileprivate var lacksContent: Bool { index != nil && content == nil && !isOfSession }

    /// Takes the value from a change. If an entry wrote the name several times, the last wins.
    fileprivate mutating func adopt(_ subject: ChangeEvent.Subject) {
        switch subject {
        case .key(let change):
            guard let version = change.version else { return }
            content = PreviousValue(value: version.value, flags: version.flags)
            isOfSession = !version.session.bytes.isEmpty
        case .znode(let version): content = PreviousValue(value: version.data, flags: 0)
        case .service: return
        }
    }

    /// Records a deletion at the path. The first one gives the znode's kind. Counters must not fall
    /// behind those of any later znode there, and different data must get a different version.
    fileprivate mutating func note(_ deleted: ZnodeVersion) {
        let stat = deleted.stat
        owner = owner ?? stat.ephemeralOwner
        if deleted.accessList != accessList { lastList = deleted.accessList }
        version = max(version, stat.mzxid == index ? stat.version : stat.version &+ 1)
        sequence = max(sequence, stat.nextSequence)
    }
}

enum ZnodePaths {
    static func parent(of path: ByteString) -> ByteString {
        ByteString(ZnodeWalk.parent(of: path.bytes))
    }

    /// The ten digits with which ZooKeeper ends a sequential name.
    static func sequence(of path: ByteString) -> Int32? {
        let digits = path.bytes.suffix(10)
        guard digits.count == 10, digits.allSatisfy({ (48...57).contains($0) }) else { return nil }
        return Int32(String(decoding: digits, as: UTF8.self))
    }

    /// The paths above these, up to the root.
    static func ancestors(of paths: some Sequence<ByteString>) -> Set<ByteString> {
        var found: Set<ByteString> = []
        for path in paths {
            var above = parent(of: path)
            while found.insert(above).inserted { above = parent(of: above) }
        }
        return found
    }
}
