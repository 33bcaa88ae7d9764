/// Decides when the maintenance thread takes a snapshot: on request, or when the log since the last
/// snapshot outweighs the state, so that copying costs at most as much as writing did.
struct SnapshotScheduler {
    struct Inputs {
        /// Log written since the last snapshot.
        var logBytes: Int
        var stateBytes: Int
        /// False if the state is corrupt, or about to be replaced by the leader's.
        var isStateValid: Bool
    }

    /// Minimum log growth before a new snapshot.
    private let logBytesMin: Int
    private var isRequested = false
    /// After a failure; monotonic.
    private var retryAt: Int64 = 0

    init(logBytesMin: Int) {
        self.logBytesMin = logBytesMin
    }

    /// Makes a snapshot due whatever the size of the log.
    mutating func request() { isRequested = true }

    func isDue(_ inputs: Inputs, at now: Int64) -> Bool {
        guard now >= retryAt, inputs.isStateValid else { return false }
        return isRequested
            || inputs.logBytes >= logBytesMin && inputs.logBytes >= inputs.stateBytes
    }

    mutating func complete() { isRequested = false }

    /// Keeps a request. Not retried at once: a snapshot that ran out of disk space took it from the
    /// log for a moment.
    mutating func fail(at now: Int64) { retryAt = now + RuntimeLimits.snapshotRetryMilliseconds }
}
