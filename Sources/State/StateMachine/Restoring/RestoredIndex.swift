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

    public enum Origin: Sendable {
        /// The state was saved at this time, in milliseconds since 1970.
        case saved(at: Int64)
        case undated
        /// It is an undated state of ZooKeeper or Consul, whose indexes follow no clock.
        case otherProgram
    }

    /// A state may be ahead of the clock, as one from ZooKeeper can be. It then keeps its lead, or
    /// if its time is unknown, skips a tenth of the clock's count. So a later restore of it also
    /// begins above an earlier one.
    /// - Parameters:
    ///   - last: the state's last index, as clients see it.
    ///   - now: milliseconds since 1970.
    public static func first(above last: UInt64, of origin: Origin = .undated, now: Int64) -> UInt64
    {
        let (last, present) = (min(last, RestoreLimits.indexMax), count(at: now))
        switch origin {
        case .saved(let time) where count(at: time) < present:
            return max(present, last + present - count(at: time))
        case .saved, .undated: return last < present ? present : last + present / 10
        case .otherProgram: return max(present, last + present / 10)
        }
    }

    private static func count(at time: Int64) -> UInt64 {
        let elapsed = UInt64(max(time, startMilliseconds + 1) - startMilliseconds)
        return min(elapsed, RestoreLimits.indexMax / countPerMillisecond) * countPerMillisecond
    }
}
