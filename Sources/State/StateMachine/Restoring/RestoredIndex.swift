/// Where the indexes go on after another cluster's state. That cluster may have given out any later
/// index as a fencing number.
///
/// A clock that counts tens of microseconds since 2026 is ahead of every cluster that makes fewer
/// than 100,000 writes a second on average. It stays below 10^14 until 2057, which matters because
/// Lua and awk write a longer number with an exponent.
public enum RestoredIndex {
    /// The first number that Lua cannot send back.
    public static let tooLong: UInt64 = 100_000_000_000_000

    private static let startMilliseconds: Int64 = 1_767_225_600_000
    private static let countPerMillisecond: UInt64 = 100

    /// Whether an index was above the clock's count at a time, in milliseconds since 1970.
    public static func isAhead(_ index: UInt64, at time: Int64) -> Bool { index >= count(at: time) }

    /// A state that is ahead of the clock, as one from ZooKeeper can be, skips a tenth of the
    /// clock's count. So a later restore of it also begins above an earlier one.
    /// - Parameters:
    ///   - last: the state's last index, as clients see it.
    ///   - wasAhead: whether it may have been ahead at an earlier restore, though the clock has
    ///     passed it since.
    ///   - now: milliseconds since 1970.
    public static func first(above last: UInt64, wasAhead: Bool = false, now: Int64) -> UInt64 {
        let count = count(at: now)
        guard wasAhead || last >= count else { return count }
        return max(count, min(last, RestoreLimits.indexMax) + count / 10)
    }

    private static func count(at time: Int64) -> UInt64 {
        let elapsed = UInt64(max(time, startMilliseconds + 1) - startMilliseconds)
        return min(elapsed, RestoreLimits.indexMax / countPerMillisecond) * countPerMillisecond
    }
}
