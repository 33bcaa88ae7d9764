import ArgumentParser
import ClientCommands
import CommandWords
import ConsulCommands
import FileCommands
import Foundation
import Platform

/// The root of all commands.
struct Roost: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "roost",
        abstract: "Coordination server for the clients of ZooKeeper and Consul.",
        discussion: """
            EXAMPLES
              roost server --data-dir /var/lib/roost
              roost kv put app/mode fast
              roost znode get /app/config
              roost history --since 15m
              roost status

            Commands talk to the server or agent at --address or ROOST_HTTP_ADDR, by default \
            127.0.0.1:8500. To select a subtree, write app/ --recursive for the keys that begin \
            with app/, or --znode /app --recursive for znodes.

            Results go to standard output, and errors and hints to standard error. --json prints \
            one JSON value per line. A value may be text, @FILE, or - for standard input.

            EXIT CODES
              0   success
              1   not found, or condition not met
              2   refused by the server, or the address is not the HTTP API
              3   server unreachable
              4   local file or configuration error
              5   damaged file
              6   wrong kind of file, or newer format
              64  wrong usage
            """,
        version: Release.version,
        groupedSubcommands: groups.map { CommandGroup(name: $0.key, subcommands: $0.value) }
    )

    private static let groups: KeyValuePairs<String, [any ParsableCommand.Type]> = [
        "Server": [
            ServerCommand.self, AgentCommand.self, ConfigCommands.self, ValidateCommand.self,
            ReloadCommand.self, LeaveCommand.self,
        ],
        "Data": ClientCommandList.data,
        "History": ClientCommandList.history + FileCommandList.history,
        "Cluster": ClientCommandList.cluster + FileCommandList.cluster,
        "Security": ClientCommandList.security,
        "Backup and migration": FileCommandList.backup,
        "Other": [CompletionCommand.self, VersionCommand.self],
    ]

    /// The parser's help, with the commands before the examples and conventions.
    private static var help: String {
        let parts = helpMessage().components(separatedBy: "\n\n")
        let usage = parts.firstIndex { $0.hasPrefix("USAGE:") } ?? 1
        let commands = parts.filter { $0.contains("SUBCOMMANDS:") }
        let more = "roost help COMMAND explains a command, and roost --version prints the version."
        let ordered = [parts[0]] + commands + parts[1..<usage] + [more]
        return ordered.joined(separator: "\n\n").replacing("SUBCOMMANDS", with: "COMMANDS") + "\n"
    }

    static func main() async {
        Inheritance.record()
        CommandGuard.runIfMeant()
        // ProcessInfo would resolve the symlink, and so hide that the program was run as `consul`.
        let words = CommandLine.arguments
        if ConsulCommandLine.isMeant(byPath: words.first ?? "") {
            Foundation.exit(await ConsulCommandLine.run(Array(words.dropFirst()), program: self))
        }
        let invocation = Invocation(Array(words.dropFirst()))
        do throws(CommandFailure) {
            if let mistake = invocation.mistake ?? invocation.emptyPath ?? invocation.helpAsValue {
                throw .usage(mistake)
            }
            if invocation.asksForOverview { return Terminal.write(Data(help.utf8)) }
            if let help = SettingHelp(invocation.words) {
                return Terminal.write(Data(try help.text.utf8))
            }
        } catch { Foundation.exit(error.reported().rawValue) }
        do { try await run(invocation) } catch { ParserExit.end(with: error, root: self) }
    }

    private static func run(_ invocation: Invocation) async throws {
        var command: any ParsableCommand
        do { command = try await asyncParseAsRoot(invocation.parsedWords) } catch {
            throw invocation.misplacedDash.map { CommandFailure.usage($0).reported() } ?? error
        }
        // The parser takes any unknown word with a dash and an h for a request for help.
        if type(of: command) != invocation.command, let mistake = invocation.misplacedDash {
            throw CommandFailure.usage(mistake).reported()
        }
        guard var waiting = command as? any AsyncParsableCommand else { return try command.run() }
        try await waiting.run()
    }
}

/// Runs the command that the arguments of the process name.
public func runRoostCommand() async { await Roost.main() }
