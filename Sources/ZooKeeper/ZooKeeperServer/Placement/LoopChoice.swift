// Which event loop serves a busy connection.
//
// Two loops that are each a third busy sleep and wake for every few requests, and hand small
// batches to the log. One loop does the same work in a fifth less time. So busy connections gather
// on the first loop while it can serve them all, and return to the loops that accepted them when it
// cannot. A connection with TLS never moves, since its handlers cannot.
//
// Map: `LoopChoice` decides for the node, `LoopWindow` keeps one loop's part, and `Placement`
// decides for one connection. `ConnectionMove` performs a move, in which the connection keeps its
// `AddressPlace`. `PlacementLimits` has the thresholds.
import Clocks
import Platform

/// Decides from the loops' loads whether one loop suffices.
struct LoopChoice {
    enum Advice: Equatable {
        case stay
        /// The loop's busy connections should move to the first loop.
        case gather
        /// The first loop should send its guests home.
        case spread
    }

    private var loads: [Int: (percent: Int, at: PreciseTime)] = [:]
    private var spreadAt: PreciseTime?

    /// - Parameter percent: how much of its last window the loop was busy.
    mutating func advise(loop: Int, percent: Int, at now: PreciseTime) -> Advice {
        loads[loop] = (percent, now)
        if loop == 0 {
            guard percent >= PlacementLimits.spreadPercentMin else { return .stay }
            spreadAt = now
            return .spread
        }
        if let spreadAt, now - spreadAt < PlacementLimits.calmMicroseconds { return .stay }
        let recent = loads.filter { now - $0.value.at < PlacementLimits.recentMicroseconds }
        let areBothBusy = min(percent, recent[0]?.percent ?? 0) >= PlacementLimits.busyPercentMin
        let total = recent.values.reduce(0) { $0 + $1.percent }
        return areBothBusy && total <= PlacementLimits.gatherPercentMax ? .gather : .stay
    }
}

/// One loop's current window of time, and the advice that holds in it. Only requests end a window,
/// so an idle loop is not woken.
struct LoopWindow {
    let loop: Int
    private(set) var number = 0
    private(set) var gathers = false
    /// How often the loop was advised to spread.
    private(set) var spreadCount = 0
    private var start: (time: PreciseTime, usage: ThreadUsage)?

    init(loop: Int) { self.loop = loop }

    @inline(__always)
    func hasEnded(at now: PreciseTime) -> Bool {
        start.map { now - $0.time >= PlacementLimits.windowMicroseconds } ?? true
    }

    /// Begins the next window. A loop counts as fully busy if it has waited for the disk, or has
    /// hardly slept because other programs take the processors.
    mutating func advance(to now: PreciseTime, usage: ThreadUsage, _ choice: inout LoopChoice) {
        guard let (began, before) = exchange(&start, with: (now, usage)) else { return }
        let length = (now - began).microseconds
        let running = 100 * (usage.microseconds - before.microseconds) / length
        let queued = 100 * (usage.queuedMicroseconds - before.queuedMicroseconds) / length
        let isHeldUp =
            usage.majorFaults - before.majorFaults >= PlacementLimits.waitingFaultsMin
            || running + queued >= PlacementLimits.spreadPercentMin
        let percent = isHeldUp ? 100 : Int(running)
        let advice = choice.advise(loop: loop, percent: percent, at: now)
        number += 1
        gathers = advice == .gather
        if advice == .spread { spreadCount += 1 }
    }
}

/// What a thread has used since its start.
package struct ThreadUsage: Sendable {
    var microseconds: Int64
    /// How long it has waited for a processor; 0 if the kernel does not tell.
    var queuedMicroseconds: Int64 = 0
    var majorFaults: Int

    package static var current: ThreadUsage {
        // The second field is in nanoseconds (Linux's sched-stats.rst).
        let fields = FileSystem.textIfReadable("/proc/thread-self/schedstat").split(separator: " ")
        return ThreadUsage(
            microseconds: threadMicroseconds(),
            queuedMicroseconds: (fields.dropFirst().first.flatMap { Int64($0) } ?? 0) / 1_000,
            majorFaults: threadMajorFaults()
        )
    }
}

enum PlacementLimits {
    static let windowMicroseconds: Microseconds = 100_000
    /// A loop whose last window ended longer ago has no busy connections.
    static let recentMicroseconds: Microseconds = 300_000
    /// The pause between spreading and gathering again.
    static let calmMicroseconds: Microseconds = 3_000_000
    /// Shares of a processor. Gathering saves nothing below the first, and the loops together must
    /// stay within the second. The gap to the third keeps connections from going to and fro.
    static let busyPercentMin = 5
    static let gatherPercentMax = 70
    static let spreadPercentMin = 85
    /// A loop waits for the disk if it has this many major page faults in one window.
    static let waitingFaultsMin = 4
    /// The pause after a move that was called off grows from one window to 32.
    static let pauseDoublingsMax = 5
    /// A connection is busy with this many requests in one window, one after the other.
    static let busyRequestsMin = 8
    /// A move copies the watches. A connection whose watches have taken the first amount of memory
    /// belongs on its own loop, and with the second it stays wherever it is.
    static let guestWatchBytesMax = 128 << 10
    static let movedWatchBytesMax = 2 << 20
}
