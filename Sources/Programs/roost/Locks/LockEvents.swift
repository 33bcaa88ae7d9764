import Platform

/// All events during `roost lock`, in order: those of the lock, the command and this process's
/// signals.
final class LockEvents {
    enum Event: Sendable {
        case acquired(fence: UInt64)
        case notAcquired(any Error)
        case timedOut
        case lost(String)
        case signal(Int32)
        case ended(ChildProcess.End)
    }

    let continuation: AsyncStream<Event>.Continuation
    private var events: AsyncStream<Event>.Iterator
    private var last: Int32?

    init() throws(DiskError) {
        let (stream, continuation) = AsyncStream.makeStream(
            of: Event.self,
            bufferingPolicy: .bufferingNewest(256)
        )
        self.continuation = continuation
        events = stream.makeAsyncIterator()
        try SignalListener.listen(ChildProcess.signals) { continuation.yield(.signal($0)) }
    }

    /// For the last signal; nil if there was none.
    var exitCode: Int32? { last.map { 128 + $0 } }

    func next() async -> Event? {
        let event = await events.next(isolation: #isolation)
        if case .signal(let number) = event { last = number }
        return event
    }
}
