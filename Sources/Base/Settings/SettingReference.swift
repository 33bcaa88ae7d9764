/// The reference of all settings, generated from `Setting`. `roost config reference` prints it; a
/// test compares it with `Documentation/reference/Configuration.md`.
package enum SettingReference {
    package static var markdown: String { head + SettingTopic.allCases.map(section).joined() }

    private static func section(_ topic: SettingTopic) -> String {
        let rows = Setting.all.filter { $0.topic == topic }.map(row)
        let page = topic.page.map { "See [\($0).md](../\($0).md).\n\n" } ?? ""
        return "\n## \(topic.rawValue)\n\n\(page)\(columns)\(rows.joined())"
    }

    private static func row(_ setting: Setting) -> String {
        func code(_ text: String) -> String { text.isEmpty ? "" : "`\(text)`" }
        let cells = [
            code(setting.flag), setting.help.replacing("|", with: "\\|"),
            code(setting.defaultValue.description), setting.range.map(bounds) ?? "",
            "\(setting.users)", code(setting.consul?.names.first ?? ""),
        ]
        return "| \(cells.joined(separator: " | ")) |\n"
    }

    private static func bounds(_ range: ClosedRange<Int>) -> String {
        if range.upperBound == Int.max { return "\(range.lowerBound) or more" }
        return "\(range.lowerBound) to \(range.upperBound)"
    }

    private static let columns = """
        | flag | meaning | default | range | for | Consul's key |
        |---|---|---|---|---|---|

        """

    private static let head = """
        # Configuration

        Every setting of `roost server` and `roost agent`, by topic. This page is generated:
        `roost config reference` prints it for the version that you have installed.

        ## Flags, variables and the file

        You can give each setting in three ways. The tables below list only the flag, because the
        other two names follow from it. If a setting is given more than once, the first row wins.

        | where | name | example |
        |---|---|---|
        | flag | as listed | `--data-dir /var/lib/roost` |
        | environment variable | `ROOST_` and the flag's words in capitals \
        | `ROOST_DATA_DIR=/var/lib/roost` |
        | JSON file | the flag's words in camel case | `"dataDir": "/var/lib/roost"` |

        Name the file with `--config` or `ROOST_CONFIG`. Besides settings, it may contain the lists
        `services`, `checks`, `watches` and `configEntries`. Their elements are written as in
        Consul's files, and a reload applies changes to them.

        ```json
        {
            "dataDir": "/var/lib/roost",
            "bind": "10.0.0.1",
            "httpPort": 8500,
            "services": [{"name": "web", "port": 80}],
            "checks": [{"name": "ssh", "tcp": "localhost:22", "interval": "10s"}]
        }
        ```

        `roost config check` reads the settings as a server would, without starting one. It prints
        each value and where it comes from, or it prints the error and exits with code 4.
        `roost config show` prints the same settings as a JSON file.

        Roost also reads [Consul's configuration files](ConsulCompatibility.md), whose keys are in
        the last column of the tables, and [ZooKeeper's zoo.cfg](ZooKeeperCompatibility.md).

        - The file may be UTF-8 or UTF-16, and cannot contain comments.
        - `null` in the file leaves a setting at its default.
        - An unknown key in the file is an error. An unknown `ROOST_` variable causes a warning,
          or an error if it looks like a misspelt security setting.
        - An empty variable is an error if it would remove a security setting or a port's
          address that a file sets.
        - A duration or size may have a unit, such as `24h`, `500 ms` or `1.5 GiB`.
        - A Boolean flag without a value means true.
        - Port 0 picks any free port, and the log says which.
        - The column "for" says whether servers, agents or both use a setting. A process warns
          about settings that only the other role uses.

        """
}

/// The sections of the reference, in order.
package enum SettingTopic: String, CaseIterable, Sendable {
    case node = "Node and cluster"
    case clients = "Clients"
    case sessions = "ZooKeeper sessions"
    case dns = "DNS"
    case security = "TLS"
    case access = "Access"
    case storage = "Storage"
    case backup = "Scheduled backups"
    case logs = "Logs and traces"
    case telemetry = "Telemetry"
    case audit = "Audit log"
    case rates = "Rate limits"
    case agent = "Agents"
    case zooKeeper = "In place of a ZooKeeper server"

    /// The page with details, by its path in the manual.
    var page: String? {
        switch self {
        case .node: "operate/Deploying"
        case .clients: "reference/Limits"
        case .sessions, .storage: nil
        case .dns: "use/DNS"
        case .security: "secure/TLS"
        case .access: "secure/Tokens"
        case .backup: "operate/Backup"
        case .logs, .telemetry: "operate/Monitoring"
        case .audit: "secure/Audit"
        case .rates: "operate/Load"
        case .agent: "operate/Agent"
        case .zooKeeper: "reference/ZooKeeperCompatibility"
        }
    }
}
