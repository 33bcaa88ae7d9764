package import AgentAPI
import Daemon
import Platform

/// This folder gives /v1/agent/ the log, the metrics and the machine of the running process, so
/// that AgentAPI stays pure and Daemon knows no protocol. It must never wait for a client.
///
/// Map: `HostFactsReading` describes the machine. `MonitoredLog` passes the log to the clients of
/// /v1/agent/monitor.
extension ProcessParts {
    /// The parts of this process. Their first use sets the start time that is reported.
    package static let current = {
        var parts = ProcessParts(
            startedAt: wallMilliseconds(),
            host: { [release = HostFacts.readRelease()] in HostFacts.current(release: release) },
            telemetry: { ProcessTelemetry.send(metrics: $0.metrics, changes: $0.changes) }
        )
        parts.runtime = HostFacts.runtime
        parts.resources = {
            let resources = ProcessResources.current()
            return resources.metrics + resources.consulMetrics
        }
        return parts
    }()
}
