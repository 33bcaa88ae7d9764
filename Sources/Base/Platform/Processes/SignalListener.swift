import CSpawn
internal import Glibc
internal import Synchronization

/// Delivers this process's signals on a thread of its own, instead of their default action.
///
/// A handler writes each signal's number to a pipe, which the thread reads. No signal is lost after
/// `listen` returns; libdispatch's sources lose early ones, because they are set up on another
/// thread. Can be used once per process. Signals that were ignored when the process started stay
/// ignored, as `nohup` requires. In process 1 the thread also reaps orphans.
package enum SignalListener {
    /// - Parameter onSignal: called for each signal, until the process ends.
    package static func listen(
        _ numbers: [Int32],
        evenIfIgnored: Bool = false,
        _ onSignal: @escaping @Sendable (Int32) -> Void
    ) throws(DiskError) {
        let ends = try File.pipe()
        let isFirst = writingEnd.exchange(ends.writing, ordering: .sequentiallyConsistent) < 0
        precondition(isFirst, "signals are listened to already")
        // If SIGCHLD stayed ignored, the kernel would reap children before their end is known.
        _ = signal(SIGCHLD, SIG_DFL)
        let handled = numbers + (OwnChildren.inheritsOrphans ? [SIGCHLD] : [])
        for number in handled where evenIfIgnored || !isIgnored(number) {
            _ = signal(number) { handle($0) }
        }
        _ = try BlockingThread(named: "roost-signals") {
            OwnChildren.reapOrphans()
            deliver(ends.reading, handled) { number in
                if number == SIGCHLD { OwnChildren.reapOrphans() } else { onSignal(number) }
            }
        }
    }

    static func isIgnored(_ number: Int32) -> Bool {
        var action = sigaction()
        guard unsafe sigaction(number, nil, &action) == 0 else { return false }
        let handler = unsafe unsafeBitCast(action.__sigaction_handler.sa_handler, to: Int.self)
        return unsafe handler == unsafeBitCast(SIG_IGN, to: Int.self)
    }

    private static func deliver(
        _ pipe: Int32,
        _ numbers: [Int32],
        _ onSignal: @Sendable (Int32) -> Void
    ) {
        // This thread accepts the signals, whatever others block.
        var wanted = SignalSet.of(numbers)
        unsafe pthread_sigmask(SIG_UNBLOCK, &wanted, nil)
        let file = File(adopting: pipe, path: "the pipe of signals")
        var bytes = [UInt8](repeating: 0, count: 64)
        while true {
            do throws(DiskError) {
                for byte in bytes[..<(try file.readSome(into: &bytes))] { onSignal(Int32(byte)) }
            } catch {
                preconditionFailure("\(error)")
            }
        }
    }
}

/// The pipe's end for writing; -1 before `listen`.
private let writingEnd = Atomic<Int32>(-1)

/// The signal handler; only calls what is safe in one.
private func handle(_ number: Int32) {
    let before = errno
    var byte = UInt8(truncatingIfNeeded: number)
    unsafe _ = write(writingEnd.load(ordering: .relaxed), &byte, 1)
    errno = before
}
