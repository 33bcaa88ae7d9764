import Bytes
import ChangeRecords
import ConsulProtocol
import HTTP
import HistoryStore
import LogCommands
import NIOCore
import StateMachine
import ZooKeeperProtocol

/// The past versions that a client has sent as an `Excerpt` of a backup.
///
/// The client may have forged the excerpt, so it grants no right. Its names must lie in the
/// authorized selection. The current access lists decide what may be compared with it, and the
/// limits of ordinary writes apply.
struct ExcerptVersions {
    /// These three properties mean the same as in `PastVersions`.
    private(set) var target: UInt64 = 0
    private(set) var byName: [ByteString: PastVersion] = [:]
    private(set) var outerSequences: [ByteString: Int32] = [:]
    private let selector: ChangeSelector
    private let user: ReversalRights.ZnodeUser?
    /// The index of the last restore. Restored rows changed then, although they keep their old
    /// indexes.
    private let restoredAt: UInt64
    private var bytesLeft: Int

    /// A placeholder index for events at an unknown time before any preview.
    private static let longAgo: UInt64 = 0
    /// The estimated memory of a decoded entry of an access list, besides its text.
    private static let bytesPerListEntry = 128

    init(
        _ body: ByteBuffer,
        of selector: ChangeSelector,
        by user: ReversalRights.ZnodeUser?,
        limits: ConsulLimits,
        in view: borrowing StateView
    ) throws {
        (self.selector, self.user) = (selector, user)
        let restores = try view.summary.restores
        restoredAt = selector.kind == .key ? restores.index : restores.znodesIndex
        bytesLeft = limits.reversalHeldBytesMax
        let head: Excerpt.Head
        do {
            head = try Excerpt.read(body.readableBytesSpan, of: selector.kind) { item, head in
                try view.spend(steps: ReversalPlan.stepsPerName)
                try add(item, of: head)
            }
        } catch let error as BytesError {
            throw Response.text(400, "the body is not an excerpt of a backup: \(error)")
        }
        target = head.index
        if case .prefix(let prefix) = selector { try addKeys(below: prefix.bytes, head, in: view) }
        if case .subtree(let root) = selector {
            try addZnodes(from: root.bytes, in: view)
            try addCounter(head.outerSequence, above: root, in: view)
        }
    }

    /// An item counts as deleted until it is found in the state.
    private mutating func add(_ item: Excerpt.Item, of head: Excerpt.Head) throws {
        let (name, kind) = (item.name.bytes, selector.kind)
        guard selector.matches(kind, name: name.rawSpan), head.covers(item.name),
            kind == .key ? !name.isEmpty : ZnodeWalk.isValid(path: name)
        else { throw Response.text(400, "the excerpt has a name that is invalid or not selected") }
        var past = PastVersion(index: Self.longAgo, content: item.content, changedAt: restoredAt)
        (past.createIndex, past.deletedAt) = (item.createIndex, Self.longAgo)
        past.isOfSession = item.isOfSession || ZnodeKind(owner: item.revival.owner) == .ephemeral
        if kind == .znode {
            (past.owner, past.accessList) = (item.revival.owner, item.accessList)
            (past.version, past.sequence) = (item.revival.version, item.revival.sequence)
            for entry in item.accessList {
                let text = entry.identity.scheme.bytes.count + entry.identity.id.bytes.count
                bytesLeft -= text + Self.bytesPerListEntry
            }
        }
        bytesLeft -= name.count + PastVersions.bytesPerName + (item.content.value?.count ?? 0)
        try requireRoom()
        byName[item.name] = past
    }

    private func requireRoom() throws(Response) {
        if bytesLeft < 0 { throw Response.tooLargeForReversal }
    }

    // MARK: What exists now

    private mutating func addPresent(_ name: ByteString, created: UInt64, modified: UInt64) {
        let known = byName[name]
        if known == nil { bytesLeft -= name.bytes.count + PastVersions.bytesPerName }
        var past = known ?? PastVersion(changedAt: restoredAt)
        past.changedAt = max(past.changedAt, modified)
        if past.createIndex == created { past.deletedAt = nil }
        byName[name] = past
    }

    private mutating func addKeys(
        below prefix: [UInt8],
        _ head: Excerpt.Head,
        in view: borrowing StateView
    ) throws {
        let start = head.start.bytes
        guard start.isEmpty || start.starts(with: prefix) else {
            throw Response.text(400, "the excerpt begins outside the prefix")
        }
        try view.forEachKey(prefix: prefix.rawSpan, from: start) { key throws(StateError) in
            let name = ByteString(copying: key.key)
            if name < head.start { return .next }
            guard head.covers(name), bytesLeft >= 0 else { return .stop }
            addPresent(name, created: key.createIndex, modified: key.modifyIndex)
            return .next
        }
        try requireRoom()
    }

    /// Adds the existing znodes. Each must be readable, since even a comparison reveals its data.
    private mutating func addZnodes(from root: [UInt8], in view: borrowing StateView) throws {
        guard let user else { return }
        var check = AccessCheck(identities: user.identities, client: user.address)
        let walk = ZnodeWalk(root: root, depthMax: .max)
        var next: [UInt8]? = root
        while let path = next {
            try view.spend(steps: ReversalPlan.stepsPerName)
            guard let znode = try view.znode(path.rawSpan) else { break }
            let (name, stat) = (ByteString(path), znode.stat)
            // The error may name this znode: its parent was visited first and is readable.
            guard try check.allows(.read, by: znode.acl, in: view) else {
                throw ZnodeResponses.failure(.noAuth, at: name)
            }
            addPresent(name, created: stat.czxid, modified: stat.mzxid)
            try requireRoom()
            if let past = byName[name] {
                if try !check.allows(.admin, by: znode.acl, in: view) { byName[name]?.version = 0 }
                if past.sequence > stat.nextSequence {
                    try raiseCounter(of: name, to: past.sequence, under: znode.acl, in: view)
                } else if past.deletedAt == nil {
                    // The present counter is high enough, so no number was used twice.
                    byName[name]?.sequence = 0
                }
            }
            next = try walk.next(after: path, descends: stat.childCount > 0, in: view)
        }
    }

    private mutating func addCounter(
        _ sequence: Int32,
        above root: ByteString,
        in view: borrowing StateView
    ) throws {
        let above = ZnodeWalk.parent(of: root.bytes)
        guard ZnodePaths.sequence(of: root) != nil, let parent = try view.znode(above.rawSpan),
            sequence > parent.stat.nextSequence
        else { return }
        try raiseCounter(of: ByteString(above), to: sequence, under: parent.acl, in: view)
    }

    private mutating func raiseCounter(
        of path: ByteString,
        to sequence: Int32,
        under list: ACLID,
        in view: borrowing StateView
    ) throws {
        let needed: Permissions =
            sequence > ConsulLimits.raisedSequenceMax ? .admin : [.create, .admin]
        guard try user?.allows(needed, by: view.aclEntries(list)) == true else {
            throw ZnodeResponses.failure(.noAuth, at: path)
        }
        outerSequences[path] = sequence
    }

    // MARK: Since the preview

    /// Adds the changes since the preview from the history, as far as it has them. The state shows
    /// when a value was written, but not deletions or new access lists.
    mutating func addChanges(
        after preview: UInt64,
        from walk: HistoryWalk,
        in view: borrowing StateView
    ) throws {
        let (selector, end) = (self.selector, try view.summary.clientIndex)
        let start = max(preview, walk.history.oldest)
        guard walk.history.isOn, start < end else { return }
        do {
            try walk.forEachChange(after: start, through: end, concerning: selector, in: view) {
                (change: borrowing ChangeView) in
                if selector.matches(change) { try add(change, after: preview) }
            }
        } catch let gap as Response where gap.head.status == 410 {
            // A rewind from a backup must work even if the history has a gap.
        }
    }

    private mutating func add(_ change: borrowing ChangeView, after preview: UInt64) throws {
        try user?.requireReading(by: try change.accessList())
        let name = ByteString(copying: change.name)
        byName[name]?.changedAt = change.index
        guard change.action == .delete else { return }
        if case .znode(let deleted) = try change.decoded().subject {
            byName[ZnodePaths.parent(of: name)]?.childDeletedAt = change.index
            let isStandIn = deleted.stat.czxid > preview || deleted.stat.isPlaceholder
            if isStandIn, deleted.stat.czxid != byName[name]?.createIndex { return }
        }
        if byName[name]?.deletedAt == Self.longAgo { byName[name]?.deletedAt = change.index }
    }

    // MARK: Limits

    /// Refuses a plan with a write that this server would refuse by any other route.
    static func requireWritable(_ plan: ReversalPlan, limits: ConsulLimits, policy: WritePolicy)
        throws(Response)
    {
        for step in plan.steps where step.action != .delete {
            guard let fault = fault(of: step, by: plan.versions.user, limits, policy) else {
                continue
            }
            let advice = "give the servers the settings with which it was written"
            let name = ByteString(Array(step.name.bytes.prefix(limits.keyBytesMax)))
            throw .refusal(400, "\(fault), so nothing was changed; \(advice)", names: [name])
        }
    }

    private static func fault(
        of step: ReversalPlan.Step,
        by user: ReversalRights.ZnodeUser?,
        _ limits: ConsulLimits,
        _ policy: WritePolicy
    ) -> String? {
        let (name, value) = (step.name.bytes.count, step.past.content?.value?.count ?? 0)
        guard let user else {
            return name > limits.keyBytesMax || value > limits.valueBytesMax ? "is too large" : nil
        }
        if name + value > limits.znodeRequestBytesMax { return "is too large" }
        if case .timeToLive = ZnodeKind(owner: step.owner), step.owner != step.present?.owner,
            !policy.allowsTimeToLive
        {
            return "has a TTL, which needs --extended-types-enabled"
        }
        guard step.action == .create || step.aspects.contains(.list) else { return nil }
        let isAccepted = !user.lists.provable(step.past.accessList ?? []).isEmpty
        return isAccepted ? nil : "has an access list that this server does not accept"
    }
}
