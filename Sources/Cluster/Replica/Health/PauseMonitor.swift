import Clocks

/// Decides from the gaps between this node's ticks whether it is a good leader.
///
/// The followers' election timeout grows to cover a leader's pauses, so such a leader must leave by
/// itself. It leaves only for a voter that pauses far less, and then asks for no role for a long
/// time. So the role does not circle, even if it is the leader's work that causes the pauses.
struct PauseMonitor {
    private var pauses: [(end: MonotonicTime, length: Milliseconds)] = []
    private var lastTick: MonotonicTime?
    private var nextTransfer = MonotonicTime.min
    private var unsteadyUntil = MonotonicTime.min

    private var lostMilliseconds: Milliseconds { pauses.reduce(0) { $0 + $1.length } }

    /// Whether a leader that keeps pausing should hand over to this node.
    var isSteady: Bool {
        lostMilliseconds * 4 <= ReplicaLimits.limpingMilliseconds
            && lastTick ?? .min >= unsteadyUntil
    }

    /// Whether this node, if it leads, should hand over now.
    var wantsTransfer: Bool {
        pauses.count >= ReplicaLimits.limpingPausesMin
            && lostMilliseconds >= ReplicaLimits.limpingMilliseconds
            && lastTick ?? .min >= nextTransfer
    }

    mutating func tick(now: MonotonicTime) {
        let late =
            now - (exchange(&lastTick, with: now) ?? now) - ReplicaLimits.listeningMilliseconds
        if late >= ReplicaLimits.pauseMillisecondsMin { pauses.append((now, late)) }
        if !pauses.isEmpty {
            pauses.removeAll { now - $0.end > ReplicaLimits.pauseMemoryMilliseconds }
        }
    }

    mutating func transferBegan(now: MonotonicTime) {
        nextTransfer = now + ReplicaLimits.transferRetryMilliseconds
        unsteadyUntil = now + ReplicaLimits.unsteadyMilliseconds
    }
}
