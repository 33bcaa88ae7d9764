package import Clocks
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

/// A server has heard this lease's client, this long ago.
package struct LeaseClaim: Hashable, Sendable {
    package var lease: Lease
    package var ageMilliseconds: Milliseconds

    package init(_ lease: Lease, age: Milliseconds) {
        self.lease = lease
        self.ageMilliseconds = age
    }
}

/// What a server tells the leader about its clients' leases, beside their renewals.
package struct LeaseNews: Equatable, Sendable {
    /// The leader's own applier may learn of these much later, and never of their server.
    package var changes: [IndexedLeaseChange] = []
    /// The leases of the server's clients. A new leader does not know whose they are.
    package var claims: [LeaseClaim] = []

    package init(changes: [IndexedLeaseChange] = [], claims: [LeaseClaim] = []) {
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
    private var leaderTerm: Term?
    /// When the leader became known, if this server had clients then.
    private var leaderSince: MonotonicTime?
    private var nextReminder = MonotonicTime.min

    var isEmpty: Bool { heardAt.isEmpty }

    mutating func renew(_ heartbeats: Heartbeats, now: MonotonicTime) {
        for session in heartbeats.zooKeeper { heardAt[.zooKeeper(session)] = now }
        for session in heartbeats.consul { heardAt[.consul(session)] = now }
        for check in heartbeats.checks { heardAt[.check(check)] = now }
    }

    mutating func follow(_ report: ApplyReport, now: MonotonicTime) {
        // A check whose TTL has ended waits for the same client while it is critical.
        var successor: (lease: Lease, heardAt: MonotonicTime)?
        for change in report.leases {
            let inherited = successor.take()
            switch change {
            case .ended(let lease):
                guard !isEmpty, let heard = heardAt.removeValue(forKey: lease) else { continue }
                changes.append(IndexedLeaseChange(change, at: report.applied))
                if case .check(let key) = lease { successor = (.critical(key), heard) }
            case .started(let lease, _, _), .timed(let lease, _, _, _):
                if report.ownLeases.contains(lease) {
                    heardAt[lease] = now
                    changes.append(IndexedLeaseChange(change, at: report.applied))
                } else if let inherited, lease == inherited.lease {
                    heardAt[lease] = inherited.heardAt
                } else if case .zooKeeper = lease {
                    heardAt[lease] = nil
                }
            }
        }
        if let remaining = report.remainingLeases {
            heardAt = heardAt.filter { remaining.contains($0.key) }
        }
    }

    /// Call it before `tick` while a leader is known.
    mutating func followLeader(of term: Term, now: MonotonicTime) {
        guard exchange(&leaderTerm, with: term) != term else { return }
        leaderSince = isEmpty ? nil : now
        nextReminder = now
    }

    /// - Returns: the messages for the leader.
    mutating func tick(isBusy: Bool, now: MonotonicTime) -> [LeaseNews] {
        if now >= nextSweep {
            nextSweep = now + ReplicaLimits.ownClientMilliseconds / 10
            heardAt = heardAt.filter { now - $0.value < ReplicaLimits.ownClientMilliseconds }
        }
        var news = Self.portions(of: exchange(&changes, with: [])).map { LeaseNews(changes: $0) }
        if takeReminder(now: now) || isBusy && now >= nextClaim {
            nextClaim = now + ReplicaLimits.claimMilliseconds
            let claims = heardAt.map { LeaseClaim($0.key, age: now - $0.value) }
            news += Self.portions(of: claims).map { LeaseNews(claims: $0) }
        }
        return news
    }

    /// A server that is not busy claims its clients at a new leader too, or a busy one would keep
    /// those that have left it. It repeats that ever more rarely, as the leader may not be ready.
    private mutating func takeReminder(now: MonotonicTime) -> Bool {
        guard let leaderSince, now >= nextReminder,
            now - leaderSince < ReplicaLimits.ownClientMilliseconds
        else { return false }
        nextReminder = now + max(ReplicaLimits.claimMilliseconds, (now - leaderSince) / 2)
        return true
    }

    private static func portions<Item>(of items: [Item]) -> [[Item]] {
        let count = ReplicaLimits.leasesPerMessage
        return stride(from: 0, to: items.count, by: count).map { Array(items[$0...].prefix(count)) }
    }
}
