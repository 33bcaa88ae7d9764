import Raft
import RaftStore

/// What a log must hold, by the writes that it has acknowledged.
struct LogModel {
    var base = LogIndex.zero
    var baseTerm = Term.zero
    var entries: [Entry] = []
    var hardState = HardState()
    var memberships: [MembershipRecord]
    var manifests: [SnapshotManifest] = []

    var last: LogIndex { base.advanced(by: entries.count) }

    var end: LogPosition { LogPosition(term: entries.last?.term ?? baseTerm, index: last) }

    init(memberships: [MembershipRecord]) { self.memberships = memberships }

    /// Reads a whole log.
    init(_ log: WriteAheadLog) throws(LogStorageError) {
        base = try log.firstIndex().previous
        baseTerm = try log.term(at: base)
        entries = try log.entries(from: base.next, to: log.lastIndex().next, bytesMax: .max)
        hardState = log.hardState
        memberships = log.memberships
        manifests = log.manifests
    }

    mutating func apply(_ write: LogWrite) {
        if let snapshot = write.snapshot {
            (base, baseTerm, entries) = (snapshot.index, snapshot.term, [])
        }
        if let first = write.entries.first {
            entries.removeLast(last.next.count(after: first.index))
            entries += write.entries
        }
        hardState = write.hardState
        if let written = write.memberships { memberships = written }
    }

    mutating func drop(upTo index: LogIndex) {
        guard index > base, index <= last else { return }
        let count = index.count(after: base)
        (base, baseTerm) = (index, entries[count - 1].term)
        entries.removeFirst(count)
    }

    /// Whether recovery may find `found`: all that was acknowledged, and of a write that was under
    /// way nothing, its first entries, or all.
    func allows(_ found: LogModel, underWay: LogWrite?) -> Bool {
        if isSame(as: found) { return true }
        guard var write = underWay else { return false }
        let count = write.entries.count
        write.entries.removeAll { $0.index > found.last }
        if write.entries.count < count {
            guard !write.entries.isEmpty else { return false }
            let known = write.memberships?.filter { $0.index <= found.last } ?? []
            write.memberships = known.isEmpty ? nil : known
        }
        var next = self
        next.apply(write)
        return next.isSame(as: found)
    }

    /// Compares two logs, ignoring the commit index and the entries that a snapshot covers.
    private func isSame(as found: LogModel) -> Bool {
        var own = self
        own.drop(upTo: min(found.base, found.manifests.last?.index ?? .zero))
        return (own.base, own.baseTerm) == (found.base, found.baseTerm)
            && (hardState.term, hardState.vote) == (found.hardState.term, found.hardState.vote)
            && memberships == found.memberships && own.entries == found.entries
    }

    var text: String {
        "entries \(base.next.rawValue) to \(last.rawValue) in term \(hardState.term.rawValue)"
    }
}
