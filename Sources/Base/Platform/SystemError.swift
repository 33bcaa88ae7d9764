internal import Glibc

/// Terminals, child processes and host names: system calls without unsafe code above.
///
/// The module must never print, decide when something ends, or know what a command is for.
///
/// Map: `TerminalModes` and `TerminalSize`, `SignalListener`, `ChildProcess` of the command line,
/// `PipedProcess` of a server, `OwnChildren` of both, `ServiceProcess`, `HostLookup`,
/// `InterfaceFlags`, `AppendedFile`, `DaemonSocket`, `SocketPair`, `DatagramSender`,
/// `SystemError`.
package struct SystemError: Error, Sendable {
    package let code: Int32

    /// - Parameter code: as in `errno`.
    package init(code: Int32) {
        self.code = code
    }

    package var isMissing: Bool { code == ENOENT }

    package var text: String { unsafe String(cString: strerror(code)) }
}
