import ConsulProtocol
import ConsulServer
import Logging
import NIOCore
import PeerProtocol
import Raft
import RaftStore
import Replica
import ServerMetrics
import ServiceLifecycle
import StateMachine
import Watches
import ZooKeeperProtocol
import ZooKeeperServer

/// Collects all parts' metrics and formats them as Prometheus text or Consul's JSON.
///
/// It waits for event loops only, so that a node with a stalled disk still has metrics. Consul's
/// JSON covers the last complete interval of ten seconds, so it also collects by itself at that
/// interval.
actor MetricsCollector: Service {
    private let engine: Engine
    private let zooKeeper: ZooKeeperFrontEnd
    private let consul: ConsulLoops
    private let names: DNSLoops
    private let datacenter: String
    private let logger: Logger
    /// At the start of the current interval.
    private var before: [Metric] = []
    private var began: Int64
    /// The last complete interval.
    private var finished: Interval?

    private struct Interval {
        /// Milliseconds since 1970.
        var began: Int64
        var ended: Int64
        var changes: [Metric]
    }

    init(
        _ engine: Engine,
        _ zooKeeper: ZooKeeperFrontEnd,
        _ consul: ConsulLoops,
        _ names: DNSLoops,
        datacenter: String,
        logger: Logger
    ) {
        self.engine = engine
        self.zooKeeper = zooKeeper
        self.consul = consul
        self.names = names
        self.datacenter = datacenter
        self.logger = logger
        began = HostClock.wall()
    }

    func run() async throws {
        await cancelWhenGracefulShutdown { await self.turnIntervals() }
    }

    private func turnIntervals() async {
        let length = ServerLimits.metricsIntervalSeconds * 1_000
        while !Task.isCancelled {
            do {
                try await Task.sleep(for: .milliseconds(length - HostClock.wall() % length))
                try await turnInterval()
            } catch is CancellationError {
                return
            } catch {
                // The event loops have ended, since the server is stopping.
                logger.debug(
                    "failed to collect this interval's metrics",
                    metadata: ["error": "\(error)"]
                )
            }
        }
    }

    private func turnInterval() async throws {
        let now = HostClock.wall()
        let metrics = try await metrics(beginsInterval: true)
        finished = Interval(
            began: began,
            ended: now,
            changes: Metric.changes(of: metrics, since: before)
        )
        (before, began) = (metrics, now)
    }

    // MARK: Responses

    func text(_ format: MetricsFormat) async -> AdminResponse {
        do {
            let metrics = try await metrics(beginsInterval: false)
            let body =
                switch format {
                case .prometheus: Array(prometheus(metrics).utf8)
                case .json: json(metrics)
                }
            return AdminResponse(status: 200, body: body)
        } catch {
            return .failure(500, "failed to collect metrics: \(error)")
        }
    }

    private func prometheus(_ metrics: [Metric]) -> String {
        var recent: [String: Distribution] = [:]
        for metric in finished?.changes ?? [] where metric.kind == .summary {
            for sample in metric.samples {
                guard case .distribution(let values, _) = sample.value else { continue }
                recent[PrometheusText.key(metric.name, sample.labels)] = values
            }
        }
        return PrometheusText.text(metrics, recent: recent)
    }

    /// Covers the current interval until the first one is complete.
    private func json(_ metrics: [Metric]) -> [UInt8] {
        let interval =
            finished
            ?? Interval(
                began: began,
                ended: HostClock.wall(),
                changes: Metric.changes(of: metrics, since: [])
            )
        return MetricsBody.json(
            began: interval.began / 1_000,
            seconds: Double(max(1, interval.ended - interval.began)) / 1_000,
            gauges: metrics,
            changes: interval.changes
        )
    }

    private func metrics(beginsInterval: Bool) async throws -> [Metric] {
        let figures = try await figures(beginsInterval: beginsInterval)
        return RaftFamilies.metrics(figures) + ServingFamilies.metrics(figures) + figures.rare
            + ConsulFamilies.metrics(figures)
    }

    // MARK: Figures

    private func figures(beginsInterval: Bool) async throws -> NodeMetrics {
        let members = engine.members
        return NodeMetrics(
            datacenter: datacenter,
            node: ThreadMetrics(engine.counters, beginsInterval: beginsInterval),
            status: engine.sharedStatus.current,
            raft: engine.counters.raft,
            now: HostClock.monotonic(),
            startedAt: zooKeeper.startedAt,
            loops: try await loops(beginsInterval: beginsInterval),
            zooKeeper: try await zooKeeper.metrics(beginsInterval: beginsInterval),
            state: try await state(),
            storage: engine.storageMetrics,
            process: ProcessProbe.resources(),
            rare: engine.counters.registry.collect(beginsInterval: beginsInterval),
            names: { node in members[NodeID(node)]?.name ?? "\(node)" }
        )
    }

    private func loops(beginsInterval: Bool) async throws -> LoopMetrics {
        var all = LoopMetrics()
        for context in engine.loops.contexts {
            let loop = context.loop
            let figures = try await loop.submit { [consul, names, engine] in
                let port = engine.loops.replica(on: loop)
                var figures = LoopMetrics()
                figures.port = port.counts
                if beginsInterval { port.counts.beginInterval() }
                figures.watchCount = port.watches.count
                consul.fill(&figures, on: loop, beginsInterval: beginsInterval)
                names.fill(&figures, on: loop, beginsInterval: beginsInterval)
                return figures
            }.get()
            all.merge(figures)
        }
        return all
    }

    /// Nil if the state cannot be read.
    private func state() async throws -> StateMetrics? {
        let loop = engine.loops.contexts[0].loop
        return try await loop.submit { [engine, logger] () -> StateMetrics? in
            let port = engine.loops.replica(on: loop)
            do {
                try port.begin()
                defer { port.end() }
                return try port.read { view throws(StateError) in
                    StateMetrics(summary: try view.summary, catalog: try view.catalogCounts)
                }
            } catch {
                logger.error("failed to read the state", metadata: ["error": "\(error)"])
                return nil
            }
        }.get()
    }
}
