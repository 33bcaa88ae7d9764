import Bytes
import ConsulProtocol
import Foundation
import NIOCore
import RoostClient

/// The rule for losses. A command that erases something that its user has not plainly named says
/// so, and prints the command that undoes it.
struct Loss {
    let subject: Subject
    /// An index before the change, after which the subject was not changed otherwise.
    let start: UInt64
    let client: ConsulClient

    /// The changes of the subject by each entry since the start; nil if the history cannot be
    /// read. It stops at the second entry.
    /// - Parameter onlyDeletions: whether other changes are passed over.
    func entries(onlyDeletions: Bool) async -> [UInt64: Int]? {
        var history = HistoryClient(client: client.quiet, subject: subject)
        history.perEntry = 1
        var counts: [UInt64: Int] = [:]
        history.onPage = { [start] _, omitted in
            for omission in omitted where omission.index > start && omission.deletions > 0 {
                counts[omission.index, default: 0] += Int(clamping: omission.deletions)
            }
        }
        let isRead = try? await history.scan(pageItems: 2) { change in
            guard change.index > start else { return false }
            if !onlyDeletions || change.action == "delete" { counts[change.index, default: 0] += 1 }
            return counts.count <= 1
        }
        return isRead == nil ? nil : counts
    }

    /// Prints what was lost, with the undo command if `entries` shows which change it was.
    func report(_ summary: String, entries: [UInt64: Int]?) {
        guard entries?.count == 1, let index = entries?.keys.first else {
            let search = "history \(subject.arguments) --since \(start)"
            return Self.report(summary, "to find what to undo", command: search)
        }
        Self.report(summary, "to undo this", command: "undo \(index)")
    }

    static func report(_ summary: String, _ purpose: String, command: String) {
        let server = ClientOptions.givenArguments
        Terminal.printError("\(summary); \(purpose), run: roost \(command)\(server)")
    }
}

/// The fields that an update erases in a policy. Policies have no history, so only the message
/// keeps them.
package struct PolicyErasure {
    package struct Fields {
        let rules: String?
        let description: String?
        let datacenters: [String]

        package init(rules: String?, description: String? = nil, datacenters: [String] = []) {
            self.rules = rules
            self.description = description
            self.datacenters = datacenters
        }
    }

    private let summary: String
    private let undo: String

    /// - Returns: nil if nothing is lost.
    package init?(ofPolicy id: String, named name: String, from old: Fields, to new: Fields) {
        var lost: [(what: String, options: [String])] = []
        if new.rules.map(Self.lacksRules) == true, let rules = old.rules,
            !Self.lacksRules(in: rules)
        {
            lost.append(("all rules", ["--force", "--rules=\(SoughtName.quoted(lines: rules))"]))
        }
        if new.description == "", let text = old.description, !text.isEmpty {
            lost.append(("the description", ["--description=\(SoughtName.quoted(lines: text))"]))
        }
        // No names mean every datacenter, and an empty name means none.
        let names = old.datacenters.filter { !$0.isEmpty }
        if new.datacenters.allSatisfy(\.isEmpty) {
            if !names.isEmpty {
                lost.append(
                    ("the datacenters", names.map { "--datacenter=\(SoughtName.quoted($0))" })
                )
            } else if old.datacenters.isEmpty, !new.datacenters.isEmpty {
                lost.append(("the validity in all datacenters", ["--all-datacenters"]))
            }
        }
        guard !lost.isEmpty else { return nil }
        summary = "erased \(lost.map(\.what).joined(separator: " and ")) of policy '\(name)'"
        undo = "acl policy update \(id) \(lost.flatMap(\.options).joined(separator: " "))"
    }

    private static func lacksRules(in text: String) -> Bool {
        (try? PolicyParser(ByteString(text)))?.rules.isEmpty == true
    }

    /// Call it after the write.
    package func report() { Loss.report(summary, "to undo this", command: undo) }
}

/// What a write replaces, if its user may not mean that: the new value is empty, or the key has
/// flags and the write has none.
package struct Overwrite {
    private let loss: Loss
    /// The old value's ModifyIndex. After a restore, the history has discarded changes above it.
    private let version: UInt64
    /// The size of the old value; 0 if replacing it is no loss.
    private let byteCount: Int
    /// The flags that the write resets; 0 if it resets none.
    private let flags: UInt64
    /// An undo leaves locked keys and ephemeral znodes alone.
    private let isHeld: Bool

    /// - Returns: nil if nothing is lost.
    init?(
        of subject: Subject,
        empties: Bool,
        locks: Bool = false,
        resetsFlags: Bool = false,
        at client: ConsulClient
    ) async {
        guard empties || resetsFlags else { return nil }
        // The write itself reports a missing right or an unreachable server.
        let index: UInt64
        let oldBytes: Int
        if subject.isZnode {
            let (znodes, path) = (ZnodeClient(client: client.quiet), subject.name)
            guard let read = try? await znodes.record(from: .readZnode(path), for: path) else {
                return nil
            }
            let stat = read.znode.stat
            index = read.index
            version = stat.modifyIndex
            oldBytes = Int(stat.size)
            flags = 0
            isHeld = stat.ephemeralOwner != nil
        } else {
            var reader = client.quiet
            if !empties {
                reader.givenTimeout = .milliseconds(CommandLimits.flagsReadMilliseconds)
            }
            guard let read = try? await reader.records(subject.name, isPrefix: false),
                let key = read.records.first
            else { return nil }
            index = read.index
            version = key.modifyIndex
            oldBytes = key.bytes.count
            flags = resetsFlags ? key.flags : 0
            isHeld = locks || key.session != nil
        }
        byteCount = empties ? oldBytes : 0
        guard byteCount > 0 || flags != 0 else { return nil }
        loss = Loss(subject: subject, start: index, client: client)
    }

    /// The loss of a key's value to a write that has none; nil if nothing is lost.
    package init?(emptying key: String, locks: Bool, at client: ConsulClient) async {
        await self.init(of: .key(key), empties: true, locks: locks, at: client)
    }

    private var size: String { "\(byteCount) byte\(byteCount == 1 ? "" : "s")" }

    private var summary: String {
        let value = "erased the \(size) of \(loss.subject)"
        guard flags != 0 else { return value }
        let reset =
            byteCount > 0 ? "\(value), and reset its flags" : "reset the flags of \(loss.subject)"
        return "\(reset) to 0 (--flags \(flags) keeps them)"
    }

    /// Call it after the write.
    package func report() async {
        guard let entries = await loss.entries(onlyDeletions: false) else {
            return Terminal.printError("\(summary); no history can be read, so there is no undo")
        }
        guard isHeld else { return loss.report(summary, entries: entries) }
        let restore = "history \(loss.subject.arguments) --restore \(version)"
        Loss.report(summary, "to undo this", command: restore)
    }
}
