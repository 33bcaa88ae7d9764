import Daemon
import MembershipDriver

/// Runs the background tasks of the engine. It stops last, after all listeners.
struct EngineService: Service {
    let engine: Engine

    func run(until shutdown: Shutdown) async throws {
        let tasks = [
            Task { await engine.upkeep.run() }, Task { await engine.becomeVoter() },
            Task { await engine.reportMembersHealth() },
        ]
        try await shutdown.wait()
        // Not awaited: they may wait for a leader that does not respond.
        for task in tasks { task.cancel() }
        try await engine.stop()
    }
}

/// Runs first at shutdown: transfers leadership while clients are still served.
struct TransferOnShutdown: Service {
    let admin: ClusterAdmin
    let nodeStatus: NodeStatusService

    func run(until shutdown: Shutdown) async throws {
        try await shutdown.wait()
        nodeStatus.leave()
        await admin.transferBeforeShutdown()
    }
}
