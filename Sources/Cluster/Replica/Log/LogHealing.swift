import Raft
import RaftStore

/// Decides how a running node gets rid of a damaged segment of its log: by a snapshot that covers
/// the segment, and a compaction up to that snapshot.
///
/// Raft treats the damaged entries as compacted meanwhile. Those that the node has yet to apply end
/// the process, and the next start repairs the log; see `DamagedLog`.
struct LogHealing {
    enum Action: Equatable {
        case report(reason: String)
        case takeSnapshot
        case compact
    }

    private var reportedNumber = 0
    /// The entry that the last requested snapshot had to cover, and the newest snapshot then.
    private var request: [LogIndex] = []

    /// - Parameter snapshot: the index of the newest recorded snapshot.
    mutating func next(_ damage: LogDamage, applied: LogIndex, snapshot: LogIndex) -> Action? {
        guard exchange(&reportedNumber, with: damage.number) == damage.number else {
            return .report(reason: damage.reason)
        }
        let last: LogIndex
        switch damage.stage {
        case .open(let index), .closed(let index): last = index
        case .dropped: return nil
        }
        guard applied >= last else { return nil }
        guard snapshot < last else { return damage.stage == .open(last: last) ? nil : .compact }
        return exchange(&request, with: [last, snapshot]) == [last, snapshot] ? nil : .takeSnapshot
    }
}

extension Consensus {
    /// Call it at each tick. A corrupt state replaces no entry, so it is refilled first.
    mutating func healLog(_ effects: inout [ConsensusEffect]) {
        guard let damage = log.damage else { return }
        let applied = corruption.isCorrupt ? LogIndex.zero : node.status().applied
        switch logHealing.next(
            damage,
            applied: applied,
            snapshot: log.newestManifest?.index ?? .zero
        ) {
        case .report(let reason): effects.append(.logDamaged(reason: reason))
        case .takeSnapshot: effects.append(.takeSnapshot)
        case .compact where backlog.compaction == nil && !log.hasGarbage && writeUnderWay == nil:
            backlog.dropsOlderSnapshot = true
        case .compact, nil: break
        }
    }
}
