import Clocks
import LogCommands
import Raft
import StateMachine
import Synchronization

/// The status, which any thread may read. Each method is one atomic change, and its section names
/// who makes it.
package final class SharedStatus: Sendable {
    private let status: Mutex<ReplicaStatus>
    /// Apart from the status, which is copied for many requests.
    private let holders = Mutex<[ExpiryHolder]>([])

    package init(_ status: ReplicaStatus) {
        self.status = Mutex(status)
    }

    package var current: ReplicaStatus { status.withLock { $0 } }
    /// Those for whom this leader delays expiries.
    package var expiryHolders: [ExpiryHolder] { holders.withLock { $0 } }

    // MARK: The replica's thread

    /// What `ReplicaDriver` finds out at a tick, beside Raft's own status.
    struct Tick {
        var seat: Standing.Seat
        var clusterCommit: LogIndex
        var isTakingOver: Bool
        /// It is nil if the tick has not shown that the state is current.
        var currentAt: MonotonicTime?
        var renewalsConfirmedAt: MonotonicTime
        var awaitedVoterCount = 1
        var stampTime: StampTime
    }

    func record(_ tick: Tick, contact: Status, now: MonotonicTime, tickMilliseconds: Milliseconds) {
        status.withLock {
            $0.renewalsConfirmedAt = tick.renewalsConfirmedAt
            $0.awaitedVoterCount = tick.awaitedVoterCount
            $0.stampTime = tick.stampTime
            $0.isTakingOver = tick.isTakingOver
            $0.standing.update(tick.seat)
            $0.clusterCommit = tick.clusterCommit.rawValue
            if let currentAt = tick.currentAt { $0.currentAt = currentAt }
            $0.update(contact: contact, now: now, tickMilliseconds: tickMilliseconds)
        }
    }

    func setLeadership(_ change: Leadership, leaderAddress: String) {
        status.withLock { $0.update(change, leaderAddress: leaderAddress) }
    }

    func confirmLeadership(at time: MonotonicTime) {
        status.withLock { $0.update(confirmedAt: time) }
    }

    func setCommit(_ index: LogIndex) { status.withLock { $0.commit = index.rawValue } }

    func setApplied(_ index: LogIndex) { status.withLock { $0.applied = index.rawValue } }

    package func setServers(_ servers: [ReplicaStatus.Server], leaderAddress: String) {
        status.withLock {
            $0.servers = servers
            $0.leaderAddress = leaderAddress
        }
    }

    func setEnsemble(_ ensemble: Ensemble) {
        status.withLock { $0.standing.update(ensemble, of: $0.node) }
    }

    func setLevel(_ level: ClusterLevel) { status.withLock { $0.level = level } }

    func setLevelHolders(_ holders: [NodeID]) { status.withLock { $0.levelHolders = holders } }

    func setLag(_ lag: Lag?) { status.withLock { $0.lag = lag } }

    func setExpiryHolders(_ new: [ExpiryHolder]) { holders.withLock { $0 = new } }

    func setClusterOutOfSpace(_ isOutOfSpace: Bool) {
        status.withLock { $0.isClusterOutOfSpace = isOutOfSpace }
    }

    func setDivergence(_ divergence: Divergence?) { status.withLock { $0.divergence = divergence } }

    func setExclusion(_ reason: String?) { status.withLock { $0.exclusion = reason } }

    func markRemoved() { status.withLock { $0.isRemoved = true } }

    package func setStalledLoop(_ isStalled: Bool) {
        status.withLock { $0.hasStalledLoop = isStalled }
    }

    // MARK: The event loops

    /// - Parameter time: when a barrier that has passed was asked for, by the monotonic clock.
    func confirmProtection(caughtUpAt time: MonotonicTime) {
        status.withLock {
            $0.currentAt = max($0.currentAt ?? time, time)
            $0.protectionKnowledge = .confirmed
            $0.standing.hasCaughtUp = true
        }
    }

    // MARK: The server's tasks

    package func hearOfProtection(isAnyStricter: Bool, isMajority: Bool) {
        status.withLock {
            $0.hearOfProtection(isAnyStricter: isAnyStricter, isMajority: isMajority)
        }
    }

    package func endWaitForFirstVote() { status.withLock { $0.standing.awaitsFirstVote = false } }

    package func setForeignServerCount(_ count: Int) {
        status.withLock { $0.foreignServerCount = count }
    }

    package func setLeaving(_ isLeaving: Bool) { status.withLock { $0.isLeaving = isLeaving } }

    package func setStopping(_ isStopping: Bool) { status.withLock { $0.isStopping = isStopping } }

    // MARK: Tests and the simulator's seeded bugs

    /// Replaces every field, and so would undo the changes of other threads. A server never calls
    /// it (`BoundaryTests`).
    package func overwriteForTest(with new: ReplicaStatus) { status.withLock { $0 = new } }
}
