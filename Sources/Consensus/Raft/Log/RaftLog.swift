import Invariants

/// This node's log: the stored part in `storage`, the newest entries in memory, and its indexes.
///
///     1 ........ delivered ..... commit ............ last
///     |--- storage ---|------------- tail -----------|
///                             durable ..... written
///
/// `durable` <= `written` <= `last`; `applied` <= `delivered` <= `commit` <= `last`. Only entries
/// that are committed and durable here are delivered for applying, so the state is never ahead of
/// the stored log.
struct RaftLog {
    let storage: any LogStorage
    private(set) var tail: LogTail

    private(set) var commit: LogIndex
    private(set) var applied: LogIndex
    /// The last entry delivered for applying.
    private(set) var delivered: LogIndex
    /// The last entry in a write given to the caller.
    private(set) var written: LogIndex
    /// The last entry reported as durable.
    private(set) var durable: LogIndex

    init(
        storage: any LogStorage,
        commit: LogIndex,
        applied: LogIndex
    ) throws(LogStorageError) {
        let last = try storage.lastIndex()
        self.storage = storage
        self.tail = LogTail(after: last, term: try storage.term(at: last))
        self.commit = max(commit, applied)
        self.applied = applied
        self.delivered = applied
        self.written = last
        self.durable = last
    }

    var last: LogIndex { tail.last }
    var lastTerm: Term { tail.lastTerm }
    var end: LogPosition { LogPosition(term: lastTerm, index: last) }

    /// Checks that the indexes are in the order of the type's diagram.
    func assertInvariants() {
        precondition(applied <= delivered, "only delivered entries are applied")
        precondition(delivered <= commit, "only committed entries are delivered")
        precondition(commit <= last, "the log has all committed entries")
        precondition(durable <= written, "only written entries are durable")
        precondition(written <= last, "the log has all written entries")
        precondition(tail.first <= written.next, "unwritten entries are in memory")
    }

    // MARK: Reading

    /// The term of an entry; nil if it is compacted or after the end. A damaged entry that only
    /// other nodes can need counts as compacted, since a snapshot will replace it.
    func term(at index: LogIndex) throws(LogStorageError) -> Term? {
        if let term = tail.term(at: index) { return term }
        if index > last { return nil }
        do {
            return try storage.term(at: index)
        } catch {
            if case .compacted = error { return nil }
            if case .damaged = error, index < delivered { return nil }
            throw error
        }
    }

    /// The position of an entry; `zero` if it is compacted or after the end.
    func position(of index: LogIndex) throws(LogStorageError) -> LogPosition {
        try term(at: index).map { LogPosition(term: $0, index: index) } ?? .zero
    }

    /// The entries `from ... through`, as many as weigh at most `bytesMax` but at least one; none
    /// if the range is empty.
    /// - Throws: `compacted`.
    func entries(
        from: LogIndex,
        through: LogIndex,
        bytesMax: Int
    ) throws(LogStorageError) -> [Entry] {
        if from > through { return [] }
        precondition(through <= last, "the range is within the log")
        if from < tail.first {
            let end = min(through.next, tail.first)
            return try storage.entries(from: from, to: end, bytesMax: bytesMax)
        }
        let end = tail.end(from: from, to: through.next, bytesMax: bytesMax)
        return tail.copy(from: from, to: end.index)
    }

    /// The greatest index in `floor ... ceiling` whose term is at most `term`, or `floor`. A binary
    /// search, since terms never decrease along the log (thesis §5.3).
    func lastIndex(
        withTermAtMost term: Term,
        from floor: LogIndex,
        through ceiling: LogIndex
    ) throws(LogStorageError) -> LogIndex {
        var low = floor
        var high = max(floor, ceiling)
        while low < high {
            let middle = LogIndex(low.rawValue + (high.rawValue - low.rawValue + 1) / 2)
            // Compacted entries count as term 0: a snapshot replaces them.
            let found = try self.term(at: middle) ?? .zero
            if found <= term { low = middle } else { high = middle.previous }
        }
        return low
    }

    // MARK: Growing

    mutating func reserve(_ count: Int) { tail.reserve(count) }

    mutating func append(_ entry: Entry) { tail.append(entry) }

    /// Removes entries that conflict with the leader's log. `durable` goes back too: otherwise a
    /// later acknowledgment would cover the entries that replace them.
    mutating func truncate(from index: LogIndex) throws(LogStorageError) {
        precondition(index > commit, "a committed entry is never removed")
        precondition(index <= last, "a conflict is within the log")
        if index >= tail.first {
            tail.truncate(from: index)
        } else {
            tail = LogTail(after: index.previous, term: try storage.term(at: index.previous))
        }
        written = min(written, index.previous)
        durable = min(durable, index.previous)
    }

    /// Restarts the log after a snapshot that is about to be installed. Nothing is durable until
    /// then.
    mutating func restore(to snapshot: SnapshotDescriptor) {
        precondition(snapshot.index > commit, "a snapshot takes back no commit")
        tail = LogTail(after: snapshot.index, term: snapshot.term)
        commit = snapshot.index
        delivered = snapshot.index
        written = snapshot.index
        durable = .zero
    }

    // MARK: Marks

    /// Raises the commit index, up to the last entry.
    /// - Returns: whether it changed.
    mutating func commit(to index: LogIndex) -> Bool {
        guard index > commit, index <= last else { return false }
        commit = index
        return true
    }

    /// The entries that no write contains yet; they now count as written.
    mutating func takeUnwritten() -> [Entry] {
        guard written < last else { return [] }
        defer { written = last }
        return tail.copy(from: written.next, to: last.next)
    }

    mutating func markDurable(_ index: LogIndex) {
        precondition(index <= written, "durable without having been written")
        durable = max(durable, index)
    }

    /// The next committed entries to apply; `markDelivered` takes them.
    func nextCommitted(bytesMax: Int) throws(LogStorageError) -> [Entry] {
        try entries(from: delivered.next, through: min(commit, durable), bytesMax: bytesMax)
    }

    mutating func markDelivered(_ index: LogIndex) {
        precondition(index > delivered, "an entry is delivered once")
        invariant(index <= min(commit, durable), "a delivered entry is committed and durable")
        delivered = index
    }

    mutating func markApplied(_ index: LogIndex) {
        precondition(index <= delivered, "applied an entry that was not delivered")
        applied = max(applied, index)
    }

    /// Records that the state was replaced by one that is applied up to `index`.
    mutating func rewind(to index: LogIndex) {
        precondition(index <= min(commit, durable), "a state beyond what is agreed on")
        delivered = index
        applied = index
    }

    /// Drops durable, committed entries from memory while the tail exceeds `bytesMax`, also those
    /// that are not delivered yet and must be read again: a follower that catches up stores entries
    /// faster than it applies them.
    /// - Parameter replicated: the last entry that no follower needs. Those up to it go as soon as
    ///   they are delivered.
    mutating func trim(keepingBytes bytesMax: Int, replicated: LogIndex) {
        tail.dropFront(upTo: min(durable, delivered, replicated), keepingBytes: 0)
        tail.dropFront(upTo: min(durable, commit), keepingBytes: bytesMax)
    }
}
