import ArgumentParser
import Backup
import ByteStreams
import ClientCommands
import Foundation
import Import
import Moments
import RoostClient

/// Shows what a restore into a running cluster discards, and asks for consent.
struct RestoreConsent: ParsableArguments {
    @Flag(help: "Only show what would be lost, and whether it would be refused.") var dryRun = false
    @Flag(name: [.short, .long], help: "Do not ask; needed without a terminal.") var yes = false

    /// - Parameters:
    ///   - name: the snapshot as the user named it.
    ///   - path: where it can be read; again and again, if this is a dry run.
    ///   - state: what it holds, if it was made from a directory of backups.
    ///   - differences: what that state has taken from a later one.
    /// - Returns: false after a dry run.
    /// - Throws: if the user declines, or may not restore.
    func isGiven(
        for name: String,
        at path: String,
        state: RebuiltState? = nil,
        differences: [String] = [],
        choices: RestoreChoices,
        by client: ConsulClient,
        asJSON: Bool
    ) async throws -> Bool {
        if choices.lists != nil { try await Self.requireChoiceOfLists(at: client) }
        guard dryRun || !yes else { return true }
        try await Self.requireRight(at: client)
        var preview = Preview(file: name, address: client.address, differences: differences)
        if let state {
            (preview.time, preview.counts) = (state.time, state.counts)
        } else if let head = try head(of: name, at: path) {
            preview.time = TimeText.text(milliseconds: head.time)
            preview.counts = Dictionary(uniqueKeysWithValues: head.counts.named.map { ($0, $1) })
        }
        preview.currentCounts = try await Self.counts(at: client)
        guard dryRun else {
            try Consent.require("Go on?", preview: preview.lines)
            return true
        }
        preview.differences += try await Self.rehearse(path, choices, at: client)
        if asJSON { try Terminal.json(preview) } else { preview.lines.forEach(Terminal.line) }
        return false
    }

    /// Checks the right to restore by an empty request with `?stale`. A server checks the right
    /// first, and then refuses any restore with that parameter with a 500.
    private static func requireRight(at client: ConsulClient) async throws {
        let what = "checking the right to restore"
        _ = try await client.send(
            .put,
            "/v1/snapshot",
            [("stale", nil)],
            what: what,
            accepted: [500]
        )
    }

    /// A server before level 15 ignores `?lists`, and would show the snapshot's data to the present
    /// readers. A later one refuses this value with a 400.
    private static func requireChoiceOfLists(at client: ConsulClient) async throws {
        let query: APIRequest.Query = [("stale", nil), ("dry-run", "true"), ("lists", "none")]
        let what = "checking that the server takes --lists"
        do throws(CommandFailure) {
            _ = try await client.send(.put, "/v1/snapshot", query, what: what, accepted: [400])
        } catch .refused(500, "stale not allowed for restore", _) {
            throw CommandFailure.conditionNotMet(
                "nothing was restored: this server is too old for --lists; upgrade it first"
            )
        }
    }

    /// Has the server check the snapshot as for a restore. `?stale` makes a server that knows no
    /// dry run refuse the request, instead of restoring.
    /// - Returns: what would not be as the snapshot has it.
    private static func rehearse(_ path: String, _ choices: RestoreChoices, at client: ConsulClient)
        async throws -> [String]
    {
        let query = choices.query + [("dry-run", "true"), ("stale", nil)]
        do throws(CommandFailure) {
            return try await RunningRestore(sending: path, query: query, by: client).differences
        } catch .refused(500, "stale not allowed for restore", _) {
            Terminal.printError("warning: this server cannot tell whether it would refuse")
            return []
        }
    }

    /// Reads the snapshot's description. Returns nil if the file is not Roost's, or is a pipe that
    /// must stay unread for the restore.
    private func head(of name: String, at path: String) throws -> ArchiveHead? {
        do {
            if dryRun { return try Self.verify(path, named: name) }
            if name == "-" { return nil }
            return try SnapshotFile.naming(name) {
                let file = try BackupFile(name)
                return file.byteCount == 0 ? nil : try file.describe()
            }
        } catch let error as SourceError {
            switch error.kind {
            case .foreign: throw CommandFailure.foreign(path: name, reason: error.reason)
            case .unreadable: throw CommandFailure.file(path: name, reason: error.reason)
            case .damaged, .truncated:
                throw CommandFailure.damaged(path: name, reason: error.reason)
            }
        } catch CommandFailure.foreign {
            Terminal.printError(
                "\(name) is not a snapshot of this or an older Roost, so only the server can check "
                    + "it; one of Consul leaves the znodes as they are"
            )
            return nil
        }
    }

    /// Verifies the checksums of a snapshot. Returns nil if it is a snapshot of Consul.
    private static func verify(_ path: String, named name: String) throws -> ArchiveHead? {
        do { return try BackupFile(path).read(stateTo: nil) } catch {
            guard case .foreign = error else {
                throw SnapshotFile.failure(error, on: name, "\(error)")
            }
            _ = try ConsulArchive(FileSource(path)).finish()
            Terminal.printError("\(name) is a Consul snapshot, which leaves the znodes as they are")
            return nil
        }
    }

    private struct Overview: Decodable {
        var counts: [String: UInt64]?

        enum CodingKeys: String, CodingKey { case counts = "Counts" }
    }

    /// Reads the cluster's current counts. A refusal gives nil, because it must not prevent a
    /// restore.
    private static func counts(at client: ConsulClient) async throws -> [String: UInt64]? {
        let what = "counting the cluster's data"
        do throws(CommandFailure) {
            let overview: Overview = try await client.decoded(
                .get,
                "/v1/roost/overview",
                what: what
            )
            return overview.counts
        } catch {
            if case .unreachable = error { throw error }
            Terminal.printError("warning: \(error)")
            return nil
        }
    }

    private struct Preview: Encodable {
        let file: String
        let address: String
        let verdict = "not restored"
        var time: String?
        var counts: [String: UInt64]?
        var currentCounts: [String: UInt64]?
        var differences: [String] = []

        var lines: [String] {
            let rows = ["Keys", "Znodes", "Ephemerals", "ZooKeeperSessions"].map { name in
                [name] + [currentCounts, counts].map { $0?[name]?.description ?? "unknown" }
            }
            let table = Terminal.lines(of: [["WHAT", "NOW", "SNAPSHOT"]] + rows)
            return ["A restore of \(file) replaces the data of the cluster at \(address)."] + table
                + differences
                + [
                    "Every write since \(time ?? "the snapshot") will be lost.",
                    "A restore has no undo. Sessions keep their locks and ephemeral znodes.",
                    "After another cluster's snapshot, new ones wait a minute, unless you give",
                    "--no-lock-delay.",
                    "Newer ACL tokens are lost. Deleted ones, and the former rights of tokens,",
                    "policies, roles and znodes, return only with --revive-tokens.",
                    "Afterwards, restart \(RunningRestore.affectedPrograms).",
                    "To keep a copy of the present data: roost snapshot save FILE",
                    "To bring back only one folder or subtree: roost rewind --from",
                ]
        }
    }
}
