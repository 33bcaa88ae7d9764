import ArgumentParser
import Backup
import Bytes
import ClientCommands
import ConsulConfiguration
import Foundation
import LocalAgent
import LogCommands
import Membership
import ProcessConfiguration
import Settings
import TextFormats

struct ConfigCommands: AsyncParsableCommand, SettingCommand {
    static let role: Role? = nil
    static let configuration = CommandConfiguration(
        commandName: "config",
        abstract: "Check and show the settings of a server or agent.",
        discussion: """
            EXAMPLES
              roost config check --config /etc/roost/roost.json
              roost config check -config-dir /etc/consul.d
              roost config show --config /etc/roost/roost.json
              roost config reference
            """,
        subcommands: [ConfigCheck.self, ConfigShow.self, ConfigReference.self]
    )
}

struct ConfigCheck: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "check",
        abstract: "Print effective settings and their sources, and who can do what at each port.",
        usage: "roost config check <options>",
        discussion: """
            Reads the same flags, files, variables and certificates as a server or agent would, \
            but starts nothing. Secrets are hidden, and suspicious settings get a warning on \
            standard error. Consul's files describe an agent unless they have server = true. Run \
            this as the server's user, because it tests the directory of backups by writing a \
            file.

            With the files of a Consul client it also asks the servers. If they are Consul's, it \
            tells whether the agent can work there. That changes nothing, and the client may run.

            Exit code 4: invalid configuration, a service or check that would not work, data from \
            before Consul last ran in the directory, or an agent that cannot work at Consul's \
            servers.

            EXAMPLES
              roost config check --config /etc/roost/roost.json
              roost config check --config /etc/roost/roost.json --changed
              roost config check --config /etc/roost/roost.json --access
              roost config check -config-dir /etc/consul.d --changed
              roost config check --zoo-cfg /etc/zookeeper/conf/zoo.cfg --changed
              ROOST_HTTP_PORT=9500 roost config check --name n1 --json
            """
    )

    @Flag(help: "Only print settings that differ from the default.") var changed = false
    @Flag(help: "Only print who can do what at each port.") var access = false
    @Flag(help: "Print JSON lines: of settings, or with --access of ports.") var json = false
    @Option(help: "Read the settings as a server or as an agent would.") var role: CommandRole?
    @OptionGroup var options: SettingOptions<ConfigCommands>

    func validate() throws { _ = try options.consulFlags() }

    private struct Row: Encodable {
        var setting: String
        var value: String
        var meaning: String?
        var source: String
    }

    func run() async throws {
        let settings = try options.sources(role: role?.role).loadOrExit()
        let cluster = AccessTable.storedProtection(of: settings)
        let warnings = try await Self.judge(settings, cluster: cluster)
        for warning in warnings { Terminal.printError("warning: \(warning)") }
        Self.tryBackups(in: settings.settings.text(.backupDirectory))
        if settings.role == .agent { try await Self.tryConsul(settings) }
        let report = AccessReport(settings, cluster: cluster)
        if access, json { return try AccessTable.printJSON(report) }
        if access { return AccessTable.print(report, of: settings) }
        let rows = Setting.all.compactMap { setting -> Row? in
            let entry = settings.settings.entry(setting)
            guard setting.isUsed(by: settings.role), !changed || entry.source != .byDefault else {
                return nil
            }
            let isHidden = setting.isSecret && !entry.value.description.isEmpty
            return Row(
                setting: setting.key,
                value: isHidden ? "(secret)" : entry.value.description,
                meaning: settings.meaning(of: setting),
                source: entry.source.description
            )
        }
        if json { return try rows.forEach { try Terminal.json($0) } }
        let cells = rows.map { row in
            let parts = [row.value, row.meaning.map { "(\($0))" } ?? ""].filter { !$0.isEmpty }
            return [
                row.setting, parts.isEmpty ? "-" : parts.joined(separator: " "), row.source,
            ]
        }
        Terminal.table(["SETTING", "VALUE", "FROM"], cells)
        if changed { return }
        Terminal.line("")
        AccessTable.print(report, of: settings)
    }

    /// If the servers are Consul's, tells whether the agent can work there.
    private static func tryConsul(_ settings: ServerConfiguration) async throws {
        let security = try ClientSecurity.parse([]).resolved(ProcessInfo.processInfo.environment)
        let agent = try AgentConfiguration(settings, security: security)
        guard let check = try await ConsulCheck.run(agent) else { return }
        for warning in check.warnings { Terminal.printError("warning: \(warning)") }
        guard check.errors.isEmpty else {
            let reasons = check.errors.joined(separator: "; ")
            throw CommandFailure.configuration("cannot work at Consul's servers: \(reasons)")
                .reported()
        }
        guard !check.servers.isEmpty else { return }
        let names = check.servers.joined(separator: ", ")
        Terminal.printError("this agent can work at Consul's servers: \(names)")
    }

    /// Tests whether backups can be written. A failure only warns, since files are often checked on
    /// another machine, and a server starts anyway.
    private static func tryBackups(in directory: String) {
        guard !directory.isEmpty else { return }
        do { try BackupVolume.tryWriting(in: directory) } catch {
            Terminal.printError(
                "warning: backupDirectory: backups would fail here: \(error); mount the volume, "
                    + "create the directory's parent, and let the server's user write there"
            )
        }
    }

    /// Returns the warnings that a start would print. If the start would fail or drop a definition,
    /// prints the error and throws exit code 4.
    /// - Parameter cluster: the protection that the data directory holds.
    static func judge(_ settings: ServerConfiguration, cluster: Protection = .open) async throws
        -> [String]
    {
        do {
            let errors = settings.definitionErrors
            guard errors.isEmpty else {
                throw CommandFailure.configuration(errors.joined(separator: "; "))
            }
            try settings.checkPorts()
            try settings.checkNamedFiles()
            try settings.checkAccess(cluster: cluster)
            try settings.checkHeldLevel()
            try settings.checkGrowth()
            try settings.checkConsulHasNotRun()
            let warnings = settings.warnings + settings.machineWarnings
            guard settings.role == .agent else {
                return warnings + (try settings.security.checkFiles())
            }
            let security = try ClientSecurity.parse([]).resolved(
                ProcessInfo.processInfo.environment
            )
            if settings.security.httpsPort != nil { _ = try settings.security.checkFiles() }
            // Missing servers are no error here: a service unit may add --servers, and a Consul
            // client may wait for a join.
            let agent = try AgentConfiguration(settings, security: security)
            let all = warnings + (agent.security?.warnings ?? [])
            guard agent.servers.isEmpty, !settings.replacesConsul else { return all }
            return all + [
                "these are a client agent's settings, and it cannot start with them alone: "
                    + AgentConfiguration.missingServers
            ]
        } catch {
            throw CommandFailure.configuration("\(error)").reported()
        }
    }
}

struct ConfigShow: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "show",
        abstract: "Print the effective settings as a configuration file.",
        usage: "roost config show <options>",
        discussion: """
            Leaves out defaults unless you add --all. Leaves out secrets, services, checks, \
            watches and config entries unless you add --secrets. The peer key is never printed. \
            For a server, it also says on standard error what these settings do with failed and \
            new members.

            EXAMPLES
              roost config show --name n1 --bind 10.0.0.1 >roost.json
              roost config show --config roost.json --all --json
              roost config show -config-dir /etc/consul.d --secrets >roost.json
            """
    )

    @Flag(help: "Include defaults.") var all = false
    @Flag(help: "Include secrets.") var secrets = false
    @Flag(help: "Print one line.") var json = false
    @Option(help: "Read the settings as a server or as an agent would.") var role: CommandRole?
    @OptionGroup var options: SettingOptions<ConfigCommands>

    func validate() throws { _ = try options.consulFlags() }

    func run() async throws {
        let loaded = try options.sources(role: role?.role).loadOrExit()
        let resolved = loaded.settings
        var members: [String: FileValue] = [:]
        if !resolved.text(.peerKey).isEmpty, resolved.entry(.peerKey).source != .zooKeeperDefault {
            Terminal.printError(
                "warning: the peer key is left out; put it in a file, and set "
                    + "\"\(Setting.peerKeyFile.key)\""
            )
        }
        for setting in Setting.all where secrets && setting != .peerKey || !setting.isSecret {
            // The printed file replaces ZooKeeper's configuration, and so must not refer to it.
            if setting == .zooCfg || setting == .zooImage { continue }
            let entry = resolved.entry(setting)
            // If this default were set explicitly, an interrupted server would leave the cluster.
            if setting == .skipLeaveOnInterrupt, resolved.role == .server,
                entry.source == .byDefault
            {
                continue
            }
            guard setting.isUsed(by: resolved.role), all || entry.source != .byDefault else {
                continue
            }
            members[setting.key] = .setting(entry.value)
        }
        let written = loaded.consul?.definitions.written ?? [:]
        if secrets {
            for (key, list) in written { members[key.rawValue] = .definition(.array(list)) }
        } else if !written.isEmpty {
            let keys = written.keys.map(\.rawValue).sorted().joined(separator: ", ")
            Terminal.printError(
                "warning: left out, since they may hold secrets: \(keys); add --secrets"
            )
        }
        if json { return try Terminal.json(members) }
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        Terminal.write(try encoder.encode(members) + Data("\n".utf8))
        if resolved.role == .server { show(loaded.memberPolicy) }
    }

    private func show(_ policy: MemberPolicy) {
        Terminal.printError(
            "what happens to members, unless autopilot's configuration was set by its API:"
        )
        for line in Terminal.lines(of: policy.rules.map { [$0.subject, $0.rule] }) {
            Terminal.printError("  \(line)")
        }
    }

    private enum FileValue: Encodable {
        case setting(SettingValue)
        case definition(JSONValue)

        func encode(to encoder: any Encoder) throws {
            var container = encoder.singleValueContainer()
            switch self {
            case .setting(.number(let number)): try container.encode(number)
            case .setting(let value): try container.encode(value.description)
            case .definition(.null): try container.encodeNil()
            case .definition(.bool(let bool)): try container.encode(bool)
            case .definition(.number(let text)): try container.encode(Decimal(string: text))
            case .definition(.string(let text)): try container.encode(text.text)
            case .definition(.array(let elements)):
                try container.encode(elements.map(Self.definition))
            case .definition(.object(let members)):
                let pairs = members.map { ($0.name, Self.definition($0.value)) }
                try container.encode(Dictionary(pairs) { _, last in last })
            }
        }
    }
}

struct ConfigReference: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "reference",
        abstract: "Print the reference of all settings as Markdown.",
        discussion: """
            EXAMPLE
              roost config reference | less
            """
    )

    func run() async throws { Terminal.write(Data(SettingReference.markdown.utf8)) }
}

/// The value of `--role`.
enum CommandRole: String, CaseIterable, ExpressibleByArgument {
    case server
    case agent

    fileprivate var role: Role { self == .server ? .server : .agent }
}
