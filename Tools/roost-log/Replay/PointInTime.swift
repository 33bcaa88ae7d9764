import ArgumentParser
import Bytes
import LogCommands
import Raft
import RaftStore

/// A point in a directory's past, from the command line.
enum PointInTime: Equatable {
    case index(UInt64)
    /// Milliseconds since 1970.
    case time(Int64)

    /// An index, or a time or age in the format of `TimeText`.
    init?(_ text: String, now: Int64) {
        if let index = UInt64(text) {
            self = .index(index)
        } else if let time = TimeText.milliseconds(text, now: now) {
            self = .time(time)
        } else {
            return nil
        }
    }

    static func parse(_ text: String, _ option: String) throws -> PointInTime {
        guard let point = PointInTime(text, now: TimeText.nowMilliseconds) else {
            throw ValidationError(
                "invalid \(option) \(text); use an index, a time like 2026-11-25T12:00:00Z or an "
                    + "age like 15m"
            )
        }
        return point
    }
}

extension Replay {
    /// The last entry at a point in time: for a time, the one before the first later entry. Times
    /// are from the leaders' clocks.
    func index(of point: PointInTime) throws -> LogIndex {
        switch point {
        case .index(let index): return LogIndex(index)
        case .time(let time): return try index(before: time)
        }
    }

    private func index(before time: Int64) throws -> LogIndex {
        guard log.first <= committed else { return committed }
        var later: Entry?
        let progress = Progress("searched")
        var seen = log.first.rawValue
        try directory.log.forEachEntry(log.first...committed) { payload in
            seen += 1
            progress.update(seen - log.first.rawValue, of: committed.rawValue)
            guard let stamped = CommandHeader.time(of: payload) else { return false }
            return stamped > time
        } _: { item in
            guard case .entry(let entry) = item else { return true }
            let payload = entry.payload
            guard entry.kind == .normal, let stamped = CommandHeader.time(of: payload.rawSpan),
                stamped > time
            else { return true }
            later = entry
            return false
        }
        progress.end()
        guard let later else { return committed }
        if later.index == log.first, log.first > LogIndex(1) {
            let text = TimeText.text(milliseconds: time)
            throw InspectionFailure.other(
                "log starts after \(text), at entry \(log.first.rawValue); "
                    + "use the index of a snapshot (roost-log snapshots)"
            )
        }
        return later.index.previous
    }
}
