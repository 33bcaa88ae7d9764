internal import Glibc
internal import Synchronization

/// A command in a process group of its own, so that signals reach all processes it started. On a
/// terminal it becomes the foreground group, as under a shell: it can read, and Ctrl-C reaches only
/// it.
package final class ChildProcess: Sendable {
    private let process: pid_t
    private let hasTerminal: Bool
    private let isOver = Mutex(false)
    /// A terminating signal was sent.
    private let isEnding = Atomic<Bool>(false)

    /// Signals that are forwarded, unless this process was started with them ignored.
    package static let signals = [SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2]

    /// Signals that end a command.
    private static let endings = [SIGHUP, SIGINT, SIGQUIT, SIGTERM]

    package enum End: Equatable, Sendable {
        case exited(Int32)
        case killed(Int32)

        /// As shells report it.
        package var code: Int32 {
            switch self {
            case .exited(let code): code
            case .killed(let signal): 128 + signal
            }
        }
    }

    /// - Parameter environment: the complete environment.
    package static func start(
        _ command: [String],
        environment: [String: String]
    ) throws(SystemError) -> ChildProcess {
        var attributes = posix_spawnattr_t()
        unsafe posix_spawnattr_init(&attributes)
        defer { unsafe _ = posix_spawnattr_destroy(&attributes) }
        var none = sigset_t()
        var all = sigset_t()
        unsafe sigemptyset(&none)
        unsafe sigfillset(&all)
        // Keep these ignored. Others may be ignored only by this process's libraries.
        for number in signals where SignalListener.isIgnored(number) {
            unsafe sigdelset(&all, number)
        }
        unsafe posix_spawnattr_setsigmask(&attributes, &none)
        unsafe posix_spawnattr_setsigdefault(&attributes, &all)
        let flags = POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF
        unsafe posix_spawnattr_setflags(&attributes, Int16(flags))
        let hasTerminal = isatty(STDIN_FILENO) == 1 && tcgetpgrp(STDIN_FILENO) == getpgrp()
        let settings = environment.map { "\($0.key)=\($0.value)" }
        var words = unsafe copies(command)
        var variables = unsafe copies(settings)
        defer {
            unsafe words.forEach { unsafe free($0) }
            unsafe variables.forEach { unsafe free($0) }
        }
        let process = try OwnChildren.start { process in
            unsafe posix_spawnp(&process, command[0], nil, &attributes, &words, &variables)
        }
        if hasTerminal {
            // Otherwise `tcsetpgrp` from the background stops this process.
            _ = signal(SIGTTOU, SIG_IGN)
            tcsetpgrp(STDIN_FILENO, process)
            // The child may have been stopped for reading before it was in the foreground.
            kill(-process, SIGCONT)
        }
        return ChildProcess(process, hasTerminal)
    }

    /// A null-terminated array of C strings, to be freed.
    static func copies(_ texts: [String]) -> [UnsafeMutablePointer<CChar>?] {
        unsafe texts.map { unsafe strdup($0) } + [nil]
    }

    private init(_ process: pid_t, _ hasTerminal: Bool) {
        self.process = process
        self.hasTerminal = hasTerminal
    }

    /// Waits for the command's end on a thread of its own. A command stopped by Ctrl-Z is continued
    /// at once, since it would hold its lock forever.
    ///
    /// If a signal ended it, also waits for the rest of the group, which is killed after
    /// `restMilliseconds`.
    package func wait(
        restMilliseconds: Int64,
        _ onEnd: @escaping @Sendable (End) -> Void
    ) throws(DiskError) {
        _ = try BlockingThread(named: "roost-child") { onEnd(self.waitHere(restMilliseconds)) }
    }

    private func waitHere(_ restMilliseconds: Int64) -> End {
        let end = firstEnd()
        if hasTerminal { tcsetpgrp(STDIN_FILENO, getpgrp()) }
        let isEnding =
            isEnding.load(ordering: .relaxed)
            || Self.endings.contains { end == .killed($0) }
        if isEnding { waitForRest(restMilliseconds) }
        isOver.withLock { isOver in
            isOver = true
            OwnChildren.reap(process)
        }
        return end
    }

    /// Waits for the end of the group's first process without reaping it, which keeps the group's
    /// number from being reused.
    private func firstEnd() -> End {
        while true {
            var found = unsafe siginfo_t()
            let code = unsafe waitid(
                P_PID,
                id_t(process),
                &found,
                WEXITED | WSTOPPED | WNOWAIT
            )
            if code < 0, errno == EINTR { continue }
            precondition(code == 0, "waitid of a child of ours failed: \(errno)")
            let status = unsafe found._sifields._sigchld.si_status
            switch unsafe Int(found.si_code) {
            case CLD_EXITED: return .exited(status)
            case CLD_KILLED, CLD_DUMPED: return .killed(status)
            default:
                var taken = unsafe siginfo_t()
                unsafe _ = waitid(P_PID, id_t(process), &taken, WSTOPPED | WNOHANG)
                kill(-process, SIGCONT)
            }
        }
    }

    private func waitForRest(_ milliseconds: Int64) {
        let clock = ContinuousClock()
        let end = clock.now + .milliseconds(milliseconds)
        while hasRest {
            guard clock.now < end else { return send(SIGKILL) }
            usleep(50_000)
        }
    }

    /// Whether a process of the group is running; true if the system does not tell.
    private var hasRest: Bool {
        do throws(DiskError) {
            for name in try FileSystem.list("/proc") where Int32(name) != nil {
                if isOfGroup(name) { return true }
            }
            return false
        } catch {
            return true
        }
    }

    private func isOfGroup(_ name: String) -> Bool {
        let bytes: [UInt8]?
        // A process that has ended belongs to no group.
        do throws(DiskError) { bytes = try FileSystem.contents("/proc/\(name)/stat") } catch {
            return false
        }
        // "PID (NAME) STATE PARENT GROUP"; NAME may contain anything.
        let text = String(decoding: bytes ?? [], as: UTF8.self)
        guard let bracket = text.lastIndex(of: ")") else { return false }
        let fields = text[bracket...].split(separator: " ")
        return fields.count > 3 && fields[1] != "Z" && fields[1] != "X"
            && Int32(fields[3]) == process
    }

    /// Sends a signal to the whole group, unless it has ended.
    package func send(_ signal: Int32) {
        if Self.endings.contains(signal) { isEnding.store(true, ordering: .relaxed) }
        isOver.withLock { isOver in
            // After the end the number may belong to another group.
            if !isOver { kill(-process, signal) }
        }
    }
}
