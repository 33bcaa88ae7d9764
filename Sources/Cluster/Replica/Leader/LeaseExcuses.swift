import Clocks
import Fairness
package import Raft

/// Who keeps leases from ending in time.
package enum ExpiryHolder: Hashable, Comparable, Sendable {
    case server(NodeID)
    case agent
}

/// Decides by how much the leader extends a lease, from the times in which servers were busy.
///
/// A lease pauses while the leader reads nothing, and while the server through which its client
/// last gave a sign of life is busy. Consul's clients can take their next renewal to any server, so
/// the others extend those leases too, but only by `ReplicaLimits.movedRenewalMilliseconds`.
struct LeaseExcuses {
    /// Knows the times in which the leader read nothing. Each of the other clocks knows them too.
    private(set) var reading = ListeningClock()
    private var servers: [NodeID: ListeningClock] = [:]
    private var anyServer = ListeningClock()
    /// For the leases that nobody has renewed or claimed.
    private var unclaimed = ListeningClock()
    private var heldUntil: [ExpiryHolder: MonotonicTime] = [:]
    /// The node that has this clock.
    private var leader: NodeID?

    mutating func advance(to now: MonotonicTime, at node: NodeID) {
        let interval = ReplicaLimits.listeningMilliseconds
        leader = node
        reading.advance(to: now, every: interval)
        anyServer.advance(to: now, every: interval)
        unclaimed.advance(to: now, every: interval)
        for place in servers.indices { servers.values[place].advance(to: now, every: interval) }
        if !heldUntil.isEmpty { heldUntil = heldUntil.filter { $0.value > now } }
    }

    /// The server has been busy from `start` until the last `advance`.
    /// - Parameter hasUnclaimed: whether a lease that nobody has claimed may be this server's.
    mutating func excuse(_ server: NodeID, since start: MonotonicTime, hasUnclaimed: Bool = false) {
        servers[server, default: reading].excuse(since: start)
        anyServer.excuse(since: start)
        if hasUnclaimed { unclaimed.excuse(since: start) }
    }

    mutating func forgetServers() {
        (servers, anyServer, unclaimed, heldUntil) = ([:], reading, reading, [:])
    }

    /// Those who delay an expiry considerably, or have just done so.
    var holders: [ExpiryHolder] { heldUntil.keys.sorted() }

    /// The time by which a lease is extended whose deadline has come.
    mutating func extend(_ lease: Lease, _ silence: LeaseSilence, now: MonotonicTime)
        -> Milliseconds
    {
        func excused(by clock: ListeningClock) -> Milliseconds {
            clock.excused(since: silence.since, until: now, adding: silence.agentMilliseconds)
        }
        let own = excused(by: silence.server.map { servers[$0] ?? reading } ?? unclaimed)
        var total = own
        if lease.isRenewedAnywhere {
            total = min(excused(by: anyServer), own + ReplicaLimits.movedRenewalMilliseconds)
        }
        guard total >= ReplicaLimits.notableDelayMilliseconds else { return total }
        let unread = excused(by: reading)
        let isAnyServer = total > own || silence.server == nil && own > unread
        var holders: [ExpiryHolder] = silence.agentMilliseconds > 0 ? [.agent] : []
        for (server, clock) in servers where isAnyServer || server == silence.server {
            if excused(by: clock) > unread { holders.append(.server(server)) }
        }
        if holders.isEmpty, let leader { holders = [.server(leader)] }
        let end = max(now, silence.deadline + total) + ReplicaLimits.delayNoticeMilliseconds
        for holder in holders { heldUntil[holder] = max(heldUntil[holder] ?? end, end) }
        return total
    }
}

extension Lease {
    /// A ZooKeeper session moves only by an entry, which restarts its lease.
    var isRenewedAnywhere: Bool { if case .zooKeeper = self { false } else { true } }
}
