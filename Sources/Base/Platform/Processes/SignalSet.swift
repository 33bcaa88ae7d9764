internal import Glibc

/// Sets of signals as system calls take them.
enum SignalSet {
    static let numbers = Array<Int32>(1...64)

    /// Sets the bits directly, because `sigaddset` refuses glibc's own two signals. `posix_spawn`
    /// leaves those ignored in a child unless they are in its set of defaults.
    static func of(_ numbers: some Sequence<Int32>) -> sigset_t {
        var set = sigset_t()
        for number in numbers { set.__val.0 |= 1 << UInt(number - 1) }
        return set
    }
}
