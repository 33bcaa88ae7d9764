import Bytes
import LogCommands
import Moments
import Raft

/// Entries as table rows. Column widths are fixed, because rows are printed immediately.
enum EntryTable {
    static let heading = row("INDEX", "TERM", "TIME", "KIND", "SESSION", "CLIENT", "WHAT")

    static func row(_ entry: DescribedEntry) -> String {
        let summary = entry.summary
        return row(
            "\(entry.index.rawValue)",
            "\(entry.term.rawValue)",
            summary.map { TimeText.text(milliseconds: $0.timeMilliseconds) } ?? "",
            entry.shownKind,
            summary.map { $0.session.isSet ? "\($0.session)" : "" } ?? "",
            summary.map(client) ?? "",
            what(entry)
        )
    }

    private static func row(
        _ index: String,
        _ term: String,
        _ time: String,
        _ kind: String,
        _ session: String,
        _ client: String,
        _ what: String
    ) -> String {
        let cells = [
            wide(index, 9), wide(term, 4), wide(time, 24), wide(kind, 20), wide(session, 18),
            wide(client, 21), what,
        ]
        return cells.joined(separator: " ")
    }

    /// The client's address and token.
    static func client(_ summary: CommandSummary) -> String {
        let parts = [summary.client, summary.token.isEmpty ? "" : "as \(summary.token)"]
        return parts.filter { !$0.isEmpty }.joined(separator: " ")
    }

    static func wide(_ text: String, _ width: Int) -> String {
        let missing = width - text.utf8.count
        return missing > 0 ? text + String(repeating: " ", count: missing) : text
    }

    static func what(_ entry: DescribedEntry) -> String {
        switch entry.content {
        case .command(let summary):
            summary.fields.map { "\($0.name)=\(PrintableText.field($0.value))" }.joined(
                separator: " "
            )
        case .empty: "first entry of a leader"
        case .membership(let membership): membership.text
        case .undecodable(let reason): "\(entry.payloadBytes) bytes: \(PrintableText.field(reason))"
        }
    }

}
