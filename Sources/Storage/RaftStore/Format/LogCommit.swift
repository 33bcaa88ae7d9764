package import Raft

/// The log's bounds and Raft's hard state after a write.
package struct LogCommit: Hashable, Sendable {
    /// The number of the write.
    package var transaction: UInt64 = 0
    /// A number that grows by one when a received snapshot replaces the log.
    package var era: UInt64 = 1
    package var firstIndex = LogIndex(1)
    /// The term of the entry before the first one.
    package var baseTerm = Term.zero
    /// The last entry's index; below `firstIndex` if there are no entries.
    package var lastIndex = LogIndex.zero
    package var lastTerm = Term.zero
    package var hardState = HardState()

    package init() {}

    /// The index before the cluster's first entry; 0 once that entry has been compacted.
    package var beginning: LogIndex { baseTerm == .zero ? firstIndex.previous : .zero }

    /// The entry before the first one.
    var base: LogPosition { LogPosition(term: baseTerm, index: firstIndex.previous) }
    var end: LogPosition { LogPosition(term: lastTerm, index: lastIndex) }

    /// Restarts the log after a received snapshot.
    mutating func restart(after index: LogIndex, term: Term) {
        era += 1
        firstIndex = index.next
        baseTerm = term
        lastIndex = index
        lastTerm = term
    }
}
