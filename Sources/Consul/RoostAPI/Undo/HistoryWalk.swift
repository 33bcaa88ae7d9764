import Bytes
import ChangeRecords
import HTTP
import HistoryStore
import StateMachine

/// Reads history on a worker, for a reversal. It passes no gap: that is thrown as a `Response`.
struct HistoryWalk: Sendable {
    let history: History

    /// Visits the changes of a range of entries, oldest first.
    /// - Parameter selector: an entry that was not kept is a gap if it may have changed what this
    ///   matches; nil: whatever it changed.
    func forEachChange(
        after start: UInt64,
        through end: UInt64,
        concerning selector: ChangeSelector?,
        in view: borrowing StateView,
        _ body: (borrowing ChangeView) throws -> Void
    ) throws {
        var after = start
        while let slice = try slice(of: history.read(after: after, through: end), in: view) {
            let records = slice.records
            var reader = RecordReader(records.rawSpan)
            while var entry = try reader.next() {
                var isGap = !entry.isKept
                if isGap, let selector { isGap = try entry.hasLostChanges(of: selector) }
                if isGap { throw Self.gap(at: entry.index, isRestore: try entry.isRestore()) }
                while let change = try entry.next() { try body(change) }
            }
            after = slice.through
        }
    }

    /// Whether all changes of a range that the selector matches are new access lists.
    func hasOnlyLists(
        after start: UInt64,
        through end: UInt64,
        of selector: ChangeSelector?,
        in view: borrowing StateView
    ) throws -> Bool {
        struct OtherChange: Error {}
        do {
            try forEachChange(after: start, through: end, concerning: selector, in: view) {
                (change: borrowing ChangeView) in
                if let selector, !selector.matches(change) { return }
                if change.action != .acl { throw OtherChange() }
            }
        } catch is OtherChange {
            return false
        }
        return true
    }

    /// Visits the changes of those of the entries that are still kept, and of some others.
    /// - Parameter indexes: rising.
    func forEachChange(
        near indexes: [UInt64],
        in view: borrowing StateView,
        _ body: (borrowing ChangeView) throws -> Void
    ) throws {
        var through: UInt64 = 0
        for index in indexes where index > through {
            let read = history.read(after: index - 1, through: indexes.last ?? index)
            if case .tooOld = read { continue }
            guard let slice = try slice(of: read, in: view) else { continue }
            let records = slice.records
            var reader = RecordReader(records.rawSpan)
            while var entry = try reader.next() {
                while let change = try entry.next() { try body(change) }
            }
            through = slice.through
        }
    }

    /// The index of the newest change at or before a time.
    func index(at time: Int64, in view: borrowing StateView) throws -> UInt64 {
        var through = try view.summary.clientIndex
        while true {
            let read = history.read(backFrom: through)
            if case .tooOld(let oldest) = read, let since = history.time(ofOldest: oldest),
                since <= time
            {
                return oldest
            }
            guard let slice = try slice(of: read, in: view) else {
                let advice = "check the date and the time zone; index 0 is the empty state"
                throw Response.refusal(410, "that is before the cluster's first change; \(advice)")
            }
            let records = slice.records
            var reader = RecordReader(records.rawSpan)
            var found: UInt64?
            while let entry = try reader.next() {
                if entry.timeMilliseconds <= time { found = entry.index }
            }
            if let found { return found }
            through = slice.after
        }
    }

    private func slice(of read: HistoryRead, in view: borrowing StateView) throws -> HistorySlice? {
        switch read {
        case .end: return nil
        case .fetching:
            throw Response.text(500, "this server is fetching history from others; try again soon")
        case .tooOld(let oldest):
            throw Response.refusal(
                410,
                "the history does not reach back that far; the earliest state that can be brought "
                    + "back is that of index \(oldest); \(Response.backupAdvice)"
            )
        case .slice(let slice):
            try view.spend(steps: slice.records.count)
            return slice
        }
    }

    private static func gap(at index: UInt64, isRestore: Bool) -> Response {
        let cause = isRestore ? "restored a snapshot" : "changed too much to be recorded"
        return .refusal(
            410,
            "the history has a gap: entry \(index) \(cause); \(Response.backupAdvice)"
        )
    }
}
