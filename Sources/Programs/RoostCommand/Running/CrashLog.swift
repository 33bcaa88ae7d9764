import ArgumentParser
import CCrashes
import Daemon
import Logging
import Platform
import Settings

/// Logs a trap, a memory fault or an abort before it ends the server or agent. A dedicated thread
/// writes the line through the logger. So it has the log's format, and follows any pending lines
/// into the log file and syslog.
enum CrashLog {
    /// Installs the signal handlers and starts the thread. Call it only once.
    static func start(_ settings: ResolvedSettings, logger: Logger) throws(DiskError) {
        crash_catch(settings.text(.logFormat) == "json")
        _ = try BlockingThread(named: "roost-crash") {
            crash_await()
            logger.critical(
                "the process crashed",
                metadata: [
                    "signal": text(of: crash_signal), "thread": text(of: crash_thread),
                    "stack": text(of: crash_stack), "version": "\(Roost.configuration.version)",
                ]
            )
            // All four destinations together must take less than the 3 s that the handler waits.
            HostProcess.finishBeforeExit(milliseconds: DaemonLimits.flushMilliseconds / 2)
            crash_proceed()
        }
    }

    private static func text(of fact: crash_fact) -> Logger.MetadataValue {
        let bytes = (0...).lazy.map { crash_fact_byte(fact, $0) }.prefix { $0 != 0 }
        return .string(String(decoding: Array(bytes), as: UTF8.self))
    }
}
