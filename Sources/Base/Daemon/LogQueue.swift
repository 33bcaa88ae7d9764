package import Logging
package import Platform
import Synchronization

/// Passes log lines to a destination on a thread of its own, so that a slow one stalls nobody.
/// Lines are lost when the destination fails, or when too many wait for it.
package final class LogQueue: Sendable {
    package typealias Write = (_ line: String, _ level: Logger.Level) throws -> Void

    package enum Event: Equatable, Sendable {
        /// The first failure of an outage.
        case failed(reason: String)
        case recovered(failureCount: Int)
    }

    private struct State {
        var lines: [(text: String, level: Logger.Level)] = []
        /// The size of `lines`, plus that of the lines which the thread is still writing.
        var unwrittenBytes = 0
        var unwrittenCount = 0
        var outage = LogOutage()
        var isClosed = false
        /// The number of lines that the thread has finished, and who waits for which number.
        var finishedCount = 0
        var waiters: [(count: Int, wakeup: AutoResetEvent)] = []
    }

    private let state = Mutex(State())
    private let hasWork = AutoResetEvent()
    private let hasEnded = AutoResetEvent()
    private let bytesMax: Int
    private let report: @Sendable (Event) -> Void

    /// - Parameters:
    ///   - threadName: the name that `ps -L` shows.
    ///   - bytesMax: the size limit of all lines that wait.
    ///   - report: called on any thread; it may log.
    ///   - makeWriter: called on the queue's thread, the only one to use the result.
    package init(
        threadName: String,
        bytesMax: Int = DaemonLimits.queuedBytesMax,
        report: @escaping @Sendable (Event) -> Void,
        makeWriter: @escaping @Sendable () -> Write
    ) throws(DiskError) {
        self.bytesMax = bytesMax
        self.report = report
        _ = try BlockingThread(named: threadName) { self.run(makeWriter()) }
    }

    var unwrittenCount: Int { state.withLock { $0.unwrittenCount } }

    /// - Returns: false if too many lines wait.
    @discardableResult
    package func append(_ line: String, level: Logger.Level) -> Bool {
        let isQueued = state.withLock { state in
            let bytes = state.unwrittenBytes + line.utf8.count
            guard bytes <= bytesMax else { return false }
            state.unwrittenBytes = bytes
            state.unwrittenCount += 1
            state.lines.append((line, level))
            return true
        }
        if isQueued { hasWork.signal() } else { recordFailure("it is too slow") }
        return isQueued
    }

    /// Ends the thread once the queued lines are written. Waits at most `milliseconds` for that.
    package func close(milliseconds: Int64) {
        state.withLock { $0.isClosed = true }
        hasWork.signal()
        hasEnded.wait(milliseconds: milliseconds)
    }

    /// Waits at most `milliseconds` for the lines that are queued now.
    /// - Returns: false if some still wait.
    @discardableResult
    func flush(milliseconds: Int64) -> Bool {
        let wakeup = AutoResetEvent()
        let count = state.withLock { state -> Int? in
            guard state.unwrittenCount > 0 else { return nil }
            let count = state.finishedCount + state.unwrittenCount
            state.waiters.append((count, wakeup))
            return count
        }
        guard let count else { return true }
        wakeup.wait(milliseconds: milliseconds)
        return state.withLock { state in
            state.waiters.removeAll { $0.wakeup === wakeup }
            return state.finishedCount >= count
        }
    }

    private func run(_ write: Write) {
        while true {
            let (lines, isClosed) = state.withLock { state in
                defer { state.lines = [] }
                return (state.lines, state.isClosed)
            }
            for line in lines {
                do {
                    try write(line.text, line.level)
                    recordSuccess()
                } catch { recordFailure((error as? SystemError)?.text ?? "\(error)") }
                state.withLock { state in
                    state.unwrittenBytes -= line.text.utf8.count
                    state.unwrittenCount -= 1
                    state.finishedCount += 1
                    for waiter in state.waiters where waiter.count == state.finishedCount {
                        waiter.wakeup.signal()
                    }
                }
            }
            guard lines.isEmpty else { continue }
            if isClosed { return hasEnded.signal() }
            hasWork.wait(milliseconds: DaemonLimits.idleMilliseconds)
        }
    }

    private func recordFailure(_ reason: String) {
        let isFirst = state.withLock { $0.outage.failed(now: bootMilliseconds()) }
        if isFirst { report(.failed(reason: reason)) }
    }

    private func recordSuccess() {
        let count = state.withLock { $0.outage.succeeded(now: bootMilliseconds()) }
        if let count { report(.recovered(failureCount: count)) }
    }
}
