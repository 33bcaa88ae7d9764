import Synchronization

/// Limits log lines that any client can cause.
final class LogRateLimiter: Sendable {
    private let loggedAt = Mutex<Int64?>(nil)

    /// - Parameter now: monotonic milliseconds.
    func isDue(now: Int64 = HostClock.monotonic()) -> Bool {
        loggedAt.withLock { loggedAt in
            if let last = loggedAt, now - last < ServerLimits.repeatedLogMilliseconds {
                return false
            }
            loggedAt = now
            return true
        }
    }
}
