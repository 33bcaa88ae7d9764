import ArgumentParser
import Backup
import HistoryStore
import RaftStore
import TextFormats

struct DowngradeCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "downgrade",
        abstract: "Prepare a data directory for an older version.",
        discussion: """
            For a server that returns to an older version while the cluster's level is held \
            (--hold-level). Stop the server, run this, and start the older one. It checks that the \
            older version can use the directory, writes the state in that version's format, and \
            for 0.5.0 also the log. For 0.16.0 and older it deletes the history of changes, whose \
            deleted values the older version could keep forever.

            EXAMPLES
              roost-log downgrade --data-dir /var/lib/roost --to 0.24.0
              roost-log downgrade --data-dir /var/lib/roost --to 0.5.0

            EXIT CODES
              0   success
              1   refused or failed; the log is unchanged
              3   damaged log
              64  wrong usage

            LIMITS
              It refuses if the cluster's level has risen above that version's; for 0.5.0
              also if the cluster began with --first-index, or the log has an entry above
              2 MiB. For 0.5.0 it needs free space for a second log.
            """
    )

    @OptionGroup var place: DirectoryArgument

    @Option(help: .init("The version to go back to.", valueName: "version"))
    var to = OlderVersion.five

    func run() throws {
        let path = place.options.path
        try place.options.run { output in
            // The directory is inspected before it is locked, because the lock would look like a
            // running server.
            let inspected = try InspectedDirectory.refusingBackups(path)
            let directory = try DataDirectory(existing: path)
            if let obstacle = try to.obstacle(in: inspected) {
                throw InspectionFailure.other(
                    "\(path): version \(to.rawValue) cannot use this directory: \(obstacle); "
                        + "nothing was changed. Keep this version, or restore a snapshot that the "
                        + "older one saved"
                )
            }
            try StateDirectory.closeUnsealed(directory.statePath, settings: .ofStateMachine)
            let entries = try prepare(directory, inspected)
            if !to.keepsHistory { try History.delete(in: History.path(in: directory.path)) }
            if place.options.json {
                output.json { $0.member("entries", entries) }
            } else if to.needsFirstFormat {
                output.line("wrote \(entries) entries in format 1")
            } else {
                output.line("version \(to.rawValue) can use the directory now")
            }
            return .success
        }
    }

    /// - Returns: the number of entries that were written.
    private func prepare(_ directory: DataDirectory, _ inspected: InspectedDirectory) throws -> Int
    {
        let applied = try AppliedPosition.read(dataDirectory: directory.path)
        if to.needsFirstFormat { return try FirstFormat.returnTo(directory, applied: applied) }
        // The older version would take some damage for an incomplete write.
        let damage = try inspected.log.verify(applied: applied).damage
        guard damage.isEmpty else { throw StoreError.damaged(path: directory.logPath, damage) }
        return 0
    }
}
