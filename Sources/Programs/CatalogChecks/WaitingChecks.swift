import Bytes
import ConsulProtocol
package import ConsulServer
import HealthChecks
import LogCommands
package import Logging
package import ProcessConfiguration

/// Runs the checks of a server that has no cluster yet. Only /v1/agent/ shows their results.
package struct WaitingChecks: Sendable {
    private let pending: PendingChanges
    private let settings: CheckRunnerSettings
    private let logger: Logger

    package init(_ pending: PendingChanges, _ configuration: ServerConfiguration, logger: Logger) {
        self.pending = pending
        settings = CheckRunnerSettings(of: configuration)
        self.logger = logger
    }

    /// Runs until it is cancelled.
    package func run() async {
        var runner: CheckRunner?
        var running: [ByteString: RunnableCheck] = [:]
        let pause = Duration.milliseconds(RegistrationLimits.registerRetryMilliseconds)
        while (try? await Task.sleep(for: pause)) != nil {
            let wanted = Dictionary(wantedChecks.map { ($0.id, $0) }) { $1 }
            let changed = wanted.values.filter {
                running[$0.id]?.probe != $0.probe || running[$0.id]?.source != $0.source
            }
            let ended = running.keys.filter { wanted[$0] == nil }
            running = wanted
            if changed.isEmpty, ended.isEmpty { continue }
            runner = runner ?? makeRunner()
            runner?.run(changed, ending: ended)
        }
        do { try await runner?.stop() } catch {
            logger.error("failed to stop the checks", metadata: ["error": "\(error)"])
        }
    }

    private var wantedChecks: [RunnableCheck] {
        pending.runnableChecks().map { check, probe, isOfFile in
            RunnableCheck(
                id: check.id,
                probe: probe,
                source: isOfFile ? .file : .remote,
                status: check.status,
                output: check.output
            )
        }
    }

    private func makeRunner() -> CheckRunner {
        CheckRunner(settings: settings, logger: logger) { [pending] id, result in
            pending.note(result.status, output: result.output, ofCheck: id)
        }
    }
}
