/// The clocks of an event loop.
package struct LoopClock {
    /// Monotonic milliseconds.
    package var monotonic: () -> Int64
    /// Milliseconds since 1970.
    package var wall: () -> Int64
    /// Monotonic microseconds, for measuring.
    package var microseconds: () -> Int64

    package init(
        monotonic: @escaping () -> Int64,
        wall: @escaping () -> Int64,
        microseconds: @escaping () -> Int64
    ) {
        self.monotonic = monotonic
        self.wall = wall
        self.microseconds = microseconds
    }
}
