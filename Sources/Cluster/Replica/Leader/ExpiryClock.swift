package import Clocks
import HeapModule
import Invariants
package import Raft

/// What is known of a lease's client since the lease was started or last renewed.
package struct LeaseSilence {
    var since: MonotonicTime
    var deadline: MonotonicTime
    /// The server through which the client last gave a sign of life; nil if that is unknown.
    var server: NodeID?
    /// The time after `since` in which the lease's own agent was busy.
    var agentMilliseconds: Milliseconds = 0
}

/// Deadlines of leases: ZooKeeper sessions, Consul sessions with a TTL, and TTL checks.
///
/// Only the leader keeps one. A new leader starts with an empty clock, so every session gets its
/// full duration again. Renewing costs one dictionary write: leases are queued in buckets of time,
/// and a renewed one moves to its new bucket only when the old one is due.
package struct ExpiryClock<Lease: Hashable> {
    private struct Timer {
        var durationMilliseconds: Milliseconds
        var silence: LeaseSilence
        var holder: UInt64
        /// The newest index at which a state is known to have the lease.
        var index: LogIndex
        /// Whether `silence.server` is certain for this holder, so that a hint does not change it.
        var isServerCertain = false
        /// When `silence.server` last heard the client, if only its claim says that it did.
        var claimedAt: MonotonicTime?
        /// The bucket in which the lease is queued; its entries in other buckets are stale.
        var bucket: Int64 = 0

        mutating func assign(to server: NodeID, isCertain: Bool) {
            guard isCertain || !isServerCertain else { return }
            (silence.server, isServerCertain, claimedAt) = (server, isCertain, nil)
        }
    }

    private var timers: [Lease: Timer] = [:]
    private var buckets: [Int64: [Lease]] = [:]
    /// Numbers of the non-empty buckets, each once.
    private var order = Heap<Int64>()
    /// The number of entries in all buckets, including stale ones.
    private(set) var entryCount = 0

    package init() {}

    /// The width of a bucket, and the longest delay of an expiry.
    package static var bucketMilliseconds: Milliseconds { 50 }

    /// Stale entries allowed beyond the number of leases.
    private static var staleMax: Int { 1_024 }

    package var count: Int { timers.count }

    /// Starts a lease, or restarts it if its duration or holder has changed. Otherwise does
    /// nothing: this is not a renewal.
    /// - Parameter remainder: the time until the first deadline, if that is less than `duration`.
    package mutating func start(
        _ lease: Lease,
        duration: Milliseconds,
        remainder: Milliseconds? = nil,
        holder: UInt64 = 0,
        index: LogIndex = .zero,
        now: MonotonicTime
    ) {
        if let timer = timers[lease], timer.durationMilliseconds == duration,
            timer.holder == holder
        {
            timers[lease]?.index = index
            return
        }
        let deadline = now + (remainder ?? duration)
        let claimedAt = timers[lease]?.claimedAt
        timers[lease] = Timer(
            durationMilliseconds: duration,
            silence: LeaseSilence(since: now, deadline: deadline, server: server(of: lease)),
            holder: holder,
            index: index,
            claimedAt: claimedAt
        )
        enqueue(lease, until: deadline)
        removeStale()
    }

    /// Restarts a lease's duration.
    /// - Returns: false if there is no such lease.
    @discardableResult
    package mutating func renew(
        _ lease: Lease,
        through server: NodeID? = nil,
        isCertain: Bool = false,
        now: MonotonicTime
    ) -> Bool {
        guard let place = timers.index(forKey: lease) else { return false }
        let timer = timers.values[place]
        timers.values[place].silence = LeaseSilence(
            since: now,
            deadline: now + timer.durationMilliseconds,
            server: timer.silence.server
        )
        if let server { timers.values[place].assign(to: server, isCertain: isCertain) }
        return true
    }

    func server(of lease: Lease) -> NodeID? { timers[lease]?.silence.server }

    mutating func assign(_ lease: Lease, to server: NodeID, isCertain: Bool = false) {
        timers[lease]?.assign(to: server, isCertain: isCertain)
    }

    /// The server that heard the client last gets the lease. A claim yields to a start or renewal
    /// that this leader has seen.
    mutating func claim(_ lease: Lease, for server: NodeID, heardAt: MonotonicTime) {
        guard let timer = timers[lease] else { return }
        if let owner = timer.silence.server {
            guard let claimedAt = timer.claimedAt, owner == server || heardAt > claimedAt
            else { return }
        }
        timers[lease]?.silence.server = server
        timers[lease]?.claimedAt = heardAt
    }

    /// Whether a state after this index has the lease.
    func isKnown(_ lease: Lease, after index: LogIndex) -> Bool {
        timers[lease]?.index ?? .zero > index
    }

    /// Excuses the time since the lease's last renewal.
    mutating func excuse(_ lease: Lease, until now: MonotonicTime) {
        guard let since = timers[lease]?.silence.since else { return }
        timers[lease]?.silence.agentMilliseconds = now - since
    }

    /// Brings a lease's deadline forward, until it is renewed.
    mutating func shorten(_ lease: Lease, to deadline: MonotonicTime) {
        guard let timer = timers[lease], deadline < timer.silence.deadline else { return }
        timers[lease]?.silence.deadline = deadline
        enqueue(lease, until: deadline)
        removeStale()
    }

    /// The holder that `start` was given.
    package func holder(of lease: Lease) -> UInt64 { timers[lease]?.holder ?? 0 }

    package mutating func stop(_ lease: Lease) {
        timers[lease] = nil
        removeStale()
    }

    /// - Parameter remaining: the leases of the state at this index.
    mutating func stopAll(except remaining: Set<Lease>, at index: LogIndex) {
        timers = timers.filter { remaining.contains($0.key) || $0.value.index > index }
        removeStale()
    }

    package mutating func removeAll() {
        self = ExpiryClock()
    }

    /// Leases that expired by `now`. Each is returned again after another full duration unless it
    /// is stopped, as the proposal that ends it may be lost.
    /// - Parameter excused: the time by which a deadline that has come is extended.
    package mutating func expired(
        now: MonotonicTime,
        excused: (Lease, LeaseSilence) -> Milliseconds = { _, _ in 0 }
    ) -> [Lease] {
        var ended: [Lease] = []
        while let bucket = order.min, Self.end(ofBucket: bucket) <= now {
            order.removeMin()
            let due = buckets.removeValue(forKey: bucket) ?? []
            invariant(!due.isEmpty, "a queued bucket has entries")
            entryCount -= due.count
            for lease in due where timers[lease]?.bucket == bucket {
                if hasExpired(lease, now: now, excused: excused) { ended.append(lease) }
            }
        }
        invariant(entryCount >= timers.count, "every lease is queued")
        return ended
    }

    private static func end(ofBucket bucket: Int64) -> MonotonicTime {
        .zero + bucketMilliseconds * bucket
    }

    /// Queues the lease again in any case.
    private mutating func hasExpired(
        _ lease: Lease,
        now: MonotonicTime,
        excused: (Lease, LeaseSilence) -> Milliseconds
    ) -> Bool {
        guard let timer = timers[lease] else { return false }
        var deadline = timer.silence.deadline
        if deadline <= now { deadline += excused(lease, timer.silence) }
        let isOver = deadline <= now
        if isOver { renew(lease, now: now) }
        enqueue(lease, until: isOver ? now + timer.durationMilliseconds : deadline)
        return isOver
    }

    private mutating func enqueue(_ lease: Lease, until deadline: MonotonicTime) {
        invariant(timers[lease] != nil, "only a running lease is queued")
        let bucket = deadline.millisecondsSinceBoot / Self.bucketMilliseconds.milliseconds + 1
        timers[lease]?.bucket = bucket
        if buckets[bucket] == nil { order.insert(bucket) }
        buckets[bucket, default: []].append(lease)
        entryCount += 1
        invariant(order.count == buckets.count, "each bucket is queued once")
    }

    /// A stopped lease leaves its entry in a bucket until that is due, which may take days. Removes
    /// such entries once they are the majority.
    private mutating func removeStale() {
        guard entryCount > 2 * timers.count + Self.staleMax else { return }
        for (bucket, leases) in buckets {
            var seen: Set<Lease> = []
            let kept = leases.filter {
                timers[$0]?.bucket == bucket && seen.insert($0).inserted
            }
            entryCount -= leases.count - kept.count
            buckets[bucket] = kept.isEmpty ? nil : kept
        }
        invariant(entryCount == timers.count, "each lease keeps one entry")
        order = Heap(buckets.keys)
    }
}
