import Clocks

/// A machine's monotonic and wall clocks.
///
/// The monotonic clock may drift, and jump forward after a suspension; the wall clock may also go
/// back. Both stand still while a virtual machine is paused.
struct NodeClock {
    private var trueBase: Int64 = 0
    private var localBase: Int64 = 1_000_000_000
    /// The clock's rate, in millionths of the true rate.
    private var rate: Int64 = 1_000_000
    private(set) var wallOffset: Int64 = 1_795_493_164_000_000

    /// The monotonic clock's reading at this true time, in microseconds.
    func local(at time: Int64) -> Int64 { localBase + max(0, time - trueBase) * rate / 1_000_000 }

    func monotonic(at time: Int64) -> MonotonicTime {
        MonotonicTime(truncating: PreciseTime(microsecondsSinceBoot: local(at: time)))
    }

    func wall(at time: Int64) -> WallTime {
        WallTime(millisecondsSince1970: wallMilliseconds(at: time))
    }

    func wallMilliseconds(at time: Int64) -> Int64 { (local(at: time) + wallOffset) / 1_000 }

    /// The true duration of `local` microseconds on this clock.
    func trueDuration(of local: Int64) -> Int64 { max(1, local * 1_000_000 / rate) }

    mutating func drift(to rate: Int64, at time: Int64) {
        localBase = local(at: time)
        trueBase = max(trueBase, time)
        self.rate = rate
    }

    /// Stands still from `time` until `end`, in place of an earlier pause.
    mutating func pause(at time: Int64, until end: Int64) {
        localBase = local(at: time)
        trueBase = end
    }

    mutating func jump(forwardBy microseconds: Int64) { localBase += microseconds }

    mutating func jumpWall(by microseconds: Int64) { wallOffset += microseconds }
}
