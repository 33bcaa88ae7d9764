import Foundation
import RoostClient

/// The response of /v1/roost/undo and /v1/roost/rewind.
struct ReversalReport: Codable {
    struct Item: Codable {
        var kind: String
        var key: String?
        var path: String?
        var action: String?
        /// The value after the reversal and the current one, both in base64.
        var value: String?
        var current: String?
        var flags: UInt64?
        var currentFlags: UInt64?
        /// A znode's properties. Each `current` field is present only if the property changes.
        var znodeKind: String?
        var currentZnodeKind: String?
        var ttlMilliseconds: Int64?
        var currentTTLMilliseconds: Int64?
        var acl: [ZnodeAccess]?
        var currentACL: [ZnodeAccess]?
        var sequence: Int64?
        var currentSequence: Int64?
        /// Why the servers will delete the restored item again.
        var note: String?
        /// Why the item is left alone.
        var reason: String?

        enum CodingKeys: String, CodingKey {
            case kind = "Kind"
            case key = "Key"
            case path = "Path"
            case action = "Action"
            case value = "Value"
            case current = "Current"
            case flags = "Flags"
            case currentFlags = "CurrentFlags"
            case znodeKind = "ZnodeKind"
            case currentZnodeKind = "CurrentZnodeKind"
            case ttlMilliseconds = "TTLMilliseconds"
            case currentTTLMilliseconds = "CurrentTTLMilliseconds"
            case acl = "ACL"
            case currentACL = "CurrentACL"
            case sequence = "Sequence"
            case currentSequence = "CurrentSequence"
            case note = "Note"
            case reason = "Reason"
        }

        var name: String { key ?? path ?? "" }
    }

    /// A running client whose changes a rewind reverts.
    struct Writer: Codable {
        struct Author: Codable {
            var address: String?
            var accessor: String?
            var session: String?
            var identities: [String]?

            enum CodingKeys: String, CodingKey {
                case address = "Address"
                case accessor = "Accessor"
                case session = "Session"
                case identities = "Identities"
            }
        }

        /// It is nil if the user may not know who made a change.
        var author: Author?
        var changes: Int
        var example: String

        enum CodingKeys: String, CodingKey {
            case author = "Who"
            case changes = "Changes"
            case example = "Example"
        }

        var text: String {
            let labelled = [
                author?.address, author?.session.map { "session \($0)" },
                author?.accessor.map { "token \($0)" },
            ]
            // The identity "super:" only says that access lists did not apply.
            let identities = author?.identities?.filter { $0 != "super:" }
            let parts = labelled.compactMap(\.self) + (identities ?? [])
            let name = parts.isEmpty ? "a client" : parts.joined(separator: " ")
            return
                "\(name): \(changes) \(changes == 1 ? "change, of" : "changes, such as") \(example)"
        }
    }

    /// Permissions that an identity gains, and on how many znodes.
    struct Gain: Codable {
        var scheme: String
        var id: String
        var permissions: String
        var count: Int
        var example: String

        enum CodingKeys: String, CodingKey {
            case scheme = "Scheme"
            case id = "ID"
            case permissions = "Permissions"
            case count = "Count"
            case example = "Example"
        }

        var text: String {
            let others = count > 1 ? " and \(count - 1) more" : ""
            return "\(scheme):\(id) gains \(permissions) on \(example)\(others)"
        }
    }

    var index: UInt64
    var to: UInt64
    var creates: Int
    var updates: Int
    var deletes: Int
    var items: [Item]
    var skips: Int
    var skipped: [Item]
    /// The number of items with a `note`, including those that `items` leaves out.
    var expiring: Int?
    var excerptBytesMax: Int?
    var writers: [Writer]?
    var gains: [Gain]?
    var moreGains: Bool?
    /// The first of the znodes that do not get the backup's access list, and their number.
    var keptLists: [String]?
    var keptListCount: Int?

    enum CodingKeys: String, CodingKey {
        case index = "Index"
        case to = "To"
        case creates = "Creates"
        case updates = "Updates"
        case deletes = "Deletes"
        case items = "Items"
        case skips = "Skips"
        case skipped = "Skipped"
        case expiring = "Expiring"
        case excerptBytesMax = "ExcerptBytesMax"
        case writers = "Writers"
        case gains = "Gains"
        case moreGains = "MoreGains"
        case keptLists = "KeptLists"
        case keptListCount = "KeptListCount"
    }

    var count: Int { creates + updates + deletes }

    var isAllSkipped: Bool { count == 0 && skips > 0 }

    var summary: String {
        let counts = [(creates, "create"), (updates, "update"), (deletes, "delete")]
        let parts = counts.filter { $0.0 > 0 }.map { "\($0.1) \($0.0)" }
        return count == 0 ? "nothing to change" : parts.joined(separator: ", ")
    }

    func print(title: String) {
        Terminal.line("\(title): \(summary)")
        for item in items {
            item.printValue()
            for line in item.properties { Terminal.line("  \(line)") }
        }
        if count > items.count {
            let unlisted = (expiring ?? 0) - items.count { $0.note != nil }
            let note = unlisted > 0 ? ", of which the servers will delete \(unlisted) again" : ""
            Terminal.line("... and \(count - items.count) more\(note)")
        }
        printSkipped()
        for line in accessLines { Terminal.line(line) }
    }

    /// The lines that say which later access lists stay, and who gains access.
    var accessLines: [String] {
        var lines = (keptLists ?? []).map { "list kept  \($0): not replaced by the backup's" }
        let unlisted = (keptListCount ?? 0) - lines.count
        if unlisted > 0 { lines.append("... and \(unlisted) more lists kept") }
        lines += (gains ?? []).map { "access  \($0.text)" }
        if moreGains == true { lines.append("... and more identities gain access") }
        return lines
    }

    /// Names the running clients whose changes are reverted, on standard error.
    func warnOfWriters() {
        guard let writers else { return }
        Terminal.printError(
            "warning: this also reverts the changes of clients that are still running:"
        )
        for writer in writers { Terminal.printError("  \(writer.text)") }
        Terminal.printError("they may rely on those changes; --missing keeps them")
    }

    /// Prints how the result differs from the preview, after other clients have written in between.
    func printDifferences(from preview: ReversalReport) {
        let skipsOthers =
            skips != preview.skips || skipped.map(\.name) != preview.skipped.map(\.name)
        let newLines = accessLines == preview.accessLines ? [] : accessLines
        guard skipsOthers || summary != preview.summary || !newLines.isEmpty else { return }
        Terminal.line("After changes since the preview: \(summary)")
        if skipsOthers { printSkipped() }
        for line in newLines { Terminal.line(line) }
    }

    private func printSkipped() {
        for item in skipped { Terminal.line("left alone  \(item.name): \(item.reason ?? "")") }
        if skips > skipped.count {
            Terminal.line("... and \(skips - skipped.count) more left alone")
        }
    }
}

extension ReversalReport.Item {
    /// The lines that describe changes of a znode other than its data.
    var properties: [String] {
        var lines: [String] = []
        if let znodeKind {
            let kind = ZnodeText.kind(znodeKind, ttlMilliseconds: ttlMilliseconds)
            if let currentZnodeKind {
                let old = ZnodeText.kind(currentZnodeKind, ttlMilliseconds: currentTTLMilliseconds)
                lines.append("kind: \(old) -> \(kind)")
            } else if action == "create", znodeKind != "persistent" {
                lines.append("kind: \(kind)")
            }
        }
        if let acl { lines.append(ZnodeText.listChange(from: currentACL, to: acl)) }
        if let sequence, let currentSequence {
            lines.append("next sequential child: \(currentSequence) -> \(sequence)")
        }
        if let note { lines.append("note: \(note)") }
        return lines
    }

    fileprivate func printValue() {
        guard action == "set" else {
            let shown = Terminal.shown(Data(base64: action == "create" ? value : current))
            let text = shown.isEmpty ? "" : " = \(Terminal.abridged(shown))"
            return Terminal.line("\(action ?? "")  \(name)\(text)")
        }
        Terminal.line("update  \(name)")
        let old = Version(index: 0, value: current, flags: currentFlags)
        let new = Version(index: 0, value: value, flags: flags)
        let lines = HistoryCommand.difference(from: old, to: new)
        let isShort = lines.count { $0.hasPrefix("@@") } == 1 && lines.contains("@@ -1 +1 @@")
        // For a value of one line, the headers of a unified diff would only be noise.
        let shown = isShort ? lines.filter { !$0.hasPrefix("@@") && !$0.hasPrefix("\\") } : lines
        HistoryCommand.print(difference: shown, indent: "  ")
    }
}
