import Invariants
package import Raft
package import StateMachine

/// Where a node's state began to differ from the others'.
package struct Divergence: Hashable, Sendable {
    /// The last index at which the state equalled the others'; zero if unknown.
    package var equalAt: LogIndex
    /// The first index at which the state was found to differ.
    package var differsAt: LogIndex

    package init(equalAt: LogIndex, differsAt: LogIndex) {
        self.equalAt = equalAt
        self.differsAt = differsAt
    }

    /// This node and the cluster have committed different entries at the index.
    init(conflictAt index: LogIndex) { self.init(equalAt: index, differsAt: index) }

    /// The node has writes that the cluster has lost; no refill may replace them. The two indexes
    /// are equal only then, which tells the node's next process and its leader.
    package var hasLostWrites: Bool { differsAt > .zero && equalAt == differsAt }

    /// The state was damaged, and the node asks for the leader's by itself.
    package var isLost: Bool { differsAt == .zero }

    package var text: String {
        guard !isLost else {
            return "state is corrupt; not serving until the leader's has replaced it"
        }
        guard !hasLostWrites else {
            return "state is corrupt: this node has writes that the cluster has lost, from index "
                + "\(differsAt.rawValue) on; not serving; keep a copy of its data directory, "
                + "then rebuild it"
        }
        return "state is corrupt (last match at index \(equalAt.rawValue), mismatch at "
            + "\(differsAt.rawValue)); not serving; run roost raft refill"
    }
}

/// A follower's digests, sent to the leader about once a second.
package struct DigestReport: Hashable, Sendable {
    /// `StateSummary.digestSince`; digests are comparable only if it is equal.
    package var since: UInt64
    /// The last index at which the receiving leader found the state equal.
    package var equalAt: LogIndex
    /// The follower's digests, ascending by index.
    package var marks: [StateMark]
    /// Where the sender's state diverged, if it knows that it is corrupt.
    package var divergence: Divergence?

    package init(
        since: UInt64,
        equalAt: LogIndex,
        marks: [StateMark],
        divergence: Divergence? = nil
    ) {
        self.since = since
        self.equalAt = equalAt
        self.marks = marks
        self.divergence = divergence
    }
}

/// The leader's reply to a `DigestReport`.
package struct DigestReply: Hashable, Sendable {
    package struct Difference: Hashable, Sendable {
        /// The first index at which the states differ.
        package var first: LogIndex
        /// The leader's digest at the newest such index, for the node to verify.
        package var evidence: StateMark

        package init(first: LogIndex, evidence: StateMark) {
            self.first = first
            self.evidence = evidence
        }
    }

    /// The last index at which the states are equal.
    package var equalAt: LogIndex
    package var difference: Difference?

    package init(equalAt: LogIndex, difference: Difference? = nil) {
        self.equalAt = equalAt
        self.difference = difference
    }
}

/// This node's recent digests: at checkpoints, and at the ends of batches. While few entries are
/// written, batches end at the same indexes on all nodes, so the states are compared up to the last
/// entry.
struct DigestHistory {
    private(set) var since: UInt64 = 0
    private var checkpoints: [StateMark] = []
    private var ends: [StateMark] = []

    mutating func add(_ marks: [StateMark]) {
        for mark in marks {
            if StateMark.isCheckpoint(mark.index) {
                Self.add(mark, to: &checkpoints, countMax: ReplicaLimits.checkpointsMax)
            } else {
                Self.add(mark, to: &ends, countMax: ReplicaLimits.batchEndsMax)
            }
        }
    }

    private static func add(_ mark: StateMark, to marks: inout [StateMark], countMax: Int) {
        if marks.count >= 2 * countMax { marks.removeFirst(countMax) }
        marks.append(mark)
    }

    /// Restarts for another state.
    mutating func begin(since: UInt64) {
        self.since = since
        checkpoints.removeAll(keepingCapacity: true)
        ends.removeAll(keepingCapacity: true)
    }

    var newest: LogIndex {
        LogIndex(max(checkpoints.last?.index ?? 0, ends.last?.index ?? 0))
    }

    func digest(at index: UInt64) -> UInt64? {
        let marks = StateMark.isCheckpoint(index) ? checkpoints : ends
        let place = Self.place(of: index, in: marks)
        guard place < marks.count, marks[place].index == index else { return nil }
        return marks[place].digest
    }

    /// Digests for a report: the newest batch ends after `index`, and evenly spaced checkpoints up
    /// to the last.
    func marks(after index: LogIndex) -> [StateMark] {
        let countMax = ReplicaLimits.reportedMarksMax / 2
        let first = index.next.rawValue
        let all = checkpoints[Self.place(of: first, in: checkpoints)...]
        let stride = (all.count + countMax - 1) / max(1, countMax)
        let chosen = all.enumerated().filter { offset, _ in
            (all.count - 1 - offset) % max(1, stride) == 0
        }.map(\.element)
        let newest = ends[Self.place(of: first, in: ends)...].suffix(countMax)
        invariant(
            chosen.count + newest.count <= ReplicaLimits.reportedMarksMax,
            "the leader takes all digests of a report"
        )
        invariant(chosen.last == all.last, "a report has the newest checkpoint")
        return (chosen + newest).sorted { $0.index < $1.index }
    }

    /// The position of the first mark at or after `index`.
    private static func place(of index: UInt64, in marks: [StateMark]) -> Int {
        var (low, high) = (0, marks.count)
        while low < high {
            let middle = (low + high) / 2
            if marks[middle].index < index { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
