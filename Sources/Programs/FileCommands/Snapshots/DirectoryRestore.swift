import Backup
import ClientCommands
import Foundation
import LogCommands
import Moments
import Platform
import Raft

/// `roost snapshot restore` from a directory of backups.
struct DirectoryRestore {
    private let path: String
    private let options: BackupOptions
    private var point = BackupPoint.newest
    /// Nil for a rewind, whose server decides the rights.
    private let choices: RestoreChoices?

    init(_ path: String, to text: String?, choices: RestoreChoices? = nil, _ options: BackupOptions)
        throws
    {
        (self.path, self.choices, self.options) = (path, choices, options)
        guard let text else { return }
        let reader = MomentReader()
        let moment = try reader.pastPoint(text, option: "--to")
        if let line = reader.explanation(of: text, as: moment) { Terminal.printError(line) }
        switch moment {
        case .index(let index): point = .clientIndex(index)
        case .time(let time): point = .time(time)
        }
    }

    /// Creates the data directory of a new cluster.
    func create(_ directory: String, as beginning: SnapshotRestore.Beginning, asJSON: Bool) throws {
        let (state, differences) = try options.reading(path) { backups in
            var dated = beginning
            dated.savedAt = max(
                backups.time(at: backups.chain.last) ?? 0,
                backups.snapshots.last?.head.time ?? 0
            )
            return try SnapshotRestore.restore(to: directory, as: dated) { scratch in
                let (replay, differences) = try replay(backups, scratch: scratch)
                return (replay.state, (RebuiltState(replay), differences))
            }
        }
        let verdict = "restored into \(directory)"
        let result = Created(file: path, verdict: verdict, state: state, differences: differences)
        if asJSON { return try Terminal.json(result) }
        Terminal.table(["WHAT", "VALUE"], state.rows)
        differences.forEach(Terminal.line)
        Terminal.line("\(path): \(result.verdict)")
    }

    private struct Created: Encodable {
        let file: String
        let verdict: String
        let state: RebuiltState
        let differences: [String]
    }

    /// Rebuilds the state for a rewind, and returns it with its time.
    func state(scratch: String) throws -> (state: ReplayedState, time: Int64) {
        try options.reading(path) { backups in
            let replay = try pastState(backups, scratch: scratch)
            return (replay.state, replay.time)
        }
    }

    /// Writes the state to a temporary snapshot, which `send` restores into a running cluster.
    /// - Returns: nil if `isWanted` declines.
    func sending(
        scratch: String,
        if isWanted: (RebuiltState, _ snapshot: String, _ differences: [String]) async throws ->
            Bool,
        by send: (_ snapshot: String) async throws -> RunningRestore
    ) async throws -> RunningRestore? {
        let folder = "\(scratch)/roost-restore-\(UUID().uuidString)"
        defer {
            do { try FileSystem.removeDirectory(folder) } catch {
                Terminal.printError("failed to delete \(folder): \(error)")
            }
        }
        let (state, snapshot, differences) = try options.reading(path) { backups in
            let (replay, differences) = try replay(backups, scratch: scratch)
            return (RebuiltState(replay), try replay.writeSnapshot(in: folder), differences)
        }
        // The open file is unlinked, so that its secrets vanish even if this process is
        // interrupted.
        let file = try SnapshotFile.naming(snapshot) {
            let file = try FileHandle(forReadingFrom: URL(filePath: snapshot))
            try FileSystem.removeDirectory(folder)
            return file
        }
        defer { extendLifetime(file) }
        let opened = "/proc/self/fd/\(file.fileDescriptor)"
        guard try await isWanted(state, opened, differences) else { return nil }
        Terminal.printError("sending the state of \(state.time), index \(state.index)")
        var result = try await send(opened)
        (result.file, result.state) = (path, state)
        result.differences = differences + result.differences
        return result
    }

    /// The state to restore: that at the point, with the revocations that followed it.
    private func replay(_ backups: BackupSet, scratch: String) throws
        -> (replay: ChainReplay, differences: [String])
    {
        let replay = try pastState(backups, scratch: scratch)
        guard point != .newest, replay.index < backups.chain.last else { return (replay, []) }
        let later = try ChainReplay.furthest(of: backups, scratch: scratch)
        if later.index < backups.chain.last {
            let end = TimeText.text(milliseconds: later.time)
            Terminal.printError("the backup is unreadable after \(end), and so are its revocations")
        }
        let differences = try later.state.read {
            try replay.state.repeatRevocations(
                of: $0,
                revivesTokens: choices?.reviveTokens == true,
                lists: choices?.listChoice
            )
        }
        return (replay, differences)
    }

    private func pastState(_ backups: BackupSet, scratch: String) throws -> ChainReplay {
        let replay = try ChainReplay(to: point, of: backups, scratch: scratch)
        for gap in backups.gaps {
            Terminal.printError("\(backups.text(ofGap: gap)); this restore does not need them")
        }
        if let end = backups.missingEnd { Terminal.printError(end.text) }
        if backups.files.isEmpty {
            Terminal.printError("\(path) has no log (*.rlog), so no writes after its snapshots")
        }
        guard case .time(let time) = point else { return replay }
        try replay.requireReach(of: time)
        if replay.index == backups.chain.last, time > replay.time {
            let end = TimeText.text(milliseconds: replay.time)
            Terminal.printError("the backup ends earlier, at \(end), and lacks any later writes")
        }
        return replay
    }
}
