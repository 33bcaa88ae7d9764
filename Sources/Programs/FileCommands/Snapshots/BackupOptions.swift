import ArgumentParser
import Backup
import Bytes
import ClientCommands
import Foundation
import Moments
import Platform
import StateMachine

/// What the snapshot commands do with a directory of backups.
struct BackupOptions: ParsableArguments {
    @Option(
        help: .init("Cluster to read, if the directory has backups of several.", valueName: "id")
    )
    var cluster: String?

    static func isDirectory(_ path: String) -> Bool {
        path != "-" && (try? FileSystem.status(path))?.isDirectory == true
    }

    /// The default folder for temporary files. /tmp may be in memory, and the backups' own volume
    /// may be read-only.
    static var usualScratch: String { FileSystem.temporaryDirectory(or: "/var/tmp") }

    func validate(for path: String, to point: String? = nil) throws {
        if let point { _ = try MomentReader().pastPoint(point, option: "--to") }
        guard cluster != nil || point != nil, !Self.isDirectory(path) else { return }
        throw ValidationError("--to and --cluster need a directory of backups; \(path) is none")
    }

    /// Opens a directory, and afterwards names each file that was found unusable.
    func reading<Result>(_ path: String, _ body: (BackupSet) throws -> Result) throws -> Result {
        do {
            return try BackupSet.reading(
                path,
                cluster: cluster,
                report: { Terminal.printError($0) },
                body
            )
        } catch let error as ChainError {
            throw Self.failure(error, on: path)
        } catch let error as UnsafeRestore {
            throw CommandFailure.conditionNotMet("\(error)")
        } catch let flaw as FileFlaw {
            throw CommandFailure.damaged(path: flaw.path, reason: flaw.reason)
        } catch { return try SnapshotFile.naming(path) { throw error } }
    }

    private static func failure(_ error: ChainError, on path: String) -> CommandFailure {
        switch error {
        case .clusters: .foreign(path: path, reason: "\(error)")
        case .noSnapshot: .damaged(path: path, reason: "\(error)")
        case .empty, .outside: .file(path: path, reason: "\(error)")
        case .broken(let reason, let reached):
            .damaged(
                path: path,
                reason: "\(reason); nothing was restored. Add another server's files, or repeat "
                    + "this command with --to \(reached.clientIndex) for the last state before"
            )
        }
    }

    func inspect(_ path: String, asJSON: Bool) throws {
        let report = try reading(path, BackupReport.init)
        if asJSON { return try Terminal.json(report) }
        Terminal.table(["WHAT", "VALUE"], report.rows)
    }

    func verify(_ path: String, scratch: String, asJSON: Bool) throws {
        let result = try reading(path) { backups in
            let check = try ChainCheck(backups, scratch: scratch)
            let ofChain = check.logFindings + check.mismatches
            for text in ofChain + check.notes { Terminal.printError(text) }
            backups.reported += ofChain
            let findings = ofChain + backups.flaws.map(\.description)
            return Verification(
                verdict: findings.isEmpty ? "whole" : "damaged",
                findings: findings,
                contents: BackupReport(backups),
                newest: check.newest.map(RebuiltState.init)
            )
        }
        if asJSON {
            try Terminal.json(result)
        } else {
            Terminal.table(["WHAT", "VALUE"], result.contents.rows + (result.newest?.rows ?? []))
            if result.findings.isEmpty { Terminal.line("\(path): whole") }
        }
        if result.findings.isEmpty { return }
        let newest = result.newest == nil ? "cannot be restored" : "can be restored all the same"
        throw CommandFailure.damaged(path: path, reason: "not whole; the newest state \(newest)")
    }

    private struct Verification: Encodable {
        let verdict: String
        let findings: [String]
        let contents: BackupReport
        let newest: RebuiltState?
    }
}

/// Describes a state that was rebuilt from a directory of backups, with the original cluster's
/// indexes.
struct RebuiltState: Encodable {
    /// The state's index, as clients saw it.
    let index: UInt64
    /// The log index that corresponds to `index`.
    let entry: UInt64
    let time: String
    let snapshot: String
    let digest: String
    let counts: [String: UInt64]

    init(_ replay: ChainReplay) {
        let summary = replay.state.machine.summary
        (index, entry) = (summary.clientIndex, summary.appliedIndex)
        time = TimeText.text(milliseconds: replay.time)
        snapshot = replay.snapshot.file.path
        digest = Hexadecimal.text(summary.digest)
        counts = Dictionary(uniqueKeysWithValues: StateCounts(summary).named.map { ($0, $1) })
    }

    var rows: [[String]] {
        [
            ["index", "\(index)"], ["time", time], ["from snapshot", snapshot], ["digest", digest],
        ]
            + counts.sorted(by: <).map { [$0, "\($1)"] }
    }
}
