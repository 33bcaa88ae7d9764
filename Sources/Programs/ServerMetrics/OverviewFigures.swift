package import AdminProtocol
import ConsulServer
import HistoryStore
import MetricTypes
import Platform
import ReplicaMetrics
import StateMachine
import ZooKeeperProtocol
import ZooKeeperServer

extension CollectedMetrics {
    /// This node's figures, without its failures.
    package var ownReport: OwnReport {
        var report = OwnReport()
        report.upMilliseconds = UInt64(clamping: now - startedAt)
        report.diskBytes = UInt64(clamping: storage.space?.totalBytes ?? 0)
        report.diskFreeBytes = UInt64(clamping: storage.space?.freeBytes ?? 0)
        report.stateBytes = UInt64(clamping: storage.stateBytes ?? 0)
        report.connections = UInt64(clamping: zooKeeper.connectionCount + loops.consulConnections)
        var times = zooKeeper.times
        times.merge(loops.consul.times)
        (report.reads.count, report.reads.microseconds) = (times.reads.count, times.reads.sum)
        (report.writes.count, report.writes.microseconds) = (times.writes.count, times.writes.sum)
        report.errors = loops.consul.errors
        report.history = historyReach
        report.fills = fills
        report.keyDelaySeconds = state?.firstDelay.keySeconds ?? 0
        report.znodeDelaySeconds = state?.firstDelay.znodeSeconds ?? 0
        return report
    }

    private var historyReach: HistoryReach {
        let (status, wall) = (storage.history, wallMilliseconds())
        let since = status.cutAt ?? status.oldestTime ?? wall
        var reach = HistoryReach()
        reach.seconds = UInt64(clamping: wall - max(since, 0)) / 1_000
        reach.wantedSeconds = UInt64(clamping: status.wantedMilliseconds / 1_000)
        reach.bytes = UInt64(clamping: status.byteCount)
        reach.bytesMax = UInt64(clamping: status.bytesMax)
        (reach.isCut, reach.isPaused) = (status.cutAt != nil, status.isPaused)
        return reach
    }

    /// The numbers of objects in the state, for `Overview.counts`.
    package var stateCounts: [(name: String, count: UInt64)] {
        guard let state else { return [] }
        let (summary, catalog) = (state.summary, state.catalog)
        return [
            ("Keys", summary.keyCount), ("Znodes", summary.znodeCount),
            ("Ephemerals", summary.ephemeralCount),
            ("ZooKeeperSessions", summary.zooKeeperSessionCount),
            ("ConsulSessions", catalog.sessions), ("Nodes", catalog.nodes),
            ("Instances", catalog.services), ("Checks", catalog.checks),
        ]
    }
}
