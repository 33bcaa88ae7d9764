internal import Bytes
import Invariants
package import Raft

/// The newest damage that was found in an open log. It ends when its segment is dropped.
package struct LogDamage: Hashable, Sendable {
    package enum Stage: Hashable, Sendable {
        /// The segment takes writes until a snapshot covers this entry, its last at the finding.
        case open(last: LogIndex)
        /// The segment is dropped with this entry.
        case closed(last: LogIndex)
        case dropped
    }

    /// Counts the findings. Those before the end of the first one count as one.
    package var number: Int
    package var reason: String
    package var stage: Stage
    var segment: UInt64
}

/// Reads the entries of an open log, and keeps track of damage in them.
extension WriteAheadLog {
    package var damage: LogDamage? {
        guard var damage = foundDamage else { return nil }
        guard damage.segment != segments.newest.number else { return damage }
        let held = segments.all.first { $0.number == damage.segment }
        damage.stage = held.map { .closed(last: $0.entries?.upperBound ?? .zero) } ?? .dropped
        return damage
    }

    /// A segment that was dropped meanwhile does not count: its slot may have been reused.
    package func noteDamage(inSegment number: UInt64, reason: String) {
        guard segments.all.contains(where: { $0.number == number }) else { return }
        if let known = damage, known.stage != .dropped {
            foundDamage?.segment = max(known.segment, number)
        } else {
            foundDamage = LogDamage(
                number: (foundDamage?.number ?? 0) + 1,
                reason: reason,
                stage: .open(last: segments.commit.lastIndex),
                segment: number
            )
        }
    }

    /// The stored entries that are known to be committed.
    /// - Parameters:
    ///   - commit: Raft's commit index, which may be ahead of what is stored.
    ///   - term: Raft's term.
    package func committed(through commit: LogIndex, in term: Term) -> CommittedLog {
        let stored = segments.commit
        // A log that ends in an earlier term may have entries that the next write replaces.
        let known = max(stored.hardState.commit, stored.lastTerm == term ? commit : .zero)
        return CommittedLog(
            segments,
            in: file,
            last: max(min(known, stored.lastIndex), stored.firstIndex.previous),
            snapshotIndex: newestManifest?.index ?? .zero
        )
    }

    /// The term of an entry that is to be dropped; nil if it is damaged, and ends no snapshot.
    func baseTerm(at index: LogIndex) throws(StoreError) -> Term? {
        do throws(LogStorageError) { return try term(at: index) } catch {
            if case .damaged = error { return manifests.first { $0.index == index }?.term }
            throw .database("\(directory): \(error)")
        }
    }

    private func forEachEntry(
        from: LogIndex,
        _ body: (LogIndex, Term, Entry.Kind, RawSpan) -> Bool
    ) throws(LogStorageError) {
        invariant(from >= segments.commit.firstIndex, "compacted entries are not read")
        do throws(StoreError) {
            try segments.forEachEntryBesideWrites(from: from, in: file, body)
        } catch {
            guard case .damaged(_, let damage) = error, let first = damage.first else {
                throw .failed(code: 0, error.description)
            }
            let index = max(first.index ?? from, from)
            let segment = segments.all.first { $0.entries?.upperBound ?? .zero >= index }
            noteDamage(inSegment: (segment ?? segments.newest).number, reason: "\(first)")
            throw .damaged(index: first.index ?? .zero, first.text)
        }
    }
}

extension WriteAheadLog: LogStorage {
    package func firstIndex() throws(LogStorageError) -> LogIndex { segments.commit.firstIndex }

    package func lastIndex() throws(LogStorageError) -> LogIndex { segments.commit.lastIndex }

    package func term(at index: LogIndex) throws(LogStorageError) -> Term {
        let commit = segments.commit
        if index == commit.lastIndex { return commit.lastTerm }
        if index == commit.firstIndex.previous { return commit.baseTerm }
        try checkHeld(index)
        var found = Term.zero
        try forEachEntry(from: index) { _, term, _, _ in
            found = term
            return false
        }
        return found
    }

    package func entries(
        from: LogIndex,
        to: LogIndex,
        bytesMax: Int
    ) throws(LogStorageError) -> [Entry] {
        guard from < to else { return [] }
        try checkHeld(from)
        try checkHeld(to.previous)
        var found: [Entry] = []
        var bytes = 0
        try forEachEntry(from: from) { index, term, kind, payload in
            bytes += payload.byteCount + Entry.overheadBytes
            if bytes > bytesMax, !found.isEmpty { return false }
            found.append(
                Entry(index: index, term: term, kind: kind, payload: payload.copiedBytes())
            )
            return index.next < to && bytes < bytesMax
        }
        invariant(found.first?.index == from, "a read begins with the entry asked for")
        invariant(found.last?.index.next == from.advanced(by: found.count), "a read has no gaps")
        invariant(found.count <= to.count(after: from), "a read ends within its range")
        return found
    }

    package func snapshot() throws(LogStorageError) -> SnapshotDescriptor? {
        newestManifest?.descriptor
    }

    private func checkHeld(_ index: LogIndex) throws(LogStorageError) {
        let commit = segments.commit
        if index < commit.firstIndex {
            throw .compacted(index: index, first: commit.firstIndex)
        }
        if index > commit.lastIndex { throw .unavailable(index: index, last: commit.lastIndex) }
    }
}
