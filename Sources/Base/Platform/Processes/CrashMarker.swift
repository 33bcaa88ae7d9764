internal import Glibc
internal import Synchronization

/// Creates an empty file when the process ends by a fault, so that its next start knows. The signal
/// then takes its course, to Swift's backtrace or to a core dump.
package enum CrashMarker {
    /// Installs the signal handlers. A later call only changes the path.
    package static func install(path: String) {
        // The copy is never freed, since a handler may be reading it.
        let copy = Int(bitPattern: unsafe strdup(path))
        guard pathAddress.exchange(copy, ordering: .sequentiallyConsistent) == 0 else { return }
        let earlier = UnsafeMutablePointer<sigaction>.allocate(capacity: Int(NSIG))
        earlierAddress.store(Int(bitPattern: earlier), ordering: .sequentiallyConsistent)
        var action = sigaction()
        unsafe action.__sigaction_handler.sa_sigaction = { number, facts, _ in
            unsafe mark(number, facts)
        }
        action.sa_flags = SA_SIGINFO | SA_ONSTACK
        for number in [SIGSEGV, SIGBUS, SIGILL, SIGTRAP, SIGFPE, SIGABRT] {
            unsafe sigaction(number, &action, earlier + Int(number))
        }
    }
}

/// The address of the marker's path.
private let pathAddress = Atomic<Int>(0)
/// The address of the earlier signal actions, an array indexed by signal number.
private let earlierAddress = Atomic<Int>(0)

/// The signal handler; only calls what is safe in one.
private func mark(_ number: Int32, _ facts: UnsafeMutablePointer<siginfo_t>?) {
    if let path = unsafe UnsafePointer<CChar>(bitPattern: pathAddress.load(ordering: .relaxed)) {
        close(unsafe open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0o600))
    }
    let earlier = unsafe UnsafePointer<sigaction>(
        bitPattern: earlierAddress.load(ordering: .relaxed)
    )
    unsafe sigaction(number, earlier?.advanced(by: Int(number)), nil)
    // A fault recurs when the handler returns; a signal that was sent does not.
    if unsafe facts?.pointee.si_code ?? 0 <= 0 { raise(number) }
}
