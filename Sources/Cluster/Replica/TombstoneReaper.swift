package import Raft

/// Finds tombstones by age. They carry only indexes, so this records when each index was applied,
/// as Consul's TombstoneGC does with expiring buckets of indexes.
package struct TombstoneReaper: Sendable {
    private struct Mark {
        var time: Int64
        var index: LogIndex
    }

    private var marks: [Mark] = []
    private var nextCheck: Int64 = 0

    package init() {}

    /// - Returns: the index up to which tombstones have expired; nil if there is none, or the last
    ///   check was less than `tombstoneGranularityMilliseconds` ago.
    package mutating func due(
        now: Int64,
        applied: LogIndex,
        limits: ReplicaLimits
    ) -> LogIndex? {
        guard now >= nextCheck else { return nil }
        nextCheck = now + limits.tombstoneGranularityMilliseconds
        if marks.last?.index != applied { marks.append(Mark(time: now, index: applied)) }
        let old = marks.prefix { $0.time + limits.tombstoneMilliseconds <= now }
        guard let last = old.last else { return nil }
        marks.removeFirst(old.count)
        return last.index
    }
}
