import Platform
package import Replica

/// The machine's clocks, in milliseconds.
package enum HostClock {
    /// CLOCK_BOOTTIME, which includes suspended time, so that leases end when they should.
    package static func monotonic() -> Int64 { bootMilliseconds() }

    /// The same clock in microseconds, for measuring.
    static func microseconds() -> Int64 { bootMicroseconds() }

    package static var loopClock: LoopClock {
        LoopClock(monotonic: monotonic, wall: wall, microseconds: microseconds)
    }

    /// The time in milliseconds since 1970.
    package static func wall() -> Int64 { wallMilliseconds() }
}
