package import AdminProtocol
package import ConsulServer
package import DNSServer
import Daemon
import HistoryStore
import LogCommands
import MetricTypes
import Platform
package import Raft
import RaftStore
package import Replica
package import ReplicaMetrics
package import RoostAPI
package import StateMachine
import Synchronization
package import ZooKeeperServer

/// All values of a node at one time, from which its metrics are made.
package struct CollectedMetrics: Sendable {
    var datacenter: String
    var threads: ThreadMetrics
    var status: ReplicaStatus
    /// Raft's status at its last tick.
    var raft: RaftMetrics?
    /// When the metrics were collected, in monotonic milliseconds.
    var now: Int64
    /// When the server started; the process may be older.
    var startedAt: Int64
    var loops: LoopMetrics
    var zooKeeper: ZooKeeperMetrics
    var state: StateMetrics?
    var storage: StorageMetrics
    var process: ProcessResources
    /// The metrics that were recorded through swift-metrics.
    var registered: [Metric]
    var links: [LinkReport]
    var fills: [LimitFill]
    /// Finds a member's name for the label `peer`.
    var memberName: @Sendable (NodeID) -> String

    /// Adds the values of `counters` and of the process to those that are given.
    /// - Parameter beginsInterval: whether to reset the values that are kept per interval.
    package init(
        counters: NodeCounters,
        beginsInterval: Bool,
        datacenter: String,
        status: ReplicaStatus,
        startedAt: Int64,
        loops: LoopMetrics,
        zooKeeper: ZooKeeperMetrics,
        state: StateMetrics?,
        storage: StorageMetrics,
        links: [LinkReport],
        fills: [LimitFill],
        memberName: @escaping @Sendable (NodeID) -> String
    ) {
        self.datacenter = datacenter
        threads = ThreadMetrics(counters, beginsInterval: beginsInterval)
        self.status = status
        raft = counters.raft
        now = bootMilliseconds()
        self.startedAt = startedAt
        self.loops = loops
        self.zooKeeper = zooKeeper
        self.state = state
        self.storage = storage
        process = ProcessResources.current()
        registered = counters.registry.collect(beginsInterval: beginsInterval)
        self.links = links
        self.fills = fills
        self.memberName = memberName
    }

    /// The last applied index, which is taken from the state if that is ahead of the status.
    var applied: UInt64 { max(status.applied, state?.summary.appliedIndex ?? 0) }
}

/// Counters of the node's threads.
struct ThreadMetrics: Sendable {
    var flushes: Distribution
    var dispatches: Distribution
    var stores: Distribution
    var commitEntries: Distribution
    var commitBytes: Distribution
    var agreements: Distribution
    var proposalBytes: Distribution
    var lastDispatchEntries: Int
    var receivedEntries: UInt64
    var committedReceived: UInt64
    var followerSilences: Distribution
    var leaderless: Distribution
    var leaderlessCount: UInt64
    var leaderChanges: UInt64
    var roleTerms: [(role: String, count: UInt64)]
    var applies: Distribution
    var appliedEntries: Distribution
    var writeCapacities: Distribution
    var logLoads: Distribution
    var applyLoads: Distribution
    var lastRestoreMicroseconds: Int64

    /// The durations of the log's writes, as leader and as follower.
    var commits: Distribution {
        var all = dispatches
        all.merge(stores)
        return all
    }

    init(_ counters: NodeCounters, beginsInterval: Bool) {
        func collect(_ shared: SharedDistribution) -> Distribution {
            shared.collect(beginsInterval: beginsInterval)
        }
        flushes = collect(counters.flushes)
        dispatches = collect(counters.dispatches)
        stores = collect(counters.stores)
        commitEntries = collect(counters.commitEntries)
        commitBytes = collect(counters.commitBytes)
        agreements = collect(counters.agreements)
        proposalBytes = collect(counters.proposalBytes)
        lastDispatchEntries = counters.lastDispatchEntries.load(ordering: .relaxed)
        receivedEntries = counters.receivedEntries.current
        committedReceived = counters.committedReceived.current
        followerSilences = collect(counters.followerSilences)
        leaderless = collect(counters.leaderless)
        leaderlessCount = counters.leaderlessCount.current
        leaderChanges = counters.leaderChanges.current
        roleTerms = [
            ("follower", counters.followerTerms.current),
            ("pre_candidate", counters.preCandidateTerms.current),
            ("candidate", counters.candidateTerms.current),
            ("leader", counters.leaderTerms.current),
        ]
        applies = collect(counters.applies)
        appliedEntries = collect(counters.appliedEntries)
        writeCapacities = collect(counters.writeCapacities)
        logLoads = collect(counters.logLoads)
        applyLoads = collect(counters.applyLoads)
        lastRestoreMicroseconds = counters.lastRestoreMicroseconds.load(ordering: .relaxed)
    }
}

/// Counters of the event loops.
package struct LoopMetrics: Sendable {
    package var replica = LoopCounts()
    package var watchCount = 0
    package var consul = ConsulCounts()
    package var changes = ChangeCounts()
    package var consulConnections = 0
    package var blockedQueries = 0
    package var queries = 0
    package var names = DNSCounts()
    /// The limits that each loop has for itself, one fill for each loop.
    package var fills: [LimitFill] = []

    package init() {}

    package mutating func merge(_ other: LoopMetrics) {
        replica.merge(other.replica)
        watchCount += other.watchCount
        consul.merge(other.consul)
        changes.merge(other.changes)
        consulConnections += other.consulConnections
        blockedQueries += other.blockedQueries
        queries += other.queries
        names.merge(other.names)
        fills += other.fills
    }
}

/// Sizes and counts of the state.
package struct StateMetrics: Sendable {
    var summary: StateSummary
    var catalog: CatalogCounts
    var firstDelay: FirstDelay.Remainder
    package private(set) var fills: [LimitFill]

    package init(_ view: borrowing StateView, firstDelay: FirstDelay.Remainder) throws(StateError) {
        self.firstDelay = firstDelay
        summary = try view.summary
        catalog = try view.catalogCounts
        let table = try view.tokenTable
        let tokensMax = TokenTable.tokensMax(at: summary.level)
        fills = [LimitFill(.tokens, used: table.count, max: tokensMax)]
        for kind in ACLObjectKind.allCases {
            let used = table.count(of: kind)
            fills.append(LimitFill(FillableLimit(kind), used: used, max: TokenTable.objectsMax))
        }
        for kind in ObjectKind.allCases {
            guard let limit = FillableLimit(kind) else { continue }
            let used = try view.objectTable(kind).count
            fills.append(LimitFill(limit, used: used, max: ObjectLimits.countMax))
        }
    }
}
