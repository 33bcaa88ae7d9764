/// Decides when one connection moves. It is on its home loop, or a guest of the first loop.
///
/// ```
/// staying ── a request is handled ──> draining ── all is sent ──> offered ── accepted ──> gone
///    ^───────────────────────────────────┴─────── called off ───────┘
/// ```
struct Placement {
    enum Phase: Equatable {
        case staying
        /// No further request begins, so that those in progress end.
        case draining
        /// The other loop is asked. The number tells attempts apart.
        case offered(Int)
    }

    private(set) var phase = Phase.staying
    private var home: Int
    private let loop: Int
    private let spreadCountAtArrival: Int
    private var requests = (window: 0, count: 0)
    private var attemptCount = 0
    /// The first window for the next attempt. Each attempt holds the client, so the pauses grow.
    private var nextAttempt = 0

    init(home: Int, in window: LoopWindow) {
        self.home = home
        (loop, spreadCountAtArrival) = (window.loop, window.spreadCount)
    }

    /// The placement after the move.
    func moved(into window: LoopWindow) -> Placement { Placement(home: home, in: window) }

    var destination: Int { loop == home ? 0 : home }

    /// A move begins only here, between two requests: none is half done then.
    /// - Parameter isPipelined: such requests share their wake-ups already, and gain nothing.
    @inline(__always)
    mutating func requestHandled(in window: LoopWindow, isPipelined: Bool, hasHeavyWatches: Bool) {
        if loop == home {
            guard window.gathers, !isPipelined, !hasHeavyWatches else { return requests.count = 0 }
            requests = (window.number, requests.window == window.number ? requests.count + 1 : 1)
            guard requests.count >= PlacementLimits.busyRequestsMin else { return }
        } else {
            guard window.spreadCount != spreadCountAtArrival || hasHeavyWatches else { return }
        }
        guard window.number >= nextAttempt else { return }
        nextAttempt = window.number + 1 << min(attemptCount, PlacementLimits.pauseDoublingsMax)
        (phase, attemptCount) = (.draining, attemptCount + 1)
    }

    mutating func offer() -> Phase {
        phase = .offered(attemptCount)
        return phase
    }

    /// The other loop has got the watches as they were before this event, so its offer is void.
    mutating func watchFired() { if case .offered = phase { phase = .staying } }

    mutating func callOff() { phase = .staying }

    /// Makes the present loop the connection's home.
    mutating func settle() { (phase, home) = (.staying, loop) }
}
