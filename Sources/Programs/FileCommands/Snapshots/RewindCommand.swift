import ArgumentParser
import Backup
import Bytes
import ChangeRecords
import ClientCommands
import LogCommands
import Moments
import StateMachine

/// `roost rewind`. It is in this module because it can read backups. `RewindOptions` talks to the
/// server.
struct RewindCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rewind",
        abstract: "Bring a folder of keys or a subtree of znodes back to an earlier moment.",
        discussion: """
            Shows the difference, asks, and then writes it as one new change: all of it or \
            nothing. What was created since is deleted, unless you add --missing. roost undo \
            reverses a rewind.

            Give the last moment at which the data was good. A moment that is too early also \
            reverts good changes, and brings back what was deleted on purpose. Local times are in \
            the zone that date uses.

            If the history does not reach back that far, add --from with a snapshot or a directory \
            of backups on this machine. Without --to, the newest state of that directory is used. \
            A very large folder of keys is then restored by several changes.

            From the history, znodes get their old access lists, and the preview names who gains \
            access. From a backup, a znode gets the narrower of its present list and the backup's. \
            If neither is narrower, as after a changed password, nothing is rewound until you \
            choose with --lists.

            If one of the listed keys or znodes changes before you confirm, nothing is rewound; \
            --yes overwrites such a change. Locks and ephemeral znodes are left alone. \
            app --recursive is refused if it would take apple too: write app/ for the folder, or \
            --prefix app for both.

            Exit code 1: refused, or not confirmed.

            EXAMPLES
              roost rewind app/ --recursive --to 10:42 --dry-run
              roost rewind app/ --recursive --to 15m
              roost rewind app/ --recursive --to 2026-12-30T10:42:00Z
              roost rewind --znode /app --recursive --to 41      as it was after change 41
              roost rewind --znode /app --recursive --to 0x29 --missing
              roost rewind app/ --recursive --from /backup/roost --to 2d
              roost rewind --znode /app --recursive --from monday.snap
              roost rewind --znode /app --recursive --from monday.snap --lists present
            """
    )

    @Option(help: .init(MomentReader.pointHelp, valueName: "moment")) var to: String?
    @Option(
        help: .init("Snapshot file, directory of backups, or - for stdin.", valueName: "backup")
    )
    var from: String?
    @OptionGroup var backups: BackupOptions
    @Option(help: .init("With --from: where to unpack; default: /var/tmp.", valueName: "dir"))
    var scratch: String?
    @Option(
        help: .init(
            "With --from: present or snapshot, for a znode where neither list is narrower.",
            valueName: "choice"
        )
    )
    var lists: String?
    @OptionGroup var options: RewindOptions

    func validate() throws {
        if let lists, ListChoice(rawValue: lists) == nil {
            throw ValidationError("--lists must be present or snapshot")
        }
        if lists != nil, from == nil || !options.isOfZnodes {
            throw ValidationError("--lists needs --from and --znode")
        }
        if let from { return try backups.validate(for: from, to: to) }
        guard let to else { throw ValidationError("give --to with a moment, or --from a backup") }
        guard backups.cluster == nil, scratch == nil else {
            throw ValidationError("--cluster and --scratch need --from")
        }
        _ = try MomentReader().pastPoint(to, option: "--to")
    }

    func run() async throws {
        guard let from else { return try await options.rewind(to: to ?? "") }
        var empty = Excerpt(of: options.isOfZnodes ? .znode : .key)
        // This range contains no key, so the server need not read the folder.
        empty.head.end = "\0"
        let choice = lists.flatMap(ListChoice.init(rawValue:))
        try await options.rewind(probingWith: empty.bytes, lists: choice) {
            let (state, time) = try open(from)
            let index = state.machine.summary.clientIndex
            let text = "index \(index) (\(TimeText.text(milliseconds: time))) of \(from)"
            try refuseNeighbours(in: state, named: text)
            return RewindSource(text) { start, bytesMax in
                let excerpt = try cut(state, named: text, from: start, bytesMax: bytesMax)
                return (excerpt.bytes, excerpt.head.end)
            }
        }
    }

    private func open(_ path: String) throws -> (state: ReplayedState, time: Int64) {
        let place = scratch ?? BackupOptions.usualScratch
        if BackupOptions.isDirectory(path) {
            return try DirectoryRestore(path, to: to, backups).state(scratch: place)
        }
        return try InputFile.withPath(of: path) { readable in
            try SnapshotFile.naming(path) {
                let file = try BackupFile(readable)
                return (try ReplayedState(unpacking: file, in: place), try file.describe().time)
            }
        }
    }

    /// Throws if the backup has a neighbour of the prefix, which would come back.
    private func refuseNeighbours(in state: ReplayedState, named source: String) throws {
        guard let prefix = options.openPrefix else { return }
        let name = Array(prefix.name.utf8)
        var found: [String] = []
        try SnapshotFile.naming(source) {
            try state.read { view in
                try view.forEachKeyUnordered(prefix: name.rawSpan) { entry in
                    let key = ByteString(copying: entry.key).text
                    if prefix.isNeighbour(key) { found.append(key) }
                    return found.isEmpty
                }
            }
        }
        try prefix.refuseNeighbours(among: found)
    }

    private func cut(
        _ state: ReplayedState,
        named source: String,
        from start: ByteString,
        bytesMax: Int
    ) throws(CommandFailure) -> Excerpt {
        let name = Array(options.name.utf8)
        let found = try SnapshotFile.naming(source) {
            try state.read { view -> Excerpt? in
                options.isOfZnodes
                    ? try Excerpt.znodes(from: name, bytesMax: bytesMax, in: view)
                    : try Excerpt.keys(below: name, from: start, bytesMax: bytesMax, in: view)
            }
        }
        guard let found else {
            throw .conditionNotMet(
                "'\(options.name)' exceeds the \(bytesMax >> 20) MiB of one change, so nothing "
                    + "was changed; create it if it is gone, and rewind its children one by one"
            )
        }
        // Refuse an empty excerpt, or a wrong backup or moment would delete all that is selected.
        guard !found.isEmpty else {
            let kind = options.isOfZnodes ? "znode" : "key that begins with"
            throw .conditionNotMet(
                "\(source) has no \(kind) '\(options.name)', so nothing was changed; check the "
                    + "name, or choose a moment before the mistake with --to or another snapshot"
            )
        }
        return found
    }
}
