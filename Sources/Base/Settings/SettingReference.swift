/// The reference of all settings, generated from `Setting`. `roost config reference` prints it; a
/// test compares it with `Documentation/Configuration.md`.
package enum SettingReference {
    package static var markdown: String { head + SettingTopic.allCases.map(section).joined() }

    private static func section(_ topic: SettingTopic) -> String {
        let rows = Setting.all.filter { $0.topic == topic }.map(row)
        let page = topic.page.map { "See [\($0)](\($0).md).\n\n" } ?? ""
        return "\n## \(topic.rawValue)\n\n\(page)\(columns)\(rows.joined())"
    }

    private static func row(_ setting: Setting) -> String {
        func code(_ text: String) -> String { text.isEmpty ? "" : "`\(text)`" }
        let range = setting.range.map { " (\($0.lowerBound) to \($0.upperBound))" } ?? ""
        let cells = [
            code(setting.flag), code(setting.key), code(setting.variable),
            code(setting.defaultValue.description), "\(setting.users)",
            code(setting.consul?.names.first ?? ""),
            setting.help.replacing("|", with: "\\|") + range,
        ]
        return "| \(cells.joined(separator: " | ")) |\n"
    }

    private static let columns = """
        | flag | in the file | variable | default | for | Consul's key | what it means |
        |---|---|---|---|---|---|---|

        """

    private static let head = """
        # Configuration

        Every setting of `roost server` and `roost agent`, by topic, with its default and its range.
        `roost config reference` prints this page.

        A setting can be given in three places. A flag wins over an environment variable, a
        variable over the JSON file that `--config` (or `ROOST_CONFIG`) names:

        ```
        {
            "dataDir": "/var/lib/roost",
            "bind": "10.0.0.1",
            "httpPort": 8500
        }
        ```

        The file may be UTF-8 or UTF-16; JSON has no comments. An unknown key in the file is an
        error; an unknown `ROOST_` variable is a warning. `null` leaves a setting at its default.
        Port 0 takes any free port, which the log names. A flag for true or false means true if it
        stands alone. A setting that only the other role uses is named in a warning.

        The file may also have the lists `services`, `checks`, `watches` and `configEntries`. Each
        element is written as in Consul's files, and a reload takes changes up:

        ```
        {
            "services": [{"name": "web", "port": 80}],
            "checks": [{"name": "ssh", "tcp": "localhost:22", "interval": "10s"}]
        }
        ```

        [Consul's files](ConsulConfiguration.md) are read too.

        | command | what it does |
        |---|---|
        | `roost config check` | reads the settings as a start does, starts \
        nothing; prints each value and its source, or the error (exit code 4) |
        | `roost config show` | prints the file with the same settings |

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

    /// The page with details.
    var page: String? {
        switch self {
        case .node: "Deploying"
        case .clients: "Limits"
        case .sessions, .storage: nil
        case .dns: "DNS"
        case .security: "Security"
        case .access: "Tokens"
        case .backup: "Backup"
        case .logs: "Monitoring"
        case .telemetry: "Telemetry"
        case .audit: "Audit"
        case .rates: "RateLimits"
        case .agent: "Agent"
        case .zooKeeper: "ZooKeeperConfiguration"
        }
    }
}
