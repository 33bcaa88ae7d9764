import ArgumentParser
package import LogCommands
import Moments

struct UndoCommand: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "undo",
        abstract: "Reverse one change of keys or znodes, such as the deletion of a folder.",
        discussion: """
            Shows the difference, asks, and then writes it as one new change: all of it or \
            nothing. That change can be undone in turn. roost history shows the index of each \
            change. Several changes, such as those of a large import, are undone together.

            It refuses if one of the keys or znodes was changed again later. With --missing, it \
            restores only those that are still deleted. Locks and ephemeral znodes are left alone. \
            If an old access list returns, the preview names who gains access.

            Exit code 1: refused, or not confirmed; nothing was changed, unless it says so.

            EXAMPLES
              roost history app/ --recursive
              roost undo 42 --dry-run
              roost undo 42
              roost undo 0x2a --missing
              roost undo 42-45 48
            """
    )

    @Argument(
        help: .init("Index or zxid of a change, or a range FIRST-LAST.", valueName: "index"),
        transform: Self.range
    )
    var entries: [ClosedRange<UInt64>]
    @OptionGroup var manner: ReversalOptions
    @OptionGroup var options: ClientOptions

    private static func range(_ text: String) throws -> ClosedRange<UInt64> {
        let ends = text.split(separator: "-", maxSplits: 1, omittingEmptySubsequences: false)
        let low = try IndexText.value(String(ends[0]))
        let high = try IndexText.value(String(ends[ends.count - 1]))
        if low == 0 { throw ValidationError("the index must be at least 1; see roost history") }
        guard low <= high else { throw ValidationError("a range begins with its lower index") }
        return low...high
    }

    func validate() throws {
        let sorted = entries.sorted { $0.lowerBound < $1.lowerBound }
        if zip(sorted, sorted.dropFirst()).contains(where: { $0.overlaps($1) }) {
            throw ValidationError("give each change only once")
        }
    }

    func run(with client: ConsulClient) async throws {
        let reversal = Reversal(client: client, options: manner, json: options.json)
        try await reversal.undo(entries)
    }
}

/// What `roost rewind` selects, and its requests. The command itself is in FileCommands.
package struct RewindOptions: ParsableArguments {
    @Argument(help: .init("A prefix of keys; with --znode a znode.", valueName: "name"))
    var written: String?
    @Flag(help: "NAME is the path of a ZooKeeper znode.") var znode = false
    @Flag(
        name: .recursive,
        help: "The folder NAME with all its keys. A znode is always rewound with all below it."
    )
    var recursive = false
    @Flag(help: .hidden) var key = false
    @Flag(help: "All keys that begin with NAME, also in other folders.") var prefix = false
    @OptionGroup var manner: ReversalOptions
    @OptionGroup var options: ClientOptions

    package init() {}

    package var name: String { subject.name }
    package var isOfZnodes: Bool { subject.isZnode }

    /// The prefix, if the user must say whether its neighbours are meant.
    package var openPrefix: OpenPrefix? { prefix ? nil : OpenPrefix(subject) }

    private var subject: Subject {
        let name = written ?? ""
        return znode ? .subtree(ZnodePath(argument: name).text) : .prefix(KeyName(name).written)
    }

    package func validate() throws {
        guard written != nil, !znode || !prefix && !key else {
            throw ValidationError("give either FOLDER/ --recursive for keys, or --znode PATH")
        }
        if znode { return try ZnodePath(argument: written ?? "").validate() }
        guard recursive || prefix else {
            throw ValidationError(
                "add --recursive for a folder of keys, or --znode for a znode; "
                    + "roost history --restore rewinds a single key"
            )
        }
    }

    /// Rewinds to a moment in the history.
    package func rewind(to: String) async throws {
        let reader = MomentReader()
        let moment = try reader.pastPoint(to, option: "--to")
        if let text = reader.explanation(of: to, as: moment) { Terminal.printError(text) }
        try await perform { try await $0.rewind(subject, to: moment) }
    }

    /// Rewinds to a backup; see `BackupRewind.run`.
    package func rewind(
        probingWith empty: [UInt8],
        lists: ListChoice?,
        to open: () throws -> RewindSource
    ) async throws {
        try await perform {
            var reversal = $0
            reversal.listChoice = lists
            try await BackupRewind(reversal: reversal, subject: subject).run(
                empty: empty,
                open: open
            )
        }
    }

    /// Runs a rewind, unless its name is ambiguous.
    private func perform(_ rewind: (Reversal) async throws -> Void) async throws {
        try await options.perform { client in
            let name = written ?? ""
            _ = try znode ? ZnodePath(argument: name).exact : KeyName.prefix(name)
            if let open = openPrefix, !KeyName(name).isOdd {
                try open.refuseNeighbours(among: await client.quiet.keys(name, separator: "/"))
            }
            var reversal = Reversal(client: client, options: manner, json: options.json)
            reversal.openPrefix = openPrefix
            try await rewind(reversal)
        }
    }
}

struct ReversalOptions: ParsableArguments {
    @Flag(help: "Only restore deleted items, and keep later writes.") var missing = false
    @Flag(help: "Only show the difference.") var dryRun = false
    @Flag(name: [.short, .long], help: "Do not ask; needed without a terminal.") var yes = false
}
