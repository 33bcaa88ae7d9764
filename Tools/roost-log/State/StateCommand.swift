import ArgumentParser
import Backup
import Bytes
import LogCommands
import Moments
import Raft
import RaftStore
import StateMachine
import TextFormats

struct StateCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "state",
        abstract: "Print or export the state at any point in the log.",
        discussion: """
            Rebuilds the state from the newest snapshot or state before the point and the log. A \
            time includes all entries up to that time.

            EXAMPLES
              roost-log state --znode /app --recursive
              roost-log state --at 120000 --kind key --json
              roost-log state --at 2026-11-25T12:00:00Z --find password
              roost-log state --snapshot snapshots/1200-3.mdb --key app/mode
              roost-log state --at 15m --write-directory /var/lib/roost-before
              roost server --data-dir /var/lib/roost-before

            EXPORT
              --write-directory creates the data directory of one server of a new cluster;
              start the others with empty directories. Its sessions end, and it grants no
              lock for a minute. What was revoked after --at stays so, as in roost snapshot
              restore. --write-snapshot creates INDEX-TERM.mdb and its manifest, with the
              exact past state.

            LIMITS
              Only points covered by the remaining snapshots and log can be rebuilt, from
              committed entries. The table shortens values; JSON lines do not. A corrupt
              state and its snapshots are ignored unless --use-diverged is set. If the
              log is unreadable, the newest intact state is printed, with exit code 3.
            """
    )

    @OptionGroup var place: DirectoryArgument
    @OptionGroup var scratch: ScratchOptions
    @OptionGroup var divergence: DivergenceOptions
    @OptionGroup var names: NameOptions

    @Option(help: .init("\(MomentReader.pointHelp) Default: newest."))
    var at: String?

    @Option(help: .init("Snapshot file to read instead of a data directory.", valueName: "file"))
    var snapshot: String?

    @Flag(help: "Rebuild from snapshot and log, ignoring the server's state.")
    var fromLog = false

    @Option(help: .init("Only print this kind: znode, key, service, ... Repeatable."))
    var kind: [String] = []

    @Option(
        help: .init("Only print items with this text in their name or value.", valueName: "text")
    )
    var find: String?

    @Option(parsing: .unconditional, help: .init("Maximum number of items.", valueName: "count"))
    var limit: Int?

    @Flag(help: "Only print counts, index and digest.")
    var summary = false

    @Option(help: .init("Create a data directory for a new cluster.", valueName: "dir"))
    var writeDirectory: String?

    @Option(help: .init("Name of the new node.", valueName: "name"))
    var name = "n1"

    @Flag(help: "The new cluster grants locks at once, since all their holders have stopped.")
    var noLockDelay = false

    @Flag(help: "The new cluster undoes the changes of rights and access lists after --at.")
    var reviveTokens = false

    @Option(
        help: .init(
            "present or snapshot: a znode's list where neither is narrower.",
            valueName: "choice"
        )
    )
    var lists: String?

    @Option(help: .init("Create a snapshot in this directory.", valueName: "dir"))
    var writeSnapshot: String?

    func validate() throws {
        if let limit, limit < 1 { throw ValidationError("--limit must be at least 1") }
        if at != nil, snapshot != nil || place.savedState != nil {
            throw ValidationError("--at cannot be used with a snapshot")
        }
        if writeDirectory != nil, writeSnapshot != nil {
            throw ValidationError("use --write-directory or --write-snapshot, not both")
        }
        if noLockDelay, writeDirectory == nil {
            throw ValidationError("--no-lock-delay needs --write-directory")
        }
        if reviveTokens || lists != nil, writeDirectory == nil {
            throw ValidationError("--revive-tokens and --lists need --write-directory")
        }
        if let lists, ListChoice(rawValue: lists) == nil {
            throw ValidationError("--lists must be present or snapshot")
        }
        if reviveTokens, lists == ListChoice.present.rawValue {
            throw ValidationError(
                "--revive-tokens takes all past lists, so it excludes --lists present"
            )
        }
        let selects = !(kind + names.znode + names.key + names.session).isEmpty || find != nil
        if selects || limit != nil, writeDirectory != nil || writeSnapshot != nil {
            throw ValidationError(
                "--write-directory and --write-snapshot write all data, so they take no filter; "
                    + "to bring back a part, use roost rewind"
            )
        }
        if let at { _ = try MomentReader().point(at, option: "--at") }
        _ = try ItemFilter(names, kind)
    }

    private var options: DirectoryOptions { place.options }

    func run() throws {
        let filter = try ItemFilter(names, kind, text: find)
        if let snapshot = snapshot ?? place.savedState {
            try options.run { output in
                let source = try StateSource(snapshotAt: snapshot, scratch: scratch.path)
                try show(source, filter, Self.membership(ofSnapshotAt: snapshot), output)
                return .success
            }
            return
        }
        let point = try at.map { try MomentReader().announcedPoint($0, option: "--at") }
        if options.hasBackups {
            return try options.inspectBackups { backups, output in
                let source = try StateSource(backups, at: point, scratch: scratch.path)
                let base = backups.snapshots.last { $0.index <= source.index }
                try show(source, filter, base?.head.manifest.membership, output) {
                    let later = try ChainReplay.furthest(of: backups, scratch: scratch.path)
                    if later.index < backups.chain.last {
                        Output.printError(
                            "the backup is unreadable after entry \(later.index.rawValue), and so "
                                + "are its revocations"
                        )
                    }
                    return StateSource(later.state, scratch: scratch.path)
                }
                return .success
            }
        }
        let isOnlyRead = writeDirectory == nil && writeSnapshot == nil
        if point == nil, isOnlyRead, !fromLog, let reason = Rescue.obstacle(inLogOf: options.path) {
            return try options.run { try showWithoutLog(filter, because: reason, $0) }
        }
        try options.inspect { directory, output in
            let replay = try Replay(
                directory,
                scratch: scratch.path,
                usesDiverged: divergence.isUsed
            )
            let isBrief = isOnlyRead && (summary || filter.isOfSingleNames)
            // A brief read holds a running server's pages until it ends.
            output.holdsAll = isBrief
            let source = try StateSource(replay, at: point, usesState: !fromLog, isBrief: isBrief)
            let membership = try Self.membership(of: directory, at: source.index)
            try show(source, filter, membership, output) {
                try StateSource(replay, at: nil, usesState: !fromLog)
            }
            return .success
        }
    }

    /// Shows the newest intact state or snapshot of a directory whose log cannot be read.
    private func showWithoutLog(_ filter: ItemFilter, because reason: String, _ output: Output)
        throws -> ExitCode
    {
        let rescue = try Rescue(
            options.path,
            reason: reason,
            scratch: scratch.path,
            usesDiverged: divergence.isUsed
        )
        for warning in rescue.warnings { Output.printError(warning) }
        Output.printError(
            "\(reason); showing the \(rescue.source.text), which lacks \(rescue.lossText)"
        )
        try show(rescue.source, filter, nil, output)
        return ExitCodes.logDamage
    }

    /// - Parameter newest: opens the last state that the source has.
    private func show(
        _ source: StateSource,
        _ filter: ItemFilter,
        _ membership: MembershipRecord?,
        _ output: Output,
        newest: () throws -> StateSource? = { nil }
    ) throws {
        if let writeDirectory {
            let beginning = try StateExport(source)
            let differences = at == nil ? [] : try repeatRevocations(of: newest, in: beginning)
            let manifest = try beginning.writeDirectory(
                writeDirectory,
                name: name,
                delaysLocks: !noLockDelay
            )
            report(writeDirectory, manifest, after: beginning.index, differences, output)
        } else if let writeSnapshot {
            guard let membership else {
                throw InspectionFailure.other("unknown membership at that entry")
            }
            let beginning = try StateExport(source)
            let manifest = try beginning.writeSnapshot(writeSnapshot, membership)
            report(writeSnapshot, manifest, after: beginning.index, [], output)
        } else if summary {
            report(source, output)
        } else {
            try list(source, filter, output)
        }
    }

    private func repeatRevocations(of newest: () throws -> StateSource?, in past: StateExport)
        throws -> [String]
    {
        let later: StateSource?
        do { later = try newest() } catch {
            let reason = "the later revocations are unreadable (\(InspectionFailure(error)))"
            guard reviveTokens else {
                throw InspectionFailure.other("\(reason); --revive-tokens goes on without them")
            }
            Output.printError(reason)
            return []
        }
        let choice = lists.flatMap(ListChoice.init(rawValue:))
        return try later?.read {
            try past.state.repeatRevocations(of: $0, revivesTokens: reviveTokens, lists: choice)
        } ?? []
    }

    private func list(
        _ source: StateSource,
        _ filter: ItemFilter,
        _ output: Output
    ) throws {
        if !options.json { output.line(ItemTable.heading) }
        var left = limit ?? .max
        try source.read { view in
            try filter.forEachItem(in: view) { item in
                if options.json {
                    output.json { ItemJSON.write(item, to: &$0) }
                } else {
                    output.line(ItemTable.row(item))
                }
                left -= 1
                return left > 0
            }
        }
    }

    private func report(_ source: StateSource, _ output: Output) {
        let summary = source.summary
        let rows: [(name: String, value: UInt64)] = [
            ("index", summary.appliedIndex), ("term", summary.appliedTerm),
            ("znodes", summary.znodeCount), ("ephemerals", summary.ephemeralCount),
            ("znodeBytes", summary.znodeBytes), ("keys", summary.keyCount),
            ("zooKeeperSessions", summary.zooKeeperSessionCount),
        ]
        let digest = Hexadecimal.text(summary.digest)
        guard options.json else {
            let cells = rows.map { [$0.name, "\($0.value)"] } + [["digest", digest]]
            output.table(["WHAT", "VALUE"], cells)
            return
        }
        output.json { json in
            for row in rows { json.member(row.name, row.value) }
            json.member("digest", digest)
        }
    }

    private func report(
        _ path: String,
        _ manifest: SnapshotManifest,
        after index: LogIndex,
        _ differences: [String],
        _ output: Output
    ) {
        guard options.json else {
            for line in differences { output.line(line) }
            output.line("wrote the state after entry \(index.rawValue) to \(path)")
            return
        }
        output.json { json in
            json.member("written", path)
            json.member("index", index.rawValue)
            json.member("term", manifest.term.rawValue)
            json.member("snapshot", manifest.name)
            json.member("bytes", manifest.byteCount)
            json.name("differences")
            json.beginArray()
            for line in differences { json.string(line) }
            json.endArray()
        }
    }

    /// The membership at an entry, if the directory still has it.
    private static func membership(
        of directory: InspectedDirectory,
        at index: LogIndex
    ) throws -> MembershipRecord? {
        let known = try directory.snapshots().compactMap(\.manifest?.membership)
        let recorded = try directory.log.contents().memberships
        return (known + recorded).filter { $0.index <= index }.max { $0.index < $1.index }
    }

    private static func membership(ofSnapshotAt path: String) throws -> MembershipRecord? {
        path.hasSuffix(".snap") ? nil : try InspectedSnapshot(at: path)?.manifest?.membership
    }
}
