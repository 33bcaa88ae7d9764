import Bytes
import LogCommands
import Moments
import Platform
package import Raft
import RaftStore
import StateMachine

/// Selects a state in a directory of backups.
package enum BackupPoint: Equatable, Sendable {
    case newest
    case entry(LogIndex)
    /// A ModifyIndex or zxid. It differs from the log's index after a restore into the running
    /// cluster.
    case clientIndex(UInt64)
    /// The state before the first entry that is later than this time, in milliseconds since 1970.
    case time(Int64)
}

/// A snapshot of a backup, and the log applied to it.
package struct ChainReplay {
    package let state: ReplayedState
    package let snapshot: BackupSet.Snapshot
    private let backups: BackupSet

    package var index: LogIndex { LogIndex(summary.appliedIndex) }
    /// The time of the last command in the state, or else the snapshot's time.
    package var time: Int64 { backups.time(at: index) ?? snapshot.head.time }
    private var summary: StateSummary { state.machine.summary }

    /// Unpacks and verifies a snapshot. If it is unusable, records the flaw in `backups` and
    /// returns nil.
    package init?(_ snapshot: BackupSet.Snapshot, of backups: BackupSet, scratch: String) throws {
        (self.snapshot, self.backups) = (snapshot, backups)
        let file = snapshot.file
        do {
            state = try ReplayedState(unpacking: file, in: scratch)
        } catch let error as BackupError {
            switch error {
            case .damaged, .truncated, .foreign: break
            case .disk(let cause) where cause.path == file.path: break
            default: throw error
            }
            backups.record(FileFlaw(path: file.path, error: error))
            return nil
        }
    }

    /// Rebuilds the state at a point from the newest intact snapshot before it.
    /// - Throws: `ChainError` if exactly that state cannot be reached.
    package init(to point: BackupPoint, of backups: BackupSet, scratch: String) throws {
        var moment: BackupMoment?
        if case .time(let time) = point {
            moment = try BackupMoment(time, in: backups, scratch: scratch)
        }
        for snapshot in backups.snapshots.reversed() where snapshot.precedes(point, moment) {
            guard let replay = try ChainReplay(snapshot, of: backups, scratch: scratch) else {
                continue
            }
            if case .clientIndex(let index) = point, replay.summary.clientIndex > index { continue }
            try replay.advance(to: point, before: moment?.end)
            try moment?.requireTrueDates(of: replay.summary, scratch: scratch)
            self = replay
            return
        }
        for file in backups.renamedEarlier { backups.record(file.flaw) }
        guard let oldest = backups.snapshots.first, !backups.flaws.contains(where: \.isOfSnapshot)
        else { throw ChainError.noSnapshot }
        let index = if case .entry = point { oldest.index.rawValue } else { oldest.clientIndex }
        let time = TimeText.text(milliseconds: oldest.head.time)
        let advice = backups.renamedEarlier.isEmpty ? "" : ", unless you unpack older snapshots"
        throw ChainError.outside("the backup begins later, at index \(index) (\(time))\(advice)")
    }

    /// Rebuilds the newest state, or the last one before the damage that hides it.
    package static func furthest(of backups: BackupSet, scratch: String) throws -> ChainReplay {
        do {
            return try ChainReplay(to: .newest, of: backups, scratch: scratch)
        } catch ChainError.broken(_, let reached) {
            let last = LogIndex(reached.appliedIndex)
            return try ChainReplay(to: .entry(last), of: backups, scratch: scratch)
        }
    }

    /// Throws if the backup ends well before a time: its cluster may have been idle, but the files
    /// may as well be an old copy.
    package func requireReach(of wanted: Int64) throws(ChainError) {
        let end = max(time, backups.snapshots.last?.head.time ?? 0)
        guard index == backups.chain.last, wanted > end, wanted - end > BackupLimits.lagMilliseconds
        else { return }
        throw .outside(
            "the backup has nothing after \(TimeText.text(milliseconds: end)); for that state "
                + "name no time"
        )
    }

    /// Applies the entries up to a point.
    /// - Parameter end: for a time, the first entry after it.
    func advance(to point: BackupPoint, before end: LogIndex? = nil) throws {
        var (run, isReached) = (ReplayRun(state.machine), false)
        var last = lastEntry(of: point)
        let (start, progress) = (index, CountProgress("replayed"))
        defer { progress.end() }
        if start < min(last, backups.chain.last) {
            try backups.forEachItem(start.next...backups.chain.last) { item in
                switch item {
                case .damage(let damage, _):
                    try run.flush()
                    throw ChainError.broken(damage.text, reached: summary)
                case .entry(let entry):
                    if entry.index == end {
                        isReached = true
                        return false
                    }
                    if case .clientIndex(let wanted) = point, entry.finishesRestore {
                        try finishRestore(entry, in: &run, notBeyond: wanted)
                        last = lastEntry(of: point)
                    } else {
                        try run.add(CommittedEntry(entry))
                    }
                    let count = min(last, backups.chain.last).rawValue - start.rawValue
                    progress.update(entry.index.rawValue - start.rawValue, of: count)
                    return entry.index < last
                }
            }
        }
        try run.flush()
        try state.verify()
        if !isReached, index < last { try checkEnd(point) }
    }

    /// The last entry to apply for a point, or `LogIndex(.max)` if only the log can tell.
    private func lastEntry(of point: BackupPoint) -> LogIndex {
        switch point {
        case .newest, .time: LogIndex(.max)
        case .entry(let index): index
        case .clientIndex(let index): LogIndex(summary.restores.entry(ofClientIndex: index))
        }
    }

    private func finishRestore(
        _ entry: Entry,
        in run: inout ReplayRun,
        notBeyond wanted: UInt64
    ) throws {
        let before = summary.restores.clientIndex(ofEntry: entry.index.previous.rawValue)
        _ = try run.applyAlone(CommittedEntry(entry))
        guard summary.clientIndex > wanted else { return }
        throw ChainError.outside(
            "the cluster never had index \(wanted): a restore went from \(before) to "
                + "\(summary.clientIndex); use one of these"
        )
    }

    /// Checks, after the last file has been replayed, that the point was reached and that no later
    /// file was unreadable.
    private func checkEnd(_ point: BackupPoint) throws(ChainError) {
        for flaw in backups.flaws where flaw.isOfSnapshot {
            let isOwn = backups.snapshots.contains { $0.file.path == flaw.path }
            guard isOwn || !backups.toleratesUnreadSnapshots else { continue }
            let named = BackupDirectory.clientIndex(ofSnapshotAt: flaw.path) ?? 0
            if named > summary.clientIndex { throw .broken("\(flaw)", reached: summary) }
        }
        for file in backups.renamed
        where file.follows(entry: index, clientIndex: summary.clientIndex) {
            guard file.log != nil || !backups.toleratesUnreadSnapshots else { continue }
            throw .broken("\(file.flaw)", reached: summary)
        }
        if let missing = backups.missingLog { throw .broken(missing, reached: summary) }
        switch point {
        case .newest, .time: return
        case .entry: throw .outside("the backup ends at entry \(summary.appliedIndex)")
        case .clientIndex: throw .outside("the backup ends at index \(summary.clientIndex)")
        }
    }

    /// Writes the state as a snapshot into a folder, and returns its path.
    package func writeSnapshot(in folder: String) throws -> String {
        let (copy, store) = ("\(folder)/state.mdb", try SnapshotStore(directory: folder))
        var head = snapshot.head
        head.counts = StateCounts(summary)
        head.manifest = try store.copyOut(state.environment, to: copy, bytesPerSecondMax: nil) {
            _ in
            SnapshotCoverage(
                index: index,
                term: Term(summary.appliedTerm),
                membership: snapshot.head.manifest.membership,
                formatVersion: summary.format
            )
        }
        var archive = try ArchiveWriter(head, state: File(copy, .readOnly))
        try FileSystem.remove(copy)
        return try UnfinishedFile.write(at: "\(folder)/.unfinished", in: folder) { file in
            while let piece = try archive.next() { try file.append(piece.rawSpan) }
            return "\(folder)/state\(BackupDirectory.ending)"
        }
    }
}

extension BackupSet.Snapshot {
    fileprivate func precedes(_ point: BackupPoint, _ moment: BackupMoment?) -> Bool {
        switch point {
        case .newest: true
        case .entry(let wanted): index <= wanted
        case .clientIndex(let wanted): clientIndex <= wanted
        case .time: moment?.follows(self) == true
        }
    }
}

extension Entry {
    var finishesRestore: Bool {
        kind == .normal && CommandKind(of: payload.rawSpan) == .finishRestore
    }
}
