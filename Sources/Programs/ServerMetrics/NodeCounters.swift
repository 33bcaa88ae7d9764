import MetricTypes
import Platform
package import Raft
package import RaftStore
package import RequestTracing
package import Synchronization

/// Counters of the node's threads. Each thread writes its own; any thread may read.
package final class NodeCounters: Sendable {
    /// Flushes and size of the log file.
    let flushes: SharedDistribution
    package let slots: SlotPool
    /// Metrics of libraries and rare events.
    let registry: MetricsRegistry
    /// Snapshots, backups and other rare events.
    package let rare: EventMetrics

    // The Raft thread.

    /// Commits of the log, written and flushed: as leader, and in other roles.
    let dispatches = SharedDistribution()
    let stores = SharedDistribution()
    let commitEntries = SharedDistribution()
    let commitBytes = SharedDistribution()
    /// A leader's entries, from the start of their commit until a majority had them.
    let agreements = SharedDistribution()
    /// Payload sizes of commands appended as leader.
    let proposalBytes = SharedDistribution()
    let lastProposalBytes = Atomic<Int>(-1)
    let lastDispatchEntries = Atomic<Int>(0)
    let receivedEntries = SharedCount()
    let committedReceived = SharedCount()
    /// Time since each voter was heard from, at each tick of a leader.
    let followerSilences = SharedDistribution()
    /// Past periods without a leader.
    let leaderless = SharedDistribution()
    let leaderlessCount = SharedCount()
    let leaderChanges = SharedCount()
    let followerTerms = SharedCount()
    let preCandidateTerms = SharedCount()
    let candidateTerms = SharedCount()
    let leaderTerms = SharedCount()
    private let lastRaft = Mutex<RaftMetrics?>(nil)

    // The thread that applies, one at a time.

    let applies = SharedDistribution()
    let appliedEntries = SharedDistribution()
    /// Whether writes are refused because the state's disk is full.
    package let isStateFull = Atomic<Bool>(false)
    /// Times of the last batches; also written by the Raft thread.
    package let stages = StageTimings()

    package init(log: WriteAheadLog, registry: MetricsRegistry) {
        flushes = log.flushes
        slots = log.slots
        self.registry = registry
        rare = EventMetrics(registry)
    }

    /// Called before the batch is applied: its requests may complete before `applied` is called.
    package func applying(_ entries: [Entry], at time: Int64) {
        guard let first = entries.first, let last = entries.last else { return }
        stages.record(
            StageTimings.Applied(
                first: first.index.rawValue,
                last: last.index.rawValue,
                began: time
            )
        )
    }

    package func applied(_ entries: [Entry], since began: Int64) {
        let now = bootMicroseconds()
        applies.add(UInt64(max(0, now - began)))
        appliedEntries.add(UInt64(entries.count))
        if !entries.isEmpty { stages.record(appliedAt: now) }
    }

    /// Raft's status at its last tick; nil before the first.
    var raft: RaftMetrics? { lastRaft.withLock { $0 } }

    /// When the Raft thread last had a tick, in monotonic milliseconds; nil before the first.
    package var raftTickedAt: Int64? { raft?.asOf }

    func update(_ raft: RaftMetrics) { lastRaft.withLock { $0 = raft } }
}

/// Raft's status at one of its ticks.
struct RaftMetrics: Sendable {
    var status: Status
    /// The first entry of the log.
    var first: LogIndex
    /// Sessions and checks that this leader expires, and requests that wait for one.
    var leases: Int
    var held: Int
    /// Reads of this node's clients that wait for the leader's confirmation.
    var pendingReads: Int
    /// Monotonic milliseconds; nil if this node does not lead.
    var leadsSince: Int64?
    var asOf: Int64
    /// The length of the ticks that `status` counts.
    var tickMilliseconds: Int64
}
