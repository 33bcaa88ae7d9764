import ConsulProtocol

/// Bounds how long requests wait for what a new cluster does in its first moments: it raises its
/// level, and its servers enter the catalog. A member that is down prevents both, so requests wait
/// only once.
struct StartWait {
    /// Monotonic milliseconds; nil until a request waits while a leader is known.
    private var endsAt: Int64?

    /// Whether a request may wait. Without a leader its barrier fails as the request would.
    mutating func allows(knowsLeader: Bool, now: Int64) -> Bool {
        if let endsAt { return now < endsAt }
        if knowsLeader { endsAt = now + ConsulLimits.startWaitMilliseconds }
        return true
    }
}
