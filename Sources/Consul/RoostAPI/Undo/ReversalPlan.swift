import Bytes
import ChangeRecords
import HTTP
import LogCommands
import StateMachine

/// The writes that bring keys or znodes back to their past versions. Each is conditional on the
/// snapshot in which it was planned.
struct ReversalPlan {
    struct Step {
        let name: ByteString
        /// `create`, `set` or `delete`.
        let action: ChangeAction
        let past: PastVersion
        /// Of the version that it replaces; 0: there is none.
        let modifyIndex: UInt64

        /// The last change that bears on it.
        var decidedAt: UInt64 { max(past.changedAt, action == .delete ? past.childDeletedAt : 0) }
    }

    /// What differs from its past, and stays as it is.
    struct Skip {
        let name: ByteString
        let reason: String
    }

    /// A key or znode as it is.
    struct Present {
        var content: PreviousValue
        var modifyIndex: UInt64
        var isOfSession: Bool
        var stat: Stat?
        var accessList: [ACLEntry]?
    }

    let kind: ChangeKind
    let target: UInt64
    /// By name, so parents come before their children.
    private(set) var steps: [Step] = []
    private(set) var skips: [Skip] = []

    /// In the steps of a `StepBudget`, for sorting, comparing and encoding.
    private static let stepsPerName = 2_000

    init(_ versions: PastVersions, for request: ReversalRequest, in view: borrowing StateView)
        throws
    {
        kind = versions.kind
        target = versions.target
        try view.spend(steps: versions.byName.count * Self.stepsPerName)
        for (name, past) in versions.byName.sorted(by: { $0.key < $1.key }) {
            add(name, from: try present(name, in: view), to: past)
        }
        if kind == .znode {
            try requireOldLists(in: view)
            try keepOccupiedParents(for: request.scope, in: view)
            try requireParents(in: view)
        }
        let changed = steps.filter { $0.decidedAt > request.previewIndex ?? .max }
        guard changed.isEmpty else {
            let message = "changed since the preview, so nothing was changed; look at it again"
            throw Response.refusal(409, message, names: changed.map(\.name))
        }
    }

    func present(_ name: ByteString, in view: borrowing StateView) throws(StateError) -> Present? {
        let bytes = name.bytes
        if kind == .key {
            guard let entry = try view.key(bytes.rawSpan) else { return nil }
            let key = try view.record(of: entry)
            return Present(
                content: PreviousValue(value: key.value, flags: key.flags),
                modifyIndex: key.modifyIndex,
                isOfSession: !key.session.bytes.isEmpty
            )
        }
        guard let znode = try view.znode(bytes.rawSpan) else { return nil }
        let (stat, data) = (znode.stat, try view.data(of: znode))
        return Present(
            content: PreviousValue(value: znode.dataIsNull ? nil : data, flags: 0),
            modifyIndex: stat.mzxid,
            isOfSession: stat.isOfEphemeral,
            stat: stat,
            accessList: try view.aclEntries(znode.acl)
        )
    }

    private mutating func add(_ name: ByteString, from present: Present?, to past: PastVersion) {
        let isSame = present == nil ? past.index == nil : present?.content == past.content
        if !isSame, let reason = reasonToLeave(name, present, past) {
            return skips.append(Skip(name: name, reason: reason))
        }
        if past.index != nil, !past.isOfSession, let present, let stat = present.stat {
            if present.accessList != past.accessList {
                skips.append(Skip(name: name, reason: "its access list stays as it is"))
            } else if let old = past.revival,
                stat.version < old.version || stat.nextSequence < old.sequence
            {
                skips.append(Skip(name: name, reason: "it was created anew; its counters stay"))
            }
        }
        if isSame { return }
        let action: ChangeAction = present == nil ? .create : past.index == nil ? .delete : .set
        steps.append(
            Step(name: name, action: action, past: past, modifyIndex: present?.modifyIndex ?? 0)
        )
    }

    /// Without its session, the key of a lock would name a leader for ever; and to change a key
    /// that is held would take the lock from under its holder.
    private func reasonToLeave(_ name: ByteString, _ present: Present?, _ past: PastVersion)
        -> String?
    {
        if present?.isOfSession == true { return kind == .key ? "it is locked" : "it is ephemeral" }
        if past.isOfSession { return kind == .key ? "it was locked" : "it was ephemeral" }
        // The key that lists a semaphore's holders has no session.
        if kind == .key, ZnodeWalk.name(of: name.bytes) == ConsulLocks.recordName {
            return "it is the record of a lock or semaphore"
        }
        let bytes = name.bytes
        let isOfServers = ChangeSelector.subtree("/zookeeper").matches(kind, name: bytes.rawSpan)
        return isOfServers ? "the servers keep /zookeeper" : nil
    }

    // MARK: The tree of znodes

    /// Old data returns only under the access list that it had, unless that let everybody read.
    private func requireOldLists(in view: borrowing StateView) throws {
        var (unknown, others): ([ByteString], [ByteString]) = ([], [])
        for step in steps where step.action != .delete {
            guard let list = step.past.accessList else {
                unknown.append(step.name)
                continue
            }
            let isPublic = list.contains {
                $0.identity == .anyone && $0.permissions.contains(.read)
            }
            if step.action == .set, !isPublic, try present(step.name, in: view)?.accessList != list
            {
                others.append(step.name)
            }
        }
        guard unknown.isEmpty else {
            let message =
                "the history no longer has the old access list, so nothing was changed; "
                + "choose a moment after that list was replaced"
            throw Response.refusal(410, message, names: unknown)
        }
        guard others.isEmpty else {
            let message =
                "has another access list than its old data had, so nothing was changed; "
                + "set the list back or delete the znode, and rewind again"
            throw Response.refusal(409, message, names: others)
        }
    }

    /// A znode cannot go while a child stays. In a rewind, which has all changes below it, that is
    /// for the sake of an ephemeral one; in an undo somebody may have created the child since.
    private mutating func keepOccupiedParents(
        for scope: ReversalRequest.Scope,
        in view: borrowing StateView
    ) throws {
        var leaving: [ByteString: Int32] = [:]
        var occupied: Set<ByteString> = []
        for step in steps.reversed() where step.action == .delete {
            if try stat(of: step.name, in: view)?.childCount == leaving[step.name, default: 0] {
                leaving[ZnodePaths.parent(of: step.name), default: 0] += 1
            } else {
                occupied.insert(step.name)
            }
        }
        if occupied.isEmpty { return }
        guard case .selection = scope else {
            let message = "has other children by now, so nothing was undone; delete them first"
            throw Response.refusal(409, message, names: Array(occupied))
        }
        steps.removeAll { occupied.contains($0.name) }
        skips += occupied.sorted().map { Skip(name: $0, reason: "it has children that stay") }
    }

    private func requireParents(in view: borrowing StateView) throws {
        let created = steps.filter { $0.action == .create }.map(\.name)
        let planned = Set(created)
        var (orphans, outOfTurn): ([ByteString], [ByteString]) = ([], [])
        for path in created {
            let above = ZnodePaths.parent(of: path)
            if planned.contains(above) { continue }
            guard let parent = try stat(of: above, in: view), !parent.isOfEphemeral else {
                orphans.append(path)
                continue
            }
            if parent.czxid > target, let number = Self.sequence(of: path),
                number >= parent.nextSequence
            {
                outOfTurn.append(path)
            }
        }
        guard orphans.isEmpty else {
            let message = "has lost its parent, so nothing was changed; rewind a znode above it"
            throw Response.refusal(409, message, names: orphans)
        }
        guard outOfTurn.isEmpty else {
            let message =
                "is sequential, and its parent was created anew and would give out its number "
                + "again, so nothing was changed; delete the parent, and rewind that"
            throw Response.refusal(409, message, names: outOfTurn)
        }
    }

    private func stat(of path: ByteString, in view: borrowing StateView) throws -> Stat? {
        let bytes = path.bytes
        guard let znode = try view.znode(bytes.rawSpan) else { return nil }
        return znode.stat
    }

    /// The ten digits with which ZooKeeper ends a sequential name.
    private static func sequence(of path: ByteString) -> Int32? {
        let digits = path.bytes.suffix(10)
        guard digits.count == 10, digits.allSatisfy({ (48...57).contains($0) }) else { return nil }
        return Int32(String(decoding: digits, as: UTF8.self))
    }
}
