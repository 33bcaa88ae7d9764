import ConsulProtocol

/// Keeps blocking queries that take long from using up their event loop. A client that watches a
/// large catalog would have it read whole after each change, while the loop's other clients wait.
/// So such a query is not evaluated again for a multiple of the time that it took, and changes
/// meanwhile are seen together.
struct QueryThrottle {
    /// Monotonic milliseconds. Few: each stands for a long evaluation within the longest delay.
    private var ends: [StateQuery: Int64] = [:]

    /// When the query may be evaluated again; nil: now.
    func end(of query: StateQuery, now: @autoclosure () -> Int64) -> Int64? {
        guard !ends.isEmpty, let end = ends[query], end > now() else { return nil }
        return end
    }

    mutating func record(
        _ query: StateQuery,
        microseconds: Int64,
        now: @autoclosure () -> Int64,
        limits: ConsulLimits
    ) {
        guard microseconds >= limits.throttleAfterMicroseconds else { return }
        let now = now()
        ends = ends.filter { $0.value > now }
        ends[query] =
            now + min(microseconds * limits.throttleFactor / 1_000, limits.throttleMillisecondsMax)
    }
}
