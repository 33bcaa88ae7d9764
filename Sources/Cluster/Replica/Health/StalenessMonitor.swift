package import Clocks
import Raft

/// Finds the latest time as of which a follower's state has all that its leader had committed. It
/// uses the monotonic clock, because a process that is paused counts no ticks.
struct StalenessMonitor {
    private let tickMilliseconds: Milliseconds
    /// A commit index that is not applied yet, and when the leader was heard with it.
    private var sample: (index: LogIndex, heardAt: MonotonicTime)?
    private var ranAt: MonotonicTime?
    /// What is read before this time may have waited in a socket during a pause.
    private var trustsFrom = MonotonicTime.min

    init(tickMilliseconds: Milliseconds) { self.tickMilliseconds = tickMilliseconds }

    /// - Parameter clusterCommit: nil while it is not known.
    /// - Returns: that time, if this tick has found a new one.
    mutating func tick(_ status: Status, clusterCommit: LogIndex?, now: MonotonicTime)
        -> MonotonicTime?
    {
        ran(at: now)
        let earlier = takeSample(applied: status.applied)
        let heardAt = now - tickMilliseconds * Int64(status.ticksSinceLeader)
        if sample == nil, let clusterCommit, status.role != .leader, status.leader != nil,
            status.ticksSinceLeader <= ReplicaLimits.recentTicks, heardAt >= trustsFrom
        {
            sample = (clusterCommit, heardAt)
        }
        return takeSample(applied: status.applied) ?? earlier
    }

    /// Notices a pause. A deferred tick calls it with the present time, which its own would hide.
    mutating func ran(at now: MonotonicTime) {
        if now - (ranAt ?? now) > tickMilliseconds + ReplicaLimits.gapMilliseconds {
            trustsFrom = now + ReplicaLimits.gapMilliseconds
        }
        ranAt = max(now, ranAt ?? now)
    }

    private mutating func takeSample(applied: LogIndex) -> MonotonicTime? {
        guard let sample, applied >= sample.index else { return nil }
        self.sample = nil
        return sample.heardAt
    }
}

extension ReplicaStatus {
    /// The age of the state: it may lack the writes of this many last milliseconds. That holds for
    /// a leader too, which may have a successor since a quorum last confirmed it.
    private func ageMilliseconds(now: @autoclosure () -> MonotonicTime) -> Milliseconds {
        if isAlone { return 0 }
        guard let currentAt else { return ReplicaLimits.unknownStalenessMilliseconds }
        return max(0, now() - currentAt)
    }

    /// The age that a response reports.
    package func stalenessMilliseconds(now: @autoclosure () -> MonotonicTime) -> Milliseconds {
        let age = ageMilliseconds(now: now())
        return isLeader && age < ReplicaLimits.leaderContactMilliseconds ? 0 : age
    }

    /// Whether a read may be answered from the state without asking the leader. A new server's
    /// state would deny the existence of data that is older than the server.
    /// - Parameter limit: the greatest staleness that the client accepts; nil for any.
    package func mayServeStale(within limit: Milliseconds?, now: @autoclosure () -> MonotonicTime)
        -> Bool
    {
        guard standing.hasCaughtUp else { return false }
        guard let limit else { return true }
        return ageMilliseconds(now: now()) <= limit
    }
}
