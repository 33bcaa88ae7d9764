import AdminProtocol
import Clocks
import Daemon
import Listeners
package import Logging
import MembershipDriver
import NIOCore
package import NodeRuntime
import PeerProtocol
import Raft
import Replica
import ServerMetrics
import StateMachine
import Synchronization
import Watches
package import ZooKeeperServer

/// Reads the values of all parts of a node. It waits for event loops only.
private struct MetricsSource: Sendable {
    let engine: Engine
    let zooKeeper: ZooKeeperFrontEnd
    let consul: ConsulLoops
    let dns: DNSLoops
    let datacenter: String
    let logger: Logger

    func collect(beginsInterval: Bool) async throws -> CollectedMetrics {
        let members = engine.members
        let (loops, zooKeeperLoops, state) = try await askLoops(beginsInterval: beginsInterval)
        return CollectedMetrics(
            counters: engine.counters,
            beginsInterval: beginsInterval,
            datacenter: datacenter,
            status: engine.sharedStatus.current,
            startedAt: zooKeeper.startedAt.millisecondsSinceBoot,
            loops: loops,
            zooKeeper: zooKeeperLoops,
            state: state,
            storage: engine.storageMetrics,
            links: engine.admin.links,
            fills: fills(counted: (state?.fills ?? []) + loops.fills),
            memberName: { members[$0]?.name ?? "\($0.rawValue)" }
        )
    }

    /// One fill for each limit, except those of a part that is off or cannot be read yet.
    /// - Parameter counted: the fills of the state and of each event loop.
    private func fills(counted: [LimitFill]) -> [LimitFill] {
        FillableLimit.allCases.compactMap { limit in
            let fill: (used: Int, max: Int)?
            switch limit {
            case .tokens, .policies, .roles, .authMethods, .bindingRules, .preparedQueries,
                .configEntries, .revokedCertificates, .httpConnections, .httpStreams,
                .blockingQueries:
                return counted.filter { $0.limit == limit }.max { $0.used < $1.used }
            case .openFiles: fill = (ProcessResources.openFileCount(), DescriptorReserve.clientsMax)
            case .zooKeeperConnectionsOfAddress: fill = zooKeeper.addressFill
            case .watchBytes: fill = zooKeeper.settings.watchMemory.fill
            case .httpConnectionsOfAddress: fill = consul.limiters.withLock { $0 }?.http.fill
            case .agentConnectionsOfAddress: fill = consul.limiters.withLock { $0 }?.agents.fill
            case .dnsConnections: fill = dns.limiter.withLock { $0 }?.fill
            case .clientsOfAgent: fill = nil
            case .blockingQueryBytes: fill = AddressBudget.readMemory.fill
            }
            return fill.map { LimitFill(limit, used: $0.used, max: $0.max) }
        }
    }

    /// Asks each event loop once, and all at the same time. The first one also reads the state.
    private func askLoops(
        beginsInterval: Bool
    ) async throws -> (LoopMetrics, ZooKeeperMetrics, StateMetrics?) {
        let loops = engine.loops.contexts.map(\.loop)
        let parts = loops.map { loop in
            loop.submit {
                (
                    counts: counts(on: loop, beginsInterval: beginsInterval),
                    zooKeeper: zooKeeper.loopMetrics(beginsInterval: beginsInterval),
                    state: loop === loops[0] ? state(on: loop) : nil
                )
            }
        }
        let all = try await EventLoopFuture.whenAllSucceed(parts, on: loops[0]).get()
        return (
            all.reduce(into: LoopMetrics()) { $0.merge($1.counts) },
            all.reduce(into: ZooKeeperMetrics()) { $0.merge($1.zooKeeper) }, all[0].state
        )
    }

    private func counts(on loop: any EventLoop, beginsInterval: Bool) -> LoopMetrics {
        let replica = engine.loops.replica(on: loop)
        var metrics = LoopMetrics()
        metrics.replica = replica.counts
        if beginsInterval { replica.counts.beginInterval() }
        metrics.watchCount = replica.watches.count
        consul.fill(&metrics, on: loop, beginsInterval: beginsInterval)
        dns.fill(&metrics, on: loop, beginsInterval: beginsInterval)
        return metrics
    }

    /// The state's counts; nil if the state cannot be read.
    private func state(on loop: any EventLoop) -> StateMetrics? {
        let replica = engine.loops.replica(on: loop)
        do {
            try replica.begin()
            defer { replica.end() }
            let delay = try replica.firstDelayRemainder()
            return try replica.read { view throws(StateError) in
                try StateMetrics(view, firstDelay: delay)
            }
        } catch {
            logger.error("failed to read the state", metadata: ["error": "\(error)"])
            return nil
        }
    }
}

extension MetricsCollector {
    package init(
        _ engine: Engine,
        _ zooKeeper: ZooKeeperFrontEnd,
        _ consul: ConsulLoops,
        _ dns: DNSLoops,
        datacenter: String,
        logger: Logger
    ) {
        let source = MetricsSource(
            engine: engine,
            zooKeeper: zooKeeper,
            consul: consul,
            dns: dns,
            datacenter: datacenter,
            logger: logger
        )
        self.init(logger: logger) { try await source.collect(beginsInterval: $0) }
    }
}
