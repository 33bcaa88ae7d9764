import Bytes
import ConsulProtocol
import HTTP
import LogCommands
import Replica
import StateMachine
import ZooKeeperProtocol

/// The operations of PUT /v1/roost/subtree, and the checks of its dry run. It throws a refusal as
/// its `Response`.
///
/// It uses the operations of an undo, which check the rights of ordinary writes, and lower no
/// counter. With them a new znode can get its children although its access list lets nobody create
/// any.
struct SubtreePlan: Sendable {
    typealias Step = (path: ByteString, operation: MultiOperation)

    let items: [SubtreeItem]
    let user: ReversalRights.ZnodeUser
    let policy: WritePolicy

    static var tooLarge: Response { .text(413, "too much work for one entry; send fewer") }

    /// What the plan needs of an existing znode.
    private struct Present {
        let stat: Stat
        let owner: Int64
        let list: [ACLEntry]

        init?(at path: ByteString, in view: borrowing StateView) throws {
            let bytes = path.bytes
            guard let znode = try view.znode(bytes.rawSpan) else { return nil }
            (stat, owner, list) = (znode.stat, znode.owner, try view.aclEntries(znode.acl))
            try view.spend(steps: ZnodeWrite.requestBytes(path: path, data: nil, acl: list))
        }
    }

    // MARK: Writing

    func operations(in view: borrowing StateView) throws -> [Step] {
        var (steps, counters, keptBytes) = ([Step](), [Step](), 0)
        for item in items {
            let path = item.path
            try requireAdminForHighCounters(of: item, in: view)
            if let sequence = item.sequence, sequence > 0 || !item.setsData {
                counters.append((path, .reversal(.raiseSequence(path: path, to: sequence))))
            }
            guard let stamp = item.stamp, item.acl == nil, item.version != nil else {
                if let operation = operation(for: item) { steps.append((path, operation)) }
                continue
            }
            // Only the operation that sets a list raises a version, so it gets the present list.
            let present = try existing(item, in: view)
            try require(.write, by: present.list, at: path)
            guard present.stat.stamp == stamp, !present.stat.isOfEphemeral else {
                throw ZnodeResponses.failure(.badVersion, at: path)
            }
            keptBytes += ZnodeWrite.requestBytes(path: path, data: item.data, acl: present.list)
            if keptBytes > ReplicaLimits.requestBytesMax { throw Self.tooLarge }
            let create = creation(of: item, acl: present.list, owner: present.owner)
            steps.append((path, .reversal(.restore(create, replacing: stamp, tolerating: []))))
        }
        // Each new child counts in its parent, so counters that were raised first would overshoot.
        return steps + counters
    }

    /// - Returns: nil if the item has only a counter.
    private func operation(for item: SubtreeItem) -> MultiOperation? {
        guard let acl = item.acl.map(user.lists.provable) else {
            guard item.setsData else { return nil }
            let conditions = WriteConditions(
                enforcesQuota: policy.enforcesQuota,
                modifyIndex: item.stamp?.mzxid
            )
            return .setData(.init(path: item.path, data: item.data, conditions: conditions))
        }
        let create = creation(of: item, acl: acl, owner: item.owner)
        guard let stamp = item.stamp else { return .create(create) }
        guard item.setsData else {
            return .reversal(.restoreList(path: item.path, acl: acl, of: stamp))
        }
        return .reversal(.restore(create, replacing: stamp, tolerating: []))
    }

    private func creation(of item: SubtreeItem, acl: [ACLEntry], owner: Int64) -> CreateOperation {
        CreateOperation(
            path: item.path,
            data: item.data,
            acl: acl,
            request: .revival(ZnodeRevival(owner: owner, version: item.version ?? 0, sequence: 0)),
            options: policy.enforcesQuota ? .enforcesQuota : []
        )
    }

    /// A client that may only write or create must not make a counter overflow for the others.
    private func requireAdminForHighCounters(of item: SubtreeItem, in view: borrowing StateView)
        throws
    {
        let limit = ConsulLimits.raisedSequenceMax
        guard item.stamp != nil, max(item.version ?? 0, item.sequence ?? 0) > limit else { return }
        try require(.admin, by: try existing(item, in: view).list, at: item.path)
    }

    private func existing(_ item: SubtreeItem, in view: borrowing StateView) throws -> Present {
        guard let present = try Present(at: item.path, in: view) else {
            throw ZnodeResponses.failure(.noNode, at: item.path)
        }
        return present
    }

    private func require(_ wanted: Permissions, by list: [ACLEntry], at path: ByteString) throws {
        guard user.allows(wanted, by: list) else { throw ZnodeResponses.failure(.noAuth, at: path) }
    }

    // MARK: The dry run

    /// Foresees the verdict on the access lists and the client's rights. A parent that is missing
    /// passes, since an earlier request of the same import may create it.
    func check(in view: borrowing StateView) throws {
        // A list that the entry itself sets does not restrict its later changes of the children.
        var relisted: Set<ByteString> = []
        for item in items {
            let (path, above) = (item.path, ZnodePaths.parent(of: item.path))
            var ofParent: [Permissions] = [.create]
            var keepsList = item.acl == nil
            if item.stamp != nil {
                let present = try existing(item, in: view)
                keepsList = keepsList || item.setsData && item.acl == present.list
                try check(item, over: present, keepsList: keepsList, in: view)
                let changesKind = item.setsData && item.acl != nil && item.owner != present.owner
                ofParent = changesKind ? [.create, .delete] : []
            }
            if let acl = item.acl, !keepsList {
                guard try view.accepts(user.lists.provable(acl), from: user.identities) else {
                    throw ZnodeResponses.failure(.invalidACL, at: path)
                }
                relisted.insert(path)
            }
            guard !ofParent.isEmpty, !relisted.contains(above),
                let parent = try Present(at: above, in: view)
            else { continue }
            for right in ofParent { try require(right, by: parent.list, at: path) }
            if parent.stat.isOfEphemeral {
                throw ZnodeResponses.failure(.noChildrenForEphemerals, at: path)
            }
        }
    }

    private func check(
        _ item: SubtreeItem,
        over present: Present,
        keepsList: Bool,
        in view: borrowing StateView
    ) throws {
        guard keepsList else { return try require(.admin, by: present.list, at: item.path) }
        if item.setsData { try require(.write, by: present.list, at: item.path) }
        if item.sequence ?? 0 > present.stat.nextSequence {
            try require(.create, by: present.list, at: item.path)
        }
        try requireAdminForHighCounters(of: item, in: view)
    }

    /// For each item, what the client may do under the list that it gives, out of "cdrwa".
    var permissions: [ByteString] {
        let each: [Permissions] = [.create, .delete, .read, .write, .admin]
        return items.map { item in
            guard let list = item.acl else { return "" }
            let own = list.filter { $0.identity.scheme == "auth" }.map(\.permissions)
            let held = Permissions(each.filter { user.allows($0, by: list) } + own)
            return ByteString(held.letters)
        }
    }
}
