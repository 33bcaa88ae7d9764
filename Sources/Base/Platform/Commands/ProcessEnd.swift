/// How a process has ended.
package enum ProcessEnd: Equatable, Sendable {
    case exited(Int32)
    case killed(Int32)

    /// - Parameter status: as `waitpid` gives it.
    init(status: Int32) {
        self = status & 0x7f == 0 ? .exited(status >> 8 & 0xff) : .killed(status & 0x7f)
    }

    /// As shells report it.
    package var code: Int32 {
        switch self {
        case .exited(let code): code
        case .killed(let signal): 128 + signal
        }
    }
}
