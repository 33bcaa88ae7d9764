import ArgumentParser
import Moments

struct UndoCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "undo",
        abstract: "Reverse one change of keys or znodes, such as the deletion of a folder.",
        discussion: """
            Shows the difference, asks, and then writes it as one new change: all of it or \
            nothing. That change can be undone in turn. roost history shows the index of each \
            change.

            It refuses if one of the keys or znodes has been changed again since; --missing \
            then brings back what is still gone. Locks and ephemeral znodes are left alone.

            Exit code 1: refused, or not confirmed; nothing was changed.

            EXAMPLES
              roost history app/ --prefix
              roost undo 42 --dry-run
              roost undo 42
              roost undo 0x2a --missing
            """
    )

    @Argument(help: "Index or zxid of the change.", transform: IndexText.value) var index: UInt64
    @OptionGroup var manner: ReversalOptions
    @OptionGroup var options: ClientOptions

    func validate() throws {
        if index == 0 { throw ValidationError("the index must be at least 1; see roost history") }
    }

    func run() async throws {
        try await options.perform { client in
            let reversal = Reversal(client: client, options: manner, json: options.json)
            try await reversal.undo(entry: index)
        }
    }
}

struct RewindCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rewind",
        abstract: "Bring a folder of keys or a subtree of znodes back to an earlier moment.",
        discussion: """
            Shows the difference, asks, and then writes it as one new change: all of it or \
            nothing. What was created since is deleted, unless you add --missing. roost undo \
            reverses a rewind.

            Name the last good change, not the first bad one. Everything returns as it was \
            then, also with --missing, so an earlier moment brings back stale values and finished \
            jobs. Local times are in the zone that date uses.

            It refuses if the history does not reach back that far, or if something in the \
            difference changes before you confirm; --yes takes such a change back too. Locks and \
            ephemeral znodes are left alone.

            Exit code 1: refused, or not confirmed; nothing was changed.

            EXAMPLES
              roost rewind --prefix app/ --to 10:42 --dry-run
              roost rewind --prefix app/ --to 15m
              roost rewind --prefix app/ --to 2026-12-30T10:42:00Z
              roost rewind --znode /app --to 41      as it was after change 41
              roost rewind --znode /app --to 0x29 --missing
            """
    )

    @Option(help: "All keys that begin with this.") var prefix: String?
    @Option(help: ArgumentHelp("This znode and all below it.", valueName: "path"))
    var znode: String?
    @Option(help: ArgumentHelp(MomentReader.pointHelp, valueName: "moment")) var to: String
    @OptionGroup var manner: ReversalOptions
    @OptionGroup var options: ClientOptions

    func validate() throws {
        guard (prefix == nil) != (znode == nil) else {
            throw ValidationError("give either --prefix for keys, or --znode")
        }
        if let znode { try ZnodePath(argument: znode).validate() }
        _ = try MomentReader().pastPoint(to, option: "--to")
    }

    func run() async throws {
        let reader = MomentReader()
        let moment = try reader.pastPoint(to, option: "--to")
        if case .time(let time) = moment {
            Terminal.printError(reader.explanation(of: to, milliseconds: time))
        }
        let keys = Subject.prefix(prefix ?? "")
        let subject = znode.map { Subject.subtree(ZnodePath(argument: $0).text) } ?? keys
        try await options.perform { client in
            let reversal = Reversal(client: client, options: manner, json: options.json)
            try await reversal.rewind(subject, to: moment)
        }
    }
}

struct ReversalOptions: ParsableArguments {
    @Flag(help: "Only bring back what is gone; keep what was written since.") var missing = false
    @Flag(help: "Only show the difference.") var dryRun = false
    @Flag(name: [.short, .long], help: "Do not ask; needed without a terminal.") var yes = false
}
