import Clocks
import LogCommands
package import Raft

/// A change of a client's lease, as its server's state had it at this index.
package struct IndexedLeaseChange: Hashable, Sendable {
    package var change: LeaseChange
    package var index: LogIndex

    package init(_ change: LeaseChange, at index: LogIndex) {
        self.change = change
        self.index = index
    }
}

/// What a server tells the leader about its clients' leases, beside their renewals.
package struct LeaseNews: Equatable, Sendable {
    /// The leader's own applier may learn of these much later, and never of their server.
    package var changes: [IndexedLeaseChange] = []
    /// The leases of a busy server's clients. A new leader does not know whose they are.
    package var claims: [Lease] = []

    package init(changes: [IndexedLeaseChange] = [], claims: [Lease] = []) {
        self.changes = changes
        self.claims = claims
    }

    package var isEmpty: Bool { changes.isEmpty && claims.isEmpty }
}

/// Remembers the leases whose clients have recently given a sign of life through this server, and
/// decides what the leader is told of them. News may be lost: the leader's applier starts every
/// lease too, and claims are repeated.
///
/// Only leases of the state are renewed, so the table is about as large as the leader's at most. An
/// entry whose end was missed is removed after `ReplicaLimits.ownClientMilliseconds`.
struct OwnClients {
    private var heardAt: [Lease: MonotonicTime] = [:]
    private var changes: [IndexedLeaseChange] = []
    private var nextClaim = MonotonicTime.min
    private var nextSweep = MonotonicTime.min

    var isEmpty: Bool { heardAt.isEmpty }

    mutating func renew(_ heartbeats: Heartbeats, now: MonotonicTime) {
        for session in heartbeats.zooKeeper { heardAt[.zooKeeper(session)] = now }
        for session in heartbeats.consul { heardAt[.consul(session)] = now }
        for check in heartbeats.checks { heardAt[.check(check)] = now }
    }

    mutating func follow(_ report: ApplyReport, now: MonotonicTime) {
        // A check whose TTL has ended waits for the same client while it is critical.
        var successor: Lease?
        for change in report.leases {
            let inherited = successor.take()
            switch change {
            case .ended(let lease):
                guard !isEmpty, heardAt.removeValue(forKey: lease) != nil else { continue }
                changes.append(IndexedLeaseChange(change, at: report.applied))
                if case .check(let key) = lease { successor = .critical(key) }
            case .started(let lease, _, _), .timed(let lease, _, _, _):
                if report.ownLeases.contains(lease) {
                    heardAt[lease] = now
                    changes.append(IndexedLeaseChange(change, at: report.applied))
                } else if lease == inherited {
                    heardAt[lease] = now
                } else if case .zooKeeper = lease {
                    heardAt[lease] = nil
                }
            }
        }
        if let remaining = report.remainingLeases {
            heardAt = heardAt.filter { remaining.contains($0.key) }
        }
    }

    /// - Returns: the messages for the leader.
    mutating func tick(isBusy: Bool, now: MonotonicTime) -> [LeaseNews] {
        if now >= nextSweep {
            nextSweep = now + ReplicaLimits.ownClientMilliseconds / 10
            heardAt = heardAt.filter { now - $0.value < ReplicaLimits.ownClientMilliseconds }
        }
        var news = Self.portions(of: exchange(&changes, with: [])).map { LeaseNews(changes: $0) }
        if isBusy, now >= nextClaim {
            nextClaim = now + ReplicaLimits.claimMilliseconds
            news += Self.portions(of: Array(heardAt.keys)).map { LeaseNews(claims: $0) }
        }
        return news
    }

    private static func portions<Item>(of items: [Item]) -> [[Item]] {
        let count = ReplicaLimits.leasesPerMessage
        return stride(from: 0, to: items.count, by: count).map { Array(items[$0...].prefix(count)) }
    }
}
