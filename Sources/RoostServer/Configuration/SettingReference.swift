/// The reference of all settings, generated from `Setting`. `roost config reference` prints it; a
/// test compares it with `Docs.docc/Configuration.md`.
package enum SettingReference {
    package static func markdown() throws(ConfigurationError) -> String {
        let resolved = ResolvedSettings()
        _ = try ServerConfiguration.load(
            flags: [:],
            file: nil,
            environment: [:],
            resolved: resolved
        )
        return head + SettingTopic.allCases.map { section($0, resolved) }.joined()
    }

    private static func section(_ topic: SettingTopic, _ resolved: ResolvedSettings) -> String {
        let rows = Setting.allCases.filter { $0.topic == topic }.map { row($0, resolved) }
        let page = topic.page.map { "See [\($0)](\($0).md).\n\n" } ?? ""
        return "\n## \(topic.rawValue)\n\n\(page)\(columns)\(rows.joined())"
    }

    private static func row(_ setting: Setting, _ resolved: ResolvedSettings) -> String {
        var meaning = setting.explanation
        if let range = resolved.range(setting) {
            meaning += " (\(range.lowerBound) to \(range.upperBound))"
        }
        let standard = setting.standard.description
        let shown = standard.isEmpty ? "" : "`\(standard)`"
        return "| `\(setting.flag)` | `\(setting.rawValue)` | `\(setting.variable)` | \(shown) | "
            + meaning.replacing("|", with: "\\|") + " |\n"
    }

    private static let columns = """
        | flag | in the file | variable | default | what it means |
        |---|---|---|---|---|

        """

    private static let head = """
        # Configuration

        Every setting of `roost server`, by topic, with its default and its range.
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
        Port 0 takes any free port, which the log names.

        | command | what it does |
        |---|---|
        | `roost config check` | reads the settings as `roost server` does, starts \
        nothing; prints each value and its source, or the error (exit code 4) |
        | `roost config show` | prints the file with the same settings |

        """
}

/// The sections of the reference, in order.
enum SettingTopic: String, CaseIterable {
    case node = "Node and cluster"
    case clients = "Clients"
    case sessions = "ZooKeeper sessions"
    case dns = "DNS"
    case security = "TLS"
    case access = "Access"
    case storage = "Storage"
    case backup = "Scheduled backups"
    case logs = "Logs and traces"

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
        }
    }
}
