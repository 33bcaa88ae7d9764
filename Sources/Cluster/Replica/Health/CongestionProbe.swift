import Raft

/// A node that has stepped down for narrow links is still sending its entries, and the writes of
/// its clients would wait behind them. So it is not ready until a write of its own has got through.
struct CongestionProbe {
    /// Counted IDs never reach it.
    static let id = ForwardID(1 << 52)

    /// When the next probe is due; nil if the link is free.
    private var dueAt: Int64?

    var isCongested: Bool { dueAt != nil }

    mutating func begin() { dueAt = .min }
    mutating func end() { dueAt = nil }

    /// - Returns: the write to forward now, which changes nothing. It is repeated, since it may be
    ///   lost.
    mutating func tick(now: Int64) -> ForwardedProposal? {
        guard let due = dueAt, now >= due else { return nil }
        dueAt = now + ReplicaLimits.congestionProbeMilliseconds
        return ForwardedProposal(id: Self.id, payload: LeaderCommands.noChange)
    }
}

extension Consensus {
    mutating func monitorCongestion(_ status: Status, _ effects: inout [ConsensusEffect]) {
        if status.role == .leader { return congestion.end() }
        if status.leader == nil, node.avoidsLeading { return congestion.begin() }
        guard let leader = reachableLeader, let probe = congestion.tick(now: now) else { return }
        effects.append(.forward(to: leader, ForwardedRequests(proposals: [probe])))
    }
}
