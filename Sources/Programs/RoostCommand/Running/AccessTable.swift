import Backup
import ClientCommands
import LogCommands
import ProcessConfiguration
import Settings

/// Prints an `AccessReport`.
enum AccessTable {
    private struct Line: Encodable {
        let port: String
        let address: String
        let client: String
        let reads: [String]
        let changes: [String]
        let readsStatus: Bool
        let byPolicies: Bool
        /// It is left out unless it is true.
        let skipsAccessLists: Bool?
    }

    /// Reads the cluster's protection from the data directory; `.open` if none is stored.
    static func storedProtection(of configuration: ServerConfiguration) -> Protection {
        guard configuration.role == .server else { return .open }
        do {
            return try Protection.stored(dataDirectory: configuration.dataDirectory) ?? .open
        } catch {
            Terminal.printError("warning: the cluster may protect more than is shown: \(error)")
            return .open
        }
    }

    static func printJSON(_ report: AccessReport) throws {
        for row in report.rows {
            try Terminal.json(
                Line(
                    port: row.port.rawValue,
                    address: row.address,
                    client: row.client.rawValue,
                    reads: row.reads,
                    changes: row.changes,
                    readsStatus: row.readsStatus,
                    byPolicies: row.isByPolicies,
                    skipsAccessLists: row.skipsAccessLists ? true : nil
                )
            )
        }
    }

    static func print(_ report: AccessReport, of configuration: ServerConfiguration) {
        let rows = report.rows
        Terminal.table(
            ["PORT", "ADDRESS", "CLIENT", "CAN"],
            rows.map { [$0.port.rawValue, $0.address, $0.client.rawValue, abilities(of: $0)] }
        )
        Terminal.line("")
        let hasACLs = rows.contains(where: \.isByPolicies)
        let isServer = configuration.role == .server
        let skipsLists = rows.contains(where: \.skipsAccessLists)
        let znodes = skipsLists ? "all, since skipACL is on" : "within their access lists"
        let notes = [
            (
                true,
                """
                A stranger is a client without credentials, on any machine that reaches the \
                port.
                """
            ),
            (
                rows.contains(where: \.readsStatus),
                """
                Status needs no right: the servers' names, addresses and coordinates, the leader, \
                the datacenter, the version and readiness; at ZooKeeper's ports, a server's figures.
                """
            ),
            (rows.contains { $0.port == .socket }, "The socket's permissions say who reaches it."),
            (true, "Znodes: \(znodes). Snapshots, keyring and nodes get all data."),
            (
                isServer && !skipsLists,
                """
                While a znode has a closed list, other machines need a token or the superuser for \
                snapshots, the keyring and changes of members.
                """
            ),
            (hasACLs, "A stranger has that token too; roost acl token list shows its policies."),
            (
                hasACLs && isServer && !configuration.settings.isGiven(.aclInitialManagementToken),
                "If nobody has bootstrapped the ACLs yet, any client of the HTTP API can."
            ),
            (!isServer, "The servers decide what an agent passes on, and may allow less or more."),
        ]
        for (applies, note) in notes where applies { Terminal.line(note) }
    }

    private static func abilities(of row: PortAccess) -> String {
        if row.reads.isEmpty, row.changes.isEmpty {
            return row.readsStatus ? "read status" : "nothing"
        }
        if row.isByPolicies {
            return "\(row.changes.isEmpty ? "read" : "read and change") what its policies grant"
        }
        return [
            ("read and change", row.changes),
            ("read", row.reads.filter { !row.changes.contains($0) }),
        ]
        .filter { !$1.isEmpty }.map { "\($0) \($1.joined(separator: ", "))" }
        .joined(separator: "; ")
    }
}
