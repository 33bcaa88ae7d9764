import Bytes
import ChangeRecords
import HTTP
import LogCommands
import StateMachine

/// The writes that bring keys or znodes back to their past versions. Each is conditional on the
/// view in which it was planned.
struct ReversalPlan {
    struct Step {
        let name: ByteString
        var past: PastVersion
        let present: Present?
        /// How the past and present versions differ; empty unless both exist.
        var aspects: Aspects = []
        var hasReusableNumber = false

        /// Whether the step creates, sets or deletes.
        var action: ChangeAction { present == nil ? .create : past.index == nil ? .delete : .set }
        /// The kind that a znode gets, as stored.
        var owner: Int64 { past.owner ?? present?.owner ?? 0 }

        /// Whether the old children can be restored below the znode that has this name now. If the
        /// sequence number was reusable, that znode is an unrelated one.
        var takesOldChildren: Bool { present?.isOfSession == false && !hasReusableNumber }

        /// Whether the step may overwrite an empty znode that a client made in place of the deleted
        /// one. It may not if the sequence number was reusable, or if a new access list protects
        /// the znode.
        var fillsPlaceholder: Bool {
            past.deletedAt != nil && present?.stat?.isPlaceholder == true && !hasReusableNumber
                && (present?.acl == .open || !aspects.contains(.list))
        }
    }

    /// The ways in which a key or znode can differ from its past version.
    struct Aspects: OptionSet {
        let rawValue: UInt8

        static let content = Aspects(rawValue: 1)
        /// A znode's kind, or whether a key is locked.
        static let kind = Aspects(rawValue: 2)
        static let list = Aspects(rawValue: 4)
        static let sequence = Aspects(rawValue: 8)
    }

    /// A key or znode that differs from its past version, but is left unchanged.
    struct Skip {
        let name: ByteString
        let reason: String
    }

    /// The current state of a key or znode.
    struct Present {
        var createIndex: UInt64
        var modifyIndex: UInt64
        var isOfSession: Bool
        var stat: Stat?
        var owner: Int64 = 0
        var acl = ACLID.open
    }

    let versions: PastVersions
    let request: ReversalRequest
    /// The steps, sorted by name, so parents come before their children.
    private(set) var steps: [Step] = []
    private(set) var skips: [Skip] = []
    /// The znodes that keep a later access list, rather than get the backup's.
    private(set) var keptLists: [ByteString] = []
    private var conflicts: [ByteString] = []
    /// The paths above the znodes that had been deleted at the time of the preview.
    private var neededParents: Set<ByteString> = []
    /// Deleted znodes that are not restored, such as finished jobs, and their descendants.
    private var abandoned: Set<ByteString> = []

    var kind: ChangeKind { versions.kind }
    private var previewIndex: UInt64 { request.previewIndex ?? .max }

    /// The `StepBudget` steps charged for sorting, comparing and encoding one name.
    static let stepsPerName = 2_000

    init(_ versions: PastVersions, for request: ReversalRequest, in view: borrowing StateView)
        throws
    {
        self.versions = versions
        self.request = request
        try view.spend(steps: versions.byName.count * Self.stepsPerName)
        if kind == .znode, let preview = request.previewIndex {
            let deleted = versions.byName.filter {
                !$1.isOfSession && $1.deletedAt ?? .max <= preview
            }
            neededParents = ZnodePaths.ancestors(of: deleted.keys)
        }
        noteTransients()
        for (name, past) in versions.byName.sorted(by: { $0.key < $1.key }) {
            if !abandoned.isEmpty, abandoned.contains(ZnodePaths.parent(of: name)) {
                abandoned.insert(name)
            }
            if let step = try difference(of: name, from: past, in: view) { add(step) }
        }
        guard conflicts.isEmpty else {
            let message =
                "changed since the preview, so nothing was changed; "
                + "look at it again, or rewind a narrower path"
            let helps = steps.contains { $0.action == .create }
            throw Response.refusal(409, message, names: conflicts, missingHelps: helps)
        }
        guard kind == .znode else { return }
        if request.hasExcerpt { try settleBackupLists(in: view) }
        try keepUnwritableLists(in: view)
        try requireOldLists()
        try keepOccupiedParents()
        try requireParents(in: view)
        steps.removeAll { $0.action == .set && $0.aspects.isEmpty }
    }

    /// Reports what was created after the chosen moment and deleted again. A client that wants it
    /// back has chosen too early a moment.
    private mutating func noteTransients() {
        guard versions.transientCount > 0, case .selection(let selector, _) = request.scope else {
            return
        }
        switch selector {
        case .key(let name), .prefix(let name), .znode(let name), .subtree(let name):
            let reason =
                "what was created after that moment and deleted again (\(versions.transientCount))"
            skips.append(Skip(name: name, reason: reason))
        case .service: break
        }
    }

    // MARK: Comparing

    func content(of name: ByteString, in view: borrowing StateView) throws -> PreviousValue? {
        let bytes = name.bytes
        if kind == .key {
            guard let entry = try view.key(bytes.rawSpan) else { return nil }
            let key = try view.record(of: entry)
            return PreviousValue(value: key.value, flags: key.flags)
        }
        guard let znode = try view.znode(bytes.rawSpan) else { return nil }
        let data = try view.data(of: znode)
        return PreviousValue(value: znode.dataIsNull ? nil : data, flags: 0)
    }

    private func present(_ name: ByteString, in view: borrowing StateView) throws -> Present? {
        let bytes = name.bytes
        if kind == .key {
            guard let key = try view.key(bytes.rawSpan) else { return nil }
            return Present(
                createIndex: key.createIndex,
                modifyIndex: key.modifyIndex,
                isOfSession: key.session.byteCount > 0
            )
        }
        guard let znode = try view.znode(bytes.rawSpan) else { return nil }
        let stat = znode.stat
        return Present(
            createIndex: stat.czxid,
            modifyIndex: stat.mzxid,
            isOfSession: stat.isOfEphemeral,
            stat: stat,
            owner: znode.owner,
            acl: znode.acl
        )
    }

    /// The step that restores the past version; nil if the present one does not differ.
    private func difference(
        of name: ByteString,
        from past: PastVersion,
        in view: borrowing StateView
    ) throws -> Step? {
        var step = Step(name: name, past: past, present: try present(name, in: view))
        step.hasReusableNumber = versions.hasReusableNumber(name)
        guard let present = step.present else { return past.index == nil ? nil : step }
        if past.index == nil { return step }
        if !versions.isOfLists, try content(of: name, in: view) != past.content {
            step.aspects.insert(.content)
        }
        let isSameKind = ZnodeKind(owner: step.owner) == ZnodeKind(owner: present.owner)
        if !isSameKind || present.isOfSession != past.isOfSession { step.aspects.insert(.kind) }
        if let stat = present.stat {
            if try view.aclEntries(present.acl) != past.accessList { step.aspects.insert(.list) }
            if stat.nextSequence < past.sequence { step.aspects.insert(.sequence) }
        }
        // A new sequential znode is unrelated to the old one, even if name and data are equal.
        let givesWay = request.isOnlyMissing || present.createIndex > previewIndex
        let isTaken = givesWay && step.hasReusableNumber
        return step.aspects.isEmpty && !isTaken ? nil : step
    }

    // MARK: Deciding

    private mutating func add(_ step: Step) {
        if abandoned.contains(step.name) {
            skips.append(Skip(name: step.name, reason: "a znode above it does not return"))
        } else if !versions.isOfLists, let reason = reasonToLeave(step) ?? reasonToGiveWay(step) {
            if kind == .znode, step.past.deletedAt != nil, !step.takesOldChildren {
                abandoned.insert(step.name)
            }
            skips.append(Skip(name: step.name, reason: reason))
        } else if isUnseen(step) {
            conflicts.append(step.name)
        } else {
            steps.append(step)
        }
    }

    private func reasonToLeave(_ step: Step) -> String? {
        if step.present?.isOfSession == true {
            // Changing a locked key would take the lock from its holder.
            if kind == .key { return "it is locked" }
            if step.action == .delete || step.past.isOfSession { return "it is ephemeral" }
        }
        if step.aspects == .list, step.past.accessList == nil {
            return "the history no longer has its old access list"
        }
        // The undo of an import takes its quotas back too.
        if request.isUndo, kind == .znode, step.action != .create,
            (step.name.bytes + "/".utf8).starts(with: "/zookeeper/quota/".utf8)
        {
            return nil
        }
        return Self.reasonNotToReturn(step.name, of: kind, wasOfSession: step.past.isOfSession)
    }

    static func reasonNotToReturn(_ name: ByteString, of kind: ChangeKind, wasOfSession: Bool)
        -> String?
    {
        // Without its session, the key of a lock would name a leader for ever.
        if wasOfSession { return kind == .key ? "it was locked" : "it was ephemeral" }
        // The key that lists a semaphore's holders has no session.
        if kind == .key, ZnodeWalk.name(of: name.bytes) == ConsulLocks.recordName {
            return "it is the record of a lock or semaphore"
        }
        let bytes = name.bytes
        let isOfServers = ChangeSelector.subtree("/zookeeper").matches(kind, name: bytes.rawSpan)
        return isOfServers ? "the servers keep /zookeeper" : nil
    }

    /// Why the step yields to a client's newer change, if it does. Clients keep adding and removing
    /// the children of queues and locks, so treating that as a conflict would fail every attempt.
    private func reasonToGiveWay(_ step: Step) -> String? {
        if request.isOnlyMissing, let present = step.present, !step.fillsPlaceholder {
            let end = present.owner == 0 ? "" : ", and is not persistent"
            return "a newer \(kind.rawValue) has its name\(end)"
        }
        let isItem = kind == .znode && ZnodePaths.sequence(of: step.name) != nil
        if step.present?.createIndex ?? 0 > previewIndex, step.action == .delete || isItem {
            return "it was created after the preview"
        }
        if step.action == .delete, step.past.childDeletedAt > previewIndex {
            return "its children have changed since the preview"
        }
        if step.past.deletedAt ?? 0 > previewIndex, !neededParents.contains(step.name),
            request.isOnlyMissing || isItem || step.owner != 0
        {
            return "it was deleted after the preview"
        }
        return nil
    }

    /// Whether the step would reverse a change that the preview did not show. Empty parents that
    /// clients create and delete at a deleted znode's path are ignored.
    private func isUnseen(_ step: Step) -> Bool {
        if request.isOnlyMissing || request.overwrites { return false }
        guard step.past.changedAt > previewIndex else { return false }
        guard kind == .znode, step.action == .create || step.fillsPlaceholder else { return true }
        return step.past.deletedAt ?? 0 > previewIndex && !neededParents.contains(step.name)
    }

    // MARK: The tree of znodes

    /// The deleted parents that clients have created again, and that the plan leaves alone. The
    /// entry restores them only if they are gone again when it is applied. From a backup it does
    /// not, since their lists may have been narrowed by then.
    var deletedParents: [Step] {
        guard kind == .znode, !request.hasExcerpt else { return [] }
        let returning = steps.filter { $0.past.deletedAt != nil }.map(\.name)
        return ZnodePaths.ancestors(of: returning).subtracting(steps.map(\.name)).sorted()
            .compactMap {
                guard let past = versions.byName[$0], past.deletedAt != nil, past.accessList != nil
                else { return nil }
                return Step(name: $0, past: past, present: nil)
            }
    }

    private mutating func settleBackupLists(in view: borrowing StateView) throws {
        var lists = try BackupLists(
            choice: request.listChoice,
            backupIndex: versions.target,
            in: view
        )
        for place in steps.indices { try lists.settle(&steps[place], in: view) }
        try lists.requireChoice()
        keptLists = lists.kept
    }

    /// Keeps a current access list if the client lacks ADMIN. The rest is still restored, unless
    /// private data would come under a different list.
    private mutating func keepUnwritableLists(in view: borrowing StateView) throws {
        for (place, step) in steps.enumerated() where step.aspects.contains(.list) {
            guard let user = versions.user, let acl = step.present?.acl else { continue }
            let list = try view.aclEntries(acl)
            if user.allows(.admin, by: list) { continue }
            let wasPublic = step.past.accessList?.allows(.read, identities: .none, client: .none)
            guard !versions.isOfLists, wasPublic == true || !step.aspects.contains(.content) else {
                throw user.denial
            }
            steps[place].aspects.remove(.list)
            steps[place].past.accessList = list
            skips.append(
                Skip(name: step.name, reason: "its access list stays as it is without ADMIN")
            )
        }
    }

    private func requireOldLists() throws {
        let unknown = steps.filter { $0.action != .delete && $0.past.accessList == nil }
        guard unknown.isEmpty else {
            let message =
                "the history no longer has the old access list, so nothing was changed; "
                + "choose a moment after that list was replaced"
            throw Response.refusal(410, message, names: unknown.map(\.name))
        }
    }

    /// Handles znodes that cannot be deleted because a child stays. A rewind skips them. An undo
    /// fails, because somebody may have created the child since.
    private mutating func keepOccupiedParents() throws {
        var leaving: [ByteString: Int32] = [:]
        var occupied: Set<ByteString> = []
        for step in steps.reversed() where step.action == .delete {
            if step.present?.stat?.childCount == leaving[step.name, default: 0] {
                leaving[ZnodePaths.parent(of: step.name), default: 0] += 1
            } else {
                occupied.insert(step.name)
            }
        }
        if occupied.isEmpty { return }
        if request.isUndo {
            let message = "has other children by now, so nothing was undone; delete them first"
            throw Response.refusal(409, message, names: Array(occupied))
        }
        steps.removeAll { occupied.contains($0.name) }
        skips += occupied.sorted().map { Skip(name: $0, reason: "it has children that stay") }
    }

    private func requireParents(in view: borrowing StateView) throws {
        let planned = Set(steps.map(\.name))
        var orphans: [ByteString] = []
        for step in steps where step.action == .create {
            let above = ZnodePaths.parent(of: step.name)
            if !planned.contains(above), try present(above, in: view)?.isOfSession != false {
                orphans.append(step.name)
            }
        }
        guard orphans.isEmpty else {
            let message = "has lost its parent, so nothing was changed; rewind a znode above it"
            throw Response.refusal(409, message, names: orphans)
        }
    }
}
