import Bytes
import ChangeRecords
import ConsulProtocol
import HTTP
import LogCommands
import StateMachine
import TextFormats

/// The description of a reversal's changes, from which its response is made.
struct ReversalReport: Sendable {
    private let kind: ChangeKind
    private let target: UInt64
    private let request: ReversalRequest
    private let excerptBytesMax: Int
    private var counts: [ChangeAction: Int] = [:]
    private var expiring: Set<ByteString> = []
    /// The first steps, each with its JSON object.
    private var items: [(name: ByteString, json: [UInt8])] = []
    private var skipCount: Int
    private var skips: [ReversalPlan.Skip]
    private let writers: [[UInt8]]
    private let keptLists: [ByteString]
    private var gains = AccessGains()

    /// - Parameter writers: the JSON objects of `LiveWriters`.
    init(
        _ plan: ReversalPlan,
        writers: [[UInt8]],
        limits: ConsulLimits,
        in view: borrowing StateView
    ) throws {
        (self.writers, keptLists) = (writers, plan.keptLists)
        (kind, target, request) = (plan.kind, plan.versions.target, plan.request)
        (skipCount, skips) = (plan.skips.count, Array(plan.skips.prefix(request.itemsMax)))
        excerptBytesMax = limits.excerptBytesMax
        var bytes = 0
        for step in plan.steps {
            counts[step.action, default: 0] += 1
            try gains.add(step, in: view)
            if step.note != nil { expiring.insert(step.name) }
            guard items.count < request.itemsMax, bytes < limits.historyPageBytesMax else {
                continue
            }
            var json = JSONWriter()
            try json.item(step, of: plan, in: view)
            items.append((step.name, json.bytes))
            bytes += json.bytes.count
        }
    }

    /// The response after the entry was applied. Steps that yielded to other clients' writes are
    /// not reported as changes.
    func response(to outcome: Outcome, of targets: [ReversalCommand.Target], index: UInt64)
        -> Response
    {
        var report = self
        var omitted: Set<ByteString> = []
        for (target, isThere) in omissions(in: outcome, of: targets) {
            guard let action = target.action else { continue }
            omitted.insert(target.name)
            report.counts[action, default: 0] -= 1
            guard isThere else { continue }
            report.skipCount += 1
            let reason =
                action == .delete
                ? "a client has just used it" : "a newer \(kind.rawValue) has its name"
            report.skips.append(ReversalPlan.Skip(name: target.name, reason: reason))
        }
        report.items.removeAll { omitted.contains($0.name) }
        report.expiring.subtract(omitted)
        return report.response(index: report.counts.values.contains { $0 > 0 } ? index : 0)
    }

    private func omissions(in outcome: Outcome, of targets: [ReversalCommand.Target]) -> [(
        target: ReversalCommand.Target, isThere: Bool
    )] {
        switch outcome {
        case .znode(.multi(let outcomes)):
            return zip(targets, outcomes).compactMap { target, outcome in
                if case .existed = outcome { return (target, true) }
                return outcome == .checked ? (target, false) : nil
            }
        case .consul(.transaction(let transaction)) where request.isOnlyMissing:
            // Only written keys have a result, in the order of the operations.
            var results = transaction.results[...]
            return targets.compactMap { target in
                guard case .key(let written, _)? = results.first, written.key == target.name else {
                    return (target, true)
                }
                results.removeFirst()
                return nil
            }
        default: return []
        }
    }

    func response(index: UInt64) -> Response {
        .object { json in
            json.member("To", target)
            if request.isOnlyMissing { json.member("Missing", true) }
            if request.hasExcerpt, request.isPreview {
                json.member("ExcerptBytesMax", excerptBytesMax)
            }
            json.member("Creates", counts[.create] ?? 0)
            json.member("Updates", counts[.set] ?? 0)
            json.member("Deletes", counts[.delete] ?? 0)
            json.member("Expiring", expiring.count)
            json.name("Items")
            json.array(of: items) { $0.raw($1.json) }
            json.member("Skips", skipCount)
            json.name("Skipped")
            json.beginArray()
            for skip in skips.prefix(request.itemsMax) {
                json.beginItem(skip.name, of: kind)
                json.member("Reason", ByteString(skip.reason))
                json.endObject()
            }
            json.endArray()
            if !keptLists.isEmpty {
                json.member("KeptListCount", keptLists.count)
                json.name("KeptLists")
                json.texts(Array(keptLists.prefix(request.itemsMax)))
            }
            gains.write(to: &json)
            if !writers.isEmpty {
                json.name("Writers")
                json.array(of: writers) { $0.raw($1) }
            }
            json.member("Index", index)
        }
    }
}

extension ReversalPlan.Step {
    /// A warning that the servers will delete the restored znode again.
    fileprivate var note: String? {
        guard action != .delete, aspects != .list else { return nil }
        return switch ZnodeKind(owner: owner) {
        case .container: "it was a container, so the servers delete it once it has no children"
        case .timeToLive: "it had a TTL, so the servers delete it once that has passed again"
        case .persistent, .ephemeral: nil
        }
    }
}

extension JSONWriter {
    fileprivate mutating func beginItem(_ name: ByteString, of kind: ChangeKind) {
        beginObject()
        member("Kind", ByteString(kind.rawValue))
        member(kind == .key ? "Key" : "Path", name)
    }

    fileprivate mutating func item(
        _ step: ReversalPlan.Step,
        of plan: ReversalPlan,
        in view: borrowing StateView
    ) throws {
        beginItem(step.name, of: plan.kind)
        member("Action", ByteString(step.action.rawValue))
        if plan.request.showsValues, !plan.versions.isOfLists, step.aspects != .list {
            let current = try plan.content(of: step.name, in: view)
            add(step.past.content, as: "Value", flagsAs: plan.kind == .key ? "Flags" : nil)
            add(current, as: "Current", flagsAs: plan.kind == .key ? "CurrentFlags" : nil)
        }
        if let user = plan.versions.user, step.action != .delete {
            try members(ofZnode: step, for: user, in: view)
        }
        endObject()
    }

    private mutating func members(
        ofZnode step: ReversalPlan.Step,
        for user: ReversalRights.ZnodeUser,
        in view: borrowing StateView
    ) throws {
        members(of: ZnodeKind(owner: step.owner))
        if let note = step.note { member("Note", ByteString(note)) }
        guard let present = step.present, let stat = present.stat else { return }
        if step.aspects.contains(.kind) {
            members(of: ZnodeKind(owner: present.owner), prefix: "Current")
        }
        if step.aspects.contains(.list), let list = step.past.accessList {
            let permissions = ZnodePermissions(
                isManagement: user.isManagement,
                identities: user.identities,
                address: user.address
            )
            name("ACL")
            accessList(permissions.shown(list))
            name("CurrentACL")
            accessList(permissions.shown(try view.aclEntries(present.acl)))
        }
        if step.aspects.contains(.sequence) {
            member("Sequence", Int(step.past.sequence))
            member("CurrentSequence", Int(stat.nextSequence))
        }
    }

    private mutating func add(_ content: PreviousValue?, as name: String, flagsAs flags: String?) {
        member(name, nullable: content?.value)
        if let flags, let content { member(flags, content.flags) }
    }
}

extension Response {
    /// An error response in JSON.
    /// - Parameter message: the error. If there are names, it is a statement about each of them.
    /// - Parameter missingHelps: whether `?missing` would bring something back.
    static func refusal(
        _ status: Int,
        _ message: String,
        names: [ByteString] = [],
        missingHelps: Bool = false
    ) -> Response {
        let listed = Array(names.sorted().prefix(ConsulLimits.reversalNamesMax))
        let others = names.count - 1
        let subject = listed.first.map {
            "'\($0.text)'" + (others > 0 ? " and \(others) more" : "")
        }
        var json = JSONWriter()
        json.beginObject()
        json.member("Message", ByteString(subject.map { "\($0): \(message)" } ?? message))
        json.name("Names")
        json.texts(listed)
        json.member("Count", names.count)
        if missingHelps { json.member("MissingHelps", true) }
        json.endObject()
        return .json(json.bytes, status: status)
    }

    static let backupAdvice = "to use a backup, run roost rewind --from DIRECTORY or SNAPSHOT"

    static let tooLargeForReversal = Response.text(
        413,
        "too much to be changed back in one entry, so nothing was changed; "
            + "rewind the folders below it one by one, or take keys from a backup, "
            + "which is done in parts: roost rewind --from DIRECTORY or SNAPSHOT"
    )
}
