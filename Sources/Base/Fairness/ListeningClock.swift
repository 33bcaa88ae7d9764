public import Clocks

/// Decides how much time counts towards a client's timeout: only that in which it could be heard.
///
/// Time is *excused* while the clock's owner, or a thread that it watches, is late with its work by
/// more than `graceMilliseconds`. The time after that is excused too, but each timeout gets only
/// `recoveryMilliseconds` of it in all, so the running time between repeated pauses counts.
///
/// A timeout gets at most `excusedMillisecondsMax`, so it ends even at a node that is always busy.
/// Only a longer gap in the clock itself is excused in full: the process or its machine was
/// suspended.
public struct ListeningClock: Sendable {
    private struct Period {
        let start: MonotonicTime
        var end: MonotonicTime
        let isSuspension: Bool
    }

    /// The time of the last `advance`; nil before the first.
    public private(set) var now: MonotonicTime?
    /// The excused periods in ascending order. They do not overlap.
    private var periods: [Period] = []

    /// Work that waits for this long is late. Twice this is less than the two thirds of the
    /// shortest session timeout that a pinging client leaves.
    public static let graceMilliseconds: Milliseconds = 500
    /// The time for reading what has waited, and for clients to connect again.
    public static let recoveryMilliseconds: Milliseconds = 1_000
    public static let excusedMillisecondsMax: Milliseconds = 120_000
    /// So many periods add up to more than a timeout can get.
    private static let periodsMax = 256

    public init() {}

    /// Whether a thread is busy whose work has waited since this time. One that is later than any
    /// timeout allows is taken for hung, and excuses nothing.
    public static func isBusy(since: MonotonicTime, now: MonotonicTime) -> Bool {
        (graceMilliseconds...excusedMillisecondsMax).contains(now - since)
    }

    /// - Parameter interval: the time after the last call at which this one was due.
    public mutating func advance(to time: MonotonicTime, every interval: Milliseconds) {
        let last = now ?? time
        now = max(last, time)
        guard time - last - interval >= Self.graceMilliseconds else { return }
        add(last, time, isSuspension: time - last > Self.excusedMillisecondsMax)
    }

    /// Excuses the time from `start` until the last `advance`.
    public mutating func excuse(since start: MonotonicTime) {
        if let now { add(start, now, isSuspension: false) }
    }

    private mutating func add(_ start: MonotonicTime, _ end: MonotonicTime, isSuspension: Bool) {
        if let last = periods.last, !last.isSuspension, !isSuspension, start <= last.end {
            return periods[periods.count - 1].end = max(last.end, end)
        }
        periods.append(
            Period(
                start: max(start, periods.last?.end ?? .min),
                end: end,
                isSuspension: isSuspension
            )
        )
        if periods.count > Self.periodsMax { periods.removeFirst() }
    }

    /// The time by which a timeout that began at `start` is extended, as far as known at `end`.
    /// - Parameter more: time that is excused for this timeout alone.
    public func excused(
        since start: MonotonicTime,
        until end: MonotonicTime,
        adding more: Milliseconds = 0
    ) -> Milliseconds {
        var busy = more
        var suspended: Milliseconds = 0
        var recovery: Milliseconds = 0
        var nextStart = end
        for period in periods.reversed() {
            let recovered = period.end + Self.recoveryMilliseconds
            if recovered <= start { break }
            recovery += max(0, min(recovered, nextStart) - max(period.end, start))
            nextStart = min(nextStart, period.start)
            let length = max(0, min(period.end, end) - max(period.start, start))
            if period.isSuspension { suspended += length } else { busy += length }
        }
        busy += min(recovery, Self.recoveryMilliseconds)
        return min(busy, Self.excusedMillisecondsMax) + suspended
    }

    /// The part of this time that counts towards a timeout.
    public func silence(since start: MonotonicTime, until end: MonotonicTime) -> Milliseconds {
        end - start - excused(since: start, until: end)
    }
}
