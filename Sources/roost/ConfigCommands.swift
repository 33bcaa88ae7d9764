import ArgumentParser
import Foundation
import RoostServer

struct ConfigCommands: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "config",
        abstract: "Check and show server settings.",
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
        abstract: "Print effective settings and their sources.",
        discussion: """
            Takes the flags of roost server and reads the same file, environment and certificates,
            but starts nothing. Brackets show the effective value. Secrets are hidden. Suspicious
            settings are warnings on standard error.

            Exit code 4: invalid configuration.

            EXAMPLES
              roost config check --config /etc/roost/roost.json
              roost config check --config /etc/roost/roost.json --changed
              roost config check -config-dir /etc/consul.d --changed
              ROOST_HTTP_PORT=9500 roost config check --name n1 --json
            """
    )

    @Flag(help: "Only print settings that differ from the default.") var changed = false
    @Flag(help: "Print JSON lines.") var json = false
    @OptionGroup var options: SettingOptions

    func validate() throws { _ = try options.consulFlags() }

    private struct Row: Encodable {
        var setting: String
        var value: String
        var meaning: String?
        var source: String
    }

    func run() async throws {
        let (settings, resolved) = try await options.readConfiguration()
        do {
            let warnings = settings.warnings + (try await settings.checkCredentials())
            warnings.forEach { Terminal.printError("warning: \($0)") }
        } catch {
            throw CommandFailure.configuration("\(error)").reported()
        }
        let rows = Setting.allCases.compactMap { setting -> Row? in
            guard let entry = resolved.entry(setting), !changed || entry.source != .standard else {
                return nil
            }
            let isHidden = setting.isSecret && !entry.value.description.isEmpty
            return Row(
                setting: setting.rawValue,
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
    }
}

struct ConfigShow: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "show",
        abstract: "Print the effective settings as a configuration file.",
        discussion: """
            Omits defaults (add them with --all) and secrets (add them with --secrets). The peer
            key is never printed.

            EXAMPLES
              roost config show --name n1 --bind 10.0.0.1 >roost.json
              roost config show --config roost.json --all --json
              roost config show -config-dir /etc/consul.d >roost.json
            """
    )

    @Flag(help: "Include defaults.") var all = false
    @Flag(help: "Include secrets.") var secrets = false
    @Flag(help: "Print one line.") var json = false
    @OptionGroup var options: SettingOptions

    func validate() throws { _ = try options.consulFlags() }

    func run() async throws {
        let resolved = try await options.readConfiguration().resolved
        var members: [String: FileValue] = [:]
        if resolved.entry(.peerKey)?.value != .text("") {
            Terminal.printError(
                "warning: the peer key is left out; put it in a file, and set "
                    + "\"\(Setting.peerKeyFile.rawValue)\""
            )
        }
        for setting in Setting.allCases where secrets && setting != .peerKey || !setting.isSecret {
            guard let entry = resolved.entry(setting), all || entry.source != .standard else {
                continue
            }
            members[setting.rawValue] = FileValue(value: entry.value)
        }
        if json { return try Terminal.json(members) }
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        Terminal.write(try encoder.encode(members) + Data("\n".utf8))
    }

    private struct FileValue: Encodable {
        var value: Setting.Default

        func encode(to encoder: any Encoder) throws {
            var container = encoder.singleValueContainer()
            switch value {
            case .text(let text): try container.encode(text)
            case .number(let number): try container.encode(number)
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

    func run() async throws {
        do {
            Terminal.write(Data(try SettingReference.markdown().utf8))
        } catch {
            throw CommandFailure.configuration("\(error)").reported()
        }
    }
}

extension SettingOptions {
    /// Reads the configuration as at startup; prints an error and exits with its code.
    fileprivate func readConfiguration() async throws -> (
        settings: ServerConfiguration, resolved: ResolvedSettings
    ) {
        let resolved = ResolvedSettings()
        do { return (try configuration(resolved: resolved), resolved) } catch {
            throw CommandFailure.configuration("\(error)").reported()
        }
    }
}
