/// The clocks of an event loop.
package struct LoopClock {
    /// Monotonic milliseconds.
    package var monotonic: () -> Int64
    /// Milliseconds since 1970.
    package var wall: () -> Int64
    /// Monotonic microseconds, for measuring.
    package var microseconds: () -> Int64

    /// - Parameter microseconds: nil: derived from `monotonic`, with its resolution.
    package init(
        monotonic: @escaping () -> Int64,
        wall: @escaping () -> Int64,
        microseconds: (() -> Int64)? = nil
    ) {
        self.monotonic = monotonic
        self.wall = wall
        self.microseconds = microseconds ?? { monotonic() * 1_000 }
    }
}
