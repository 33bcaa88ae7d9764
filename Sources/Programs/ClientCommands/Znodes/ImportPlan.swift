import Bytes
import RoostClient

/// Compares the znodes of an import or copy with those on the server. It deletes none, and lowers
/// no counter or version.
///
/// Of an existing znode's list and the imported one, the narrower counts. If each grants something
/// that the other does not, the user must choose.
struct ImportPlan {
    /// The znodes at their new paths, parents first.
    let znodes: [ZnodeContent]
    /// The parent of the topmost znodes, or the new path of the root.
    let folder: ByteString
    let options: ZnodeImportOptions
    let client: ZnodeClient

    /// The znodes that the user must be told of.
    private struct Findings {
        /// Those that keep their narrower list.
        var narrower: [ByteString] = []
        /// Those for which neither list is the narrower one.
        var conflicting: [ByteString] = []
        var exposed: [ByteString] = []
        /// Those whose source has an overflowed version, which only a new znode can get.
        var behind: [ByteString] = []
    }

    func change(titled title: String) async throws -> SubtreeChange {
        var change = SubtreeChange(title: title)
        var wanted = try lasting()
        let guesses = SequenceGuess.counters(for: wanted)
        if guesses[folder] != nil, wanted.first?.path != folder {
            wanted.insert(ZnodeContent(path: folder, data: "", acl: [], isPlace: true), at: 0)
        }
        for place in wanted.indices where wanted[place].sequence == nil {
            wanted[place].sequence = guesses[wanted[place].path]
        }
        // Quotas come last, so that their limits do not refuse what the source held.
        if !options.quotas.noQuotas { wanted += wanted.flatMap(\.quotaContents) }
        let present = try await present(of: wanted)
        var findings = Findings()
        for znode in try await withParents(wanted, present: present, warnings: &change.warnings) {
            if let step = try step(to: znode, from: present[znode.path], &findings) {
                change.steps.append(step)
            }
        }
        try await QuotaNesting(wanted: wanted, steps: change.steps, client: client).refuse()
        try report(findings, to: &change)
        // The folder's own counter may well be high enough.
        let raisesFolder = change.steps.contains { $0.wanted.path == folder && $0.raisesSequence }
        if let (parent, next) = guesses.filter({ $0.key != folder || raisesFolder }).min(by: <) {
            change.warnings.append(
                "children of \(parent) look sequential, but its counter is not known; numbers may "
                    + "go on from \(next), and repeat those of children that were deleted"
            )
        }
        if !change.steps.isEmpty { try await checkRights(of: &change, present: present) }
        return change
    }

    private func lasting() throws -> [ZnodeContent] {
        let wanted = znodes.filter { !$0.path.isInSubtree(ZnodeContent.ownRoot) }
        if wanted.count < znodes.count {
            guard !wanted.isEmpty else {
                throw CommandFailure.usage("the servers keep /zookeeper; choose another path")
            }
            Terminal.printError("warning: /zookeeper is left out, since the servers keep it")
        }
        return wanted
    }

    private func report(_ findings: Findings, to change: inout SubtreeChange) throws {
        if let first = findings.conflicting.first {
            for path in findings.conflicting.dropFirst() { Terminal.printError("concerns \(path)") }
            throw CommandFailure.conditionNotMet(
                "the access list of znode \(first) and its source's each grant something that the "
                    + "other does not, so nothing was changed; --replace-acl takes the source's "
                    + "lists, and with --acl existing znodes keep theirs"
            )
        }
        if let first = findings.behind.first {
            for path in findings.behind.dropFirst() { Terminal.printError("concerns \(path)") }
            throw CommandFailure.conditionNotMet(
                "the version of the source of \(first) has overflowed, and an existing znode "
                    + "cannot get it, so nothing was changed; delete the znode first, or remove "
                    + "\"version\" from an export"
            )
        }
        for path in findings.narrower {
            Terminal.printError(
                "warning: \(path) keeps its narrower access list; --replace-acl would widen it"
            )
        }
        if let first = findings.exposed.first {
            change.warnings.append(
                "this may show data to more readers than its source or --acl allows, in "
                    + "\(SubtreeChange.amount(findings.exposed.count)) such as \(first); existing "
                    + "znodes keep their lists, so close them first with roost znode set-acl"
            )
        }
        let altered = change.steps.filter {
            $0.changesKind || $0.present != nil && $0.setsList && !options.replaceAcl
        }
        if let first = altered.first {
            change.warnings.append(
                "this changes the access list or kind of \(SubtreeChange.amount(altered.count)), "
                    + "such as \(first.wanted.path); with --acl, existing znodes keep their lists"
            )
        }
    }

    private func checkRights(of change: inout SubtreeChange, present: [ByteString: ListedZnode])
        async throws
    {
        let underLists = try await change.rehearse(at: client.client)
        let rights = ImportRights(steps: change.steps, underLists: underLists, client: client)
        if let parent = rights.closedParent(writes: change.writes) {
            throw CommandFailure.conditionNotMet(
                "this takes several writes and would stop midway, since the list of \(parent) does "
                    + "not let you create its children, so nothing was changed; give an identity "
                    + "that may, a management token, or another list with --acl"
            )
        }
        if let path = try await rights.obstacleToUndo(present: present) {
            change.mayUndo = false
            change.warnings.append(
                "the access list of \(path) may not let you undo this, unless you have a "
                    + "management token"
            )
        }
    }

    // MARK: What exists

    private func present(of wanted: [ZnodeContent]) async throws -> [ByteString: ListedZnode] {
        let paths = Set(wanted.map(\.path))
        var found: [ByteString: ListedZnode] = [:]
        let bases = [folder, QuotaZnode.folder(of: folder)]
        for base in bases {
            // What else lies in a base is not read, since it may be much.
            if paths.contains(base) { found[base] = try await client.listed(base, withData: true) }
            let roots = wanted.map(\.path).filter { path in
                path != base && path.isInSubtree(QuotaZnode.root) == (base != folder)
                    && (path.znodeParent == base || !paths.contains(path.znodeParent))
            }
            for root in roots.count <= CommandLimits.importRootsMax ? roots : [base] {
                _ = try await ZnodeClient.unlessAbsent {
                    try await client.walk(from: root.exactText, withData: true) {
                        if paths.contains($0.path) { found[$0.path] = $0 }
                    }
                }
            }
        }
        return found
    }

    /// Adds the parents that do not exist. Each gets the list of the znode above it, so that nobody
    /// gains or loses the right to create znodes there.
    private func withParents(
        _ wanted: [ZnodeContent],
        present: [ByteString: ListedZnode],
        warnings: inout [String]
    ) async throws -> [ZnodeContent] {
        var all: [ZnodeContent] = []
        var known: Set<ByteString> = ["/"]
        for var znode in wanted {
            let lacksList = znode.isPlace && znode.acl.isEmpty
            var (missing, above) = ([ByteString](), znode.path.znodeParent)
            while present[znode.path] == nil, known.insert(above).inserted,
                try await client.listed(above) == nil
            {
                missing.insert(above, at: 0)
                above = above.znodeParent
            }
            if present[znode.path] == nil, lacksList || !missing.isEmpty {
                var list = options.acl
                if list.isEmpty { list = try await self.list(at: above, among: all) }
                if list.isEmpty || list.isMasked {
                    list = wanted.first { !$0.acl.isEmpty }?.acl ?? []
                    warnings.append(
                        "you may not see the whole access list of \(above), so the missing "
                            + "\(missing.first ?? znode.path) gets that of the imported znodes; "
                            + "to avoid that, create it first"
                    )
                }
                all += missing.map { ZnodeContent(path: $0, data: "", acl: list) }
                if lacksList { znode.acl = list }
            }
            known.insert(znode.path)
            all.append(znode)
        }
        return all
    }

    /// The list of a znode that exists or is planned; empty if the client may not read it.
    private func list(at path: ByteString, among planned: [ZnodeContent]) async throws
        -> [ZnodeAccess]
    {
        if let listed = try await client.listed(path) { return listed.record?.acl ?? [] }
        return planned.last { $0.path == path }?.acl ?? []
    }

    // MARK: One znode

    /// - Returns: nil if the znode is as it should be.
    private func step(to given: ZnodeContent, from listed: ListedZnode?, _ findings: inout Findings)
        throws -> SubtreeChange.Step?
    {
        var step = SubtreeChange.Step(wanted: given, present: listed?.record)
        let path = given.path
        if let listed {
            guard let present = listed.record else { throw ZnodeClient.lacks("read", at: path) }
            if let owner = present.stat.ephemeralOwner {
                throw CommandFailure.conditionNotMet(
                    "znode \(path) is ephemeral, so nothing was changed; end its session \(owner), "
                        + "or leave it out"
                )
            }
            var old = ZnodeContent(present)
            // An empty list, as from ZooKeeper's files, allows everything.
            if old.acl.isEmpty { old.acl = [.open] }
            if let version = given.version, version < 0, let own = old.version,
                own >= 0 || own < version
            {
                findings.behind.append(path)
            }
            if given.isPlace {
                (step.wanted.kind, step.wanted.ttlMilliseconds) = (old.kind, old.ttlMilliseconds)
                if given.data?.isEmpty != false { step.wanted.data = old.data }
            }
            let keepsList = !takesList(of: given, over: old.acl, &findings)
            if keepsList { step.wanted.acl = old.acl }
            let changesData = step.wanted.data != old.data
            step.setsList = !keepsList || step.changesKind
            step.setsData = changesData || step.changesKind || step.raisesVersion
            guard step.setsList || step.setsData || step.raisesSequence else { return nil }
            if step.setsList || step.setsData, !listed.allowed.contains(keepsList ? "w" : "a") {
                throw ZnodeClient.lacks(keepsList ? "write" : "change the access list of", at: path)
            }
            if changesData, given.data?.isEmpty == false,
                step.wanted.acl.hasReaders(beyond: given.acl + options.acl)
            {
                findings.exposed.append(path)
            }
        } else if !options.acl.isEmpty {
            step.wanted.acl = options.acl
        }
        let list = step.wanted.acl
        guard step.setsList, list.isEmpty || list.isMasked else { return step }
        let fault = list.isEmpty ? "has no \"acl\"" : "was exported without its hashes"
        throw CommandFailure.conditionNotMet(
            "znode \(path) \(fault), so nothing was changed; give an access list with --acl"
        )
    }

    private func takesList(
        of given: ZnodeContent,
        over old: [ZnodeAccess],
        _ findings: inout Findings
    )
        -> Bool
    {
        let new = given.acl
        if !options.acl.isEmpty || new.isSame(as: old) || given.isPlace && new.isEmpty {
            return false
        }
        // A list that is missing or masked is refused by the caller.
        if options.replaceAcl || new.isEmpty || new.isMasked || new.grantsNothing(beyond: old) {
            return true
        }
        if old.grantsNothing(beyond: new) {
            findings.narrower.append(given.path)
        } else {
            findings.conflicting.append(given.path)
        }
        return false
    }
}
