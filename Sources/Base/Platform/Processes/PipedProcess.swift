internal import CSpawn
internal import Glibc
internal import Synchronization

/// A command in a process group of its own, without a terminal: its input is empty or a pipe, and
/// its output arrives at a pipe.
///
/// It is reaped with this value, so that until then its group's number belongs to no other. `wait`
/// must have returned by then.
package final class PipedProcess: Sendable {
    private let process: pid_t
    private let input: Mutex<Int32?>
    private let output: Mutex<Int32?>

    /// Starts a command with this process's environment.
    /// - Parameters:
    ///   - command: the program, found by PATH, and its arguments.
    ///   - variables: set beside those of the environment, or in their place.
    ///   - hasInput: whether its input is a pipe, which `send` fills; otherwise it is empty.
    package static func start(
        _ command: [String],
        variables: [String: String] = [:],
        hasInput: Bool = false
    ) throws(SystemError) -> PipedProcess {
        let output = try pipe()
        defer { close(output.writing) }
        var input: (reading: Int32, writing: Int32)?
        defer { if let input { close(input.reading) } }
        do throws(SystemError) {
            if hasInput { input = try pipe() }
            let process = try spawn(
                command,
                environment: environment(with: variables),
                input: input?.reading,
                output: output.writing
            )
            return PipedProcess(process, input: input?.writing, output: output.reading)
        } catch {
            close(output.reading)
            if let input { close(input.writing) }
            throw error
        }
    }

    private static func pipe() throws(SystemError) -> (reading: Int32, writing: Int32) {
        do throws(DiskError) {
            let ends = try File.pipe()
            _ = fcntl(ends.reading, F_SETFD, FD_CLOEXEC)
            _ = fcntl(ends.writing, F_SETFD, FD_CLOEXEC)
            return ends
        } catch { throw SystemError(code: error.code) }
    }

    private static func environment(with variables: [String: String]) -> [String] {
        let kept = inherited.filter { line in !variables.keys.contains { line.hasPrefix($0 + "=") }
        }
        return kept + variables.map { "\($0.key)=\($0.value)" }
    }

    private static func spawn(
        _ command: [String],
        environment: [String],
        input: Int32?,
        output: Int32
    ) throws(SystemError) -> pid_t {
        var files = unsafe posix_spawn_file_actions_t()
        unsafe posix_spawn_file_actions_init(&files)
        defer { unsafe _ = posix_spawn_file_actions_destroy(&files) }
        if let input {
            unsafe posix_spawn_file_actions_adddup2(&files, input, STDIN_FILENO)
        } else {
            unsafe posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0)
        }
        unsafe posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO)
        unsafe posix_spawn_file_actions_adddup2(&files, output, STDERR_FILENO)
        // NIO's sockets lack O_CLOEXEC: a child that stays would keep this process's ports taken.
        unsafe posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1)
        var attributes = posix_spawnattr_t()
        unsafe posix_spawnattr_init(&attributes)
        defer { unsafe _ = posix_spawnattr_destroy(&attributes) }
        var none = sigset_t()
        var all = sigset_t()
        unsafe sigemptyset(&none)
        unsafe sigfillset(&all)
        unsafe posix_spawnattr_setsigmask(&attributes, &none)
        unsafe posix_spawnattr_setsigdefault(&attributes, &all)
        let flags = POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF
        unsafe posix_spawnattr_setflags(&attributes, Int16(flags))
        var words = unsafe ChildProcess.copies(command)
        var variables = unsafe ChildProcess.copies(environment)
        defer {
            unsafe words.forEach { unsafe free($0) }
            unsafe variables.forEach { unsafe free($0) }
        }
        return try OwnChildren.start { process in
            unsafe posix_spawnp(&process, command[0], &files, &attributes, &words, &variables)
        }
    }

    /// "NAME=VALUE" of each variable that this process was started with; empty without /proc.
    /// A command must not speak to the service manager in this process's place.
    private static let inherited: [String] = {
        do throws(DiskError) {
            let file = try File("/proc/self/environ", .readOnly)
            return try file.read(at: 0, count: environmentBytesMax).split(separator: 0)
                .map { String(decoding: $0, as: UTF8.self) }
                .filter { !$0.hasPrefix(ServiceProcess.notifyVariable + "=") }
        } catch {
            return []
        }
    }()

    /// Linux starts no program with more.
    private static let environmentBytesMax = 6 << 20

    private init(_ process: pid_t, input: Int32?, output: Int32) {
        self.process = process
        self.input = Mutex(input)
        self.output = Mutex(output)
    }

    deinit {
        if let descriptor = input.withLock({ $0.take() }) { close(descriptor) }
        if let descriptor = takeOutput() { close(descriptor) }
        OwnChildren.reap(process)
    }

    /// The descriptor from which standard output and standard error are read. The first caller owns
    /// it; others get nil.
    package func takeOutput() -> Int32? { output.withLock { $0.take() } }

    /// Writes all of the command's input, and closes it. Blocks until the command has taken the
    /// bytes, or has closed its end, which is its right. SIGPIPE must be ignored.
    package func send(_ bytes: [UInt8]) {
        guard let descriptor = input.withLock({ $0.take() }) else { return }
        defer { close(descriptor) }
        var offset = 0
        while offset < bytes.count {
            let count = unsafe bytes[offset...].withUnsafeBytes {
                unsafe write(descriptor, $0.baseAddress, $0.count)
            }
            guard count >= 0 || errno == EINTR else { return }
            offset += max(0, count)
        }
    }

    /// Waits for the end of the command, which processes that it started may survive.
    package func wait() -> ChildProcess.End {
        var found = unsafe siginfo_t()
        while unsafe waitid(P_PID, id_t(process), &found, WEXITED | WNOWAIT) < 0 {
            precondition(errno == EINTR, "waitid of a child of ours failed: \(errno)")
        }
        let status = unsafe found._sifields._sigchld.si_status
        return unsafe Int(found.si_code) == CLD_EXITED ? .exited(status) : .killed(status)
    }

    /// Kills all processes of the command's group.
    package func kill() { _ = Glibc.kill(-process, SIGKILL) }
}
