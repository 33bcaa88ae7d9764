import MembershipDriver
import ServiceLifecycle

/// The engine under service lifecycle. It stops last, after all listeners.
struct EngineService: Service {
    let engine: Engine

    func run() async throws {
        let tasks = [
            Task { await engine.upkeep.run() }, Task { await engine.becomeVoter() },
            Task { await engine.reportMembersHealth() },
        ]
        try await gracefulShutdown()
        // Not awaited: they may wait for a leader that does not respond.
        for task in tasks { task.cancel() }
        try await engine.stop()
    }
}

/// Runs first at shutdown: transfers leadership while clients are still served.
struct TransferOnShutdown: Service {
    let admin: ClusterAdmin
    let nodeStatus: NodeStatusService

    func run() async throws {
        try await gracefulShutdown()
        nodeStatus.leave()
        await admin.transferBeforeShutdown()
    }
}
