import MetricTypes
import Platform
import Raft
import Synchronization
package import ZooKeeperProtocol

extension NodeReport {
    /// The part of `mntr` about the node's threads.
    package init(_ counters: NodeCounters) {
        self.init()
        flushes = counters.flushes.collect()
        batches = counters.commitEntries.collect()
        snapshots = counters.registry.distribution(EventMetrics.takeTimeName)
        elections = counters.leaderless.collect()
        electionCount = counters.leaderlessCount.current
        proposalBytes = counters.proposalBytes.collect()
        lastProposalBytes = counters.lastProposalBytes.load(ordering: .relaxed)
        agreements = counters.agreements.collect()
        receivedCount = counters.receivedEntries.current
        committedReceivedCount = counters.committedReceived.current
        guard let raft = counters.raft else { return }
        pendingSyncCount = raft.pendingReads
        if let since = raft.leadsSince {
            leaderUptimeMilliseconds = max(0, bootMilliseconds() - since)
        }
        let reachable = raft.status.peers.filter {
            $0.ticksSinceContact < RaftLimits().electionTicks
        }
        learnerCount = reachable.count
        let synced = reachable.filter { $0.state == .replicate && $0.isCaughtUp }
        syncedFollowerCount = synced.count { $0.isVoter }
        syncedObserverCount = synced.count { !$0.isVoter }
    }
}
