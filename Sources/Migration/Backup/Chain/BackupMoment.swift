import Bytes
import LogCommands
import Moments
import Platform
import Raft
import RaftStore
import StateMachine

/// Where a time lies in the log of a backup.
struct BackupMoment {
    /// The first entry after the time; nil if the log has none.
    var end: LogIndex? { search.next.map { LogIndex($0.index) } }

    private let time: Int64
    private let backups: BackupSet
    private var search: TimeSearch
    /// The entries that set the clients' indexes apart from the log's.
    private var restores: [LogIndex] = []
    /// By how much the dates were behind a snapshot's clock, if an entry that is dated before the
    /// time was written after it by that clock.
    private var lagMilliseconds: Int64?

    /// Reads the whole log, since a clock may have shown the time anywhere in it.
    /// - Throws: `ChainError` if the time is ambiguous.
    init(_ time: Int64, in backups: BackupSet, scratch: String) throws {
        (self.time, self.backups) = (time, backups)
        search = TimeSearch(for: time, now: TimeText.nowMilliseconds)
        readLog()
        do throws(TimeSearch.Ambiguity) { try search.finish() } catch {
            var offer = error
            offer.first = try clientIndex(of: LogIndex(error.first), scratch: scratch)
            offer.last = try clientIndex(of: LogIndex(error.last), scratch: scratch)
            throw ChainError.outside(offer.text(format: TimeText.text))
        }
    }

    /// Whether the snapshot has nothing from after the time. Its own time counts only where the log
    /// does not tell.
    func follows(_ snapshot: BackupSet.Snapshot) -> Bool {
        if let end, snapshot.index >= end { return false }
        if let last = search.last, snapshot.index.rawValue <= last.index { return true }
        return backups.time(at: snapshot.index) ?? snapshot.head.time <= time
    }

    /// Below level 9, dates stayed behind after their clock was corrected, and never went back.
    /// Only the snapshots, which have the wall clock's time, show that.
    func requireTrueDates(of state: StateSummary, scratch: String) throws {
        guard state.level < .nine, let lagMilliseconds else { return }
        let before = backups.snapshots.last {
            $0.head.time <= time && $0.index.rawValue < state.appliedIndex
        }
        let first = try clientIndex(of: before?.index ?? .zero, scratch: scratch)
        throw ChainError.outside(
            "that time is ambiguous, because a clock was wrong: an entry is dated "
                + "\(lagMilliseconds / 1_000) s before the snapshot that it follows; give an index "
                + "instead: \(first), \(state.clientIndex), or one between them (roost-log dump "
                + "lists them)"
        )
    }

    private mutating func readLog() {
        let (backups, progress) = (self.backups, CountProgress("searched"))
        defer { progress.end() }
        var snapshots = backups.snapshots[...]
        let (last, now) = (backups.chain.last, TimeText.nowMilliseconds)
        var lag: Int64 = 0
        backups.forEachEntry(LogIndex.zero...last, where: { _ in true }) { item in
            guard case .entry(let entry) = item, let date = entry.time else { return true }
            while let snapshot = snapshots.first, snapshot.index < entry.index {
                search.addReading(snapshots.removeFirst().head.time)
                let shown = snapshot.head.time
                lag = 0 < date && date < shown && shown <= max(now, time) ? shown - date : 0
            }
            if lag > BackupLimits.lagMilliseconds, 0 < date, date <= time, time - date < lag {
                lagMilliseconds = lag
            }
            search.add(index: entry.index.rawValue, time: date)
            if entry.finishesRestore { restores.append(entry.index) }
            progress.update(entry.index.rawValue, of: last.rawValue)
            return true
        }
        for snapshot in snapshots { search.addReading(snapshot.head.time) }
    }

    /// The index by which a restore names an entry, or the oldest state if that is later.
    private func clientIndex(of entry: LogIndex, scratch: String) throws -> UInt64 {
        guard let base = backups.snapshots.last(where: { $0.index <= entry }) else {
            return backups.snapshots.first?.clientIndex ?? entry.rawValue
        }
        if let named = BackupDirectory.clientIndex(ofSnapshotAt: base.file.path),
            !restores.contains(where: { base.index < $0 && $0 <= entry })
        {
            return named &+ (entry.rawValue - base.index.rawValue)
        }
        let replay = try ChainReplay(to: .entry(entry), of: backups, scratch: scratch)
        return replay.state.machine.summary.clientIndex
    }
}
