import ArgumentParser
import Raft
import RaftStore

struct RecoverCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "recover",
        abstract: "Create a new cluster from the last surviving node.",
        discussion: """
            For a cluster that has permanently lost its quorum. If a quorum can be restored, do \
            that instead: nothing is lost. Without --yes this only shows what would be recovered \
            and what may be lost. The original directory is never changed. The new cluster has a \
            new ID and rejects nodes of the old one.

            Includes entries not known to be committed, because clients may have received their \
            acknowledgment; --committed-only omits them.

            If the node's state is corrupt, the new state is rebuilt from an earlier snapshot and \
            the log; if that is impossible, use --use-diverged.

            EXAMPLES
              roost-log recover --data-dir /var/lib/roost
              roost-log recover --data-dir /var/lib/roost --into /var/lib/roost-new --yes
              roost server --data-dir /var/lib/roost-new

            EXIT CODES
              0   success
              1   failed
              3   damaged log
              7   nothing changed: --yes not given
              64  wrong usage

            LIMITS
              Stop the server first. If several nodes survive, use the one whose last
              entry has the highest term, then the highest index.
            """
    )

    @OptionGroup var place: DirectoryArgument
    @OptionGroup var scratch: ScratchOptions
    @OptionGroup var divergence: DivergenceOptions

    @Option(help: .init("Directory to create; default: DIR-recovered.", valueName: "dir"))
    var into: String?

    @Option(help: .init("Name of the new node; default: unchanged.", valueName: "name"))
    var name: String?

    @Flag(help: "Omit entries not known to be committed.")
    var committedOnly = false

    @Flag(help: "Create the directory.")
    var yes = false

    private var options: DirectoryOptions { place.options }

    func run() throws {
        try options.inspect { directory, output in
            guard !directory.isServed else {
                throw StoreError.directoryInUse(path: directory.path)
            }
            let replay = try Replay(
                directory,
                scratch: scratch.path,
                usesDiverged: divergence.isUsed
            )
            let preview = try RecoveryPreview(directory, replay, committedOnly: committedOnly)
            show(preview, output)
            guard yes else {
                if !options.json {
                    output.line("nothing was changed; use --yes to create \(target)")
                }
                return ExitCodes.unconfirmed
            }
            let base = try replay.base(for: preview.end)
            let state = try replay.state(at: preview.end, from: base)
            let source = StateSource(state, scratch: scratch.path)
            _ = try StateExport(source).writeDirectory(target, name: name ?? preview.name)
            if !options.json {
                output.line("created \(target) with all entries up to \(preview.end.rawValue)")
            }
            return .success
        }
    }

    private var target: String {
        into ?? String(options.path.reversed().drop { $0 == "/" }.reversed()) + "-recovered"
    }

    private func show(_ preview: RecoveryPreview, _ output: Output) {
        guard options.json else {
            output.table(["WHAT", "FOUND"], preview.rows)
            for warning in preview.warnings { output.line("warning: \(warning)") }
            return
        }
        output.json { json in
            preview.write(to: &json)
            json.member("into", target)
            json.member("done", yes)
        }
    }
}
