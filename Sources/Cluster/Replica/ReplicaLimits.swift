import LogCommands

package struct ReplicaLimits: Sendable {
    /// The longest request that front ends accept at most, each having a limit of its own.
    /// Peers' requests are accepted up to this size, whatever this node's front ends allow.
    package static let requestBytesMax = 16 << 20
    /// The longest command: the longest request and what the log adds to it.
    package var commandBytesMax = requestBytesMax + (1 << 20)
    /// Proposals that one event loop collects before it hands them over.
    package var outgoingProposalsMax = 65_536
    /// The weight of this node's writes that are in the log and not applied: see
    /// `WriteWindow`. A write weighs 1, and 1 more for so many bytes, or steps of applying it.
    package var windowWeight = 512
    static let bytesPerWeight = 2_048
    static let stepsPerWeight = 512
    /// Where even the fastest writes take longer, the window grows in proportion, up to a factor.
    static let windowMilliseconds = 1
    static let windowFactorMax = 16
    /// The writes that are timed before it grows, and for how long the fastest one counts.
    static let windowProbesMin = 4
    static let windowPeriodMilliseconds: Int64 = 10_000
    /// A flood is over when the window has not been filled for so long.
    static let floodMilliseconds: Int64 = 1_000
    /// A window that nothing has left for so long holds nothing back, so that the log's own
    /// refusals and timeouts reach the clients.
    static let stalledWindowMilliseconds: Int64 = 2_000
    /// Waiting writes are released in this many parts of the window, so that storing and applying
    /// overlap.
    static let windowParts = 2
    /// The steps that a client may use in one turn at a full window.
    static let writeTurnSteps = 16_384
    /// Connections without a waiting write whose excess over their last turn is remembered.
    static let debtorsMax = 4_096
    /// Applying a batch may take so long, and so many times the estimate of its commands, before
    /// the rest is charged to those among them that have no bound.
    static let batchMicroseconds = 200
    static let estimateFactor = 4
    /// Clients of an event loop whose commands are charged so, and how fast that wears off.
    static let surchargesMax = 4_096
    static let surchargeHalfLifeMicroseconds: Int64 = 1_000_000
    /// How often the leader looks for empty containers and expired znodes, as ZooKeeper's
    /// znode.container.checkIntervalMs.
    package var containerCheckMilliseconds: Int64 = 60_000
    /// The most znodes of each kind that one search deletes, as znode.container.maxPerMinute.
    package var containersPerCheckMax = 10_000
    /// How long tombstones are kept. They keep the index of a prefix from going back when a key is
    /// deleted. Consul's TombstoneTTL and TombstoneTTLGranularity.
    package var tombstoneMilliseconds: Int64 = 15 * 60_000
    package var tombstoneGranularityMilliseconds: Int64 = 30_000
    /// Whether the leader raises the cluster's level by itself.
    package var raisesLevel = true
    /// How often an event loop hands over its heartbeats.
    package var heartbeatFlushMilliseconds: Int64 = 100

    /// Events queued for an event loop that they do not concern before it is woken.
    package static let quietEventsMax = 16
    /// A batch with more bytes of change records wakes every loop, since it stays in memory until
    /// the last one has taken it.
    package var quietBatchBytesMax = 1 << 20
    /// What memory allows for the change records of a batch; `RecordLimits` may allow less.
    package var recordBytesMax = Int.max
    /// The keys and values in the results of a transaction.
    package var resultBytesMax = TransactionOutcome.bytesMax
    /// How long a confirmed leader serves reads without asking its peers again. Less than the
    /// shortest election timeout, which followers restart at each of its messages.
    package static let leaderLeaseMilliseconds: Int64 = 400
    /// Confirmations under way, one from each tick, so that the lease has no gaps on a far link.
    static let confirmationsMax = 8
    /// How long a request waits for a leader before it is refused: Consul's rpc_hold_timeout.
    package var leaderWaitMilliseconds: Int64 = 7_000
    /// How long a request waits for its outcome once it is in the log or sent to the leader.
    package var requestMilliseconds: Int64 = 15_000
    /// How long a former leader that was heard recently may take to respond to requests sent to it.
    package var strayMilliseconds: Int64 = 300
    package var expiryCheckMilliseconds: Int64 = 500
    /// Requests that wait for a leader, and their payload bytes.
    package var heldMax = 65_536
    package var heldBytesMax = 96 << 20
    /// Payload bytes forwarded to the leader in one message; a longer payload is sent alone.
    package var forwardBytesMax = 8 << 20
    /// Forwarded requests without a response.
    package var forwardedMax = 65_536
    /// The most payload bytes of forwarded requests, which are kept until the response.
    package var forwardedBytesMax = 96 << 20

    /// Entries kept in the log after a snapshot: Consul's raft_trailing_logs.
    package var trailingEntries: UInt64 = 10_240
    /// A larger log than this keeps no trailing entries: so many large ones would fill a disk.
    package var trailingLogBytesMax = 64 << 20
    /// Snapshots kept on record.
    package static let snapshotsOnRecord = 2

    /// A node whose threads stall for so long is not ready.
    package static let notReadyMilliseconds: Int64 = 5_000
    /// A follower that takes so long to apply what the cluster has committed is behind.
    static let lagMillisecondsMax: Int64 = 5_000
    /// A node that starts, returns or begins to lead with more entries to apply is not ready.
    package static let lagEntriesMax = 10_000
    /// A follower that had no leader for so long is ready again only when it has caught up. It is
    /// less than the silence after which a member may be released.
    static let absenceMilliseconds: Int64 = 2_000
    /// Raft's ticks after which a member repeats its health, if that has not changed.
    static let healthTicks = 5
    /// Ticks for which a granted stop counts against the next one, unless it happens sooner.
    package static let grantedStopTicks = 400
    /// A leader that was heard within so many ticks has missed no heartbeat.
    static let recentTicks = 2
    /// How long a voter must have had space before a leader without it hands over.
    static let steadySpaceMilliseconds: Int64 = 1_000
    /// The pause after such a transfer has failed; no delete is accepted during one.
    static let transferRetryMilliseconds: Int64 = 5_000

    /// The interval between the writes that test whether a congested link is free again.
    static let congestionProbeMilliseconds: Int64 = 2_000

    /// After so long without a confirmation of renewals, the leader is asked again.
    static let renewalRetryMilliseconds: Int64 = 250
    /// How often an event loop checks for that confirmation, the checks after which it is late, and
    /// those that are remembered.
    package static let renewalCheckMilliseconds: Int64 = 100
    static let lateRenewalChecks = 4
    static let renewalChecksMax = 128

    /// A longer step of the clock means that the node did not run.
    static let gapMilliseconds: Int64 = 500

    /// The least time between two entries that reap expired tokens.
    static let tokenReapingMilliseconds: Int64 = 1_000

    /// How long a step of a restore is repeated, and the pause before each repetition. The last
    /// step gets more time for each piece.
    static let restoreStepMilliseconds: Int64 = 60_000
    static let restoreRetryMilliseconds: Int64 = 100
    static let restoreMillisecondsPerPiece: Int64 = 1_000

    /// Entries searched for the newest stamp at the start, in total and per read.
    static let stampSearchEntries: UInt64 = 4_096
    static let stampSearchStep: UInt64 = 64

    /// How often a node reports digests to the leader, and the leader compares them.
    static let comparisonMilliseconds: Int64 = 1_000
    /// How long a difference waits for a majority to decide it; then the leader's state wins.
    static let disputeMilliseconds: Int64 = 10_000
    /// Digests that a node keeps: at checkpoints (for a million entries), and at the ends of
    /// batches.
    static let checkpointsMax = 4_096
    static let batchEndsMax = 512
    /// Digests per report.
    package static let reportedMarksMax = 256

    package init() {}
}
