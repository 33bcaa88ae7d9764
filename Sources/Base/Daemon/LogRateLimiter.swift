import Platform
import Synchronization

/// Limits log lines that any client can cause.
package final class LogRateLimiter: Sendable {
    private let loggedAt = Mutex<Int64?>(nil)

    package init() {}

    /// - Parameter now: monotonic milliseconds.
    package func isDue(now: Int64 = bootMilliseconds()) -> Bool {
        loggedAt.withLock { loggedAt in
            if let last = loggedAt, now - last < DaemonLimits.repeatedLogMilliseconds {
                return false
            }
            loggedAt = now
            return true
        }
    }
}
