import Platform

/// All events of a `LockRun`, in order: those of the lock, the command and this process's
/// signals.
final class LockEvents {
    enum Event: Sendable {
        case acquired(fence: UInt64)
        case notAcquired(any Error)
        /// Another session has the lock, or the server has refused it for this reason.
        case waiting(reason: String?)
        case timedOut
        /// The session was renewed, and lasts at least until this time.
        case renewed(until: ContinuousClock.Instant)
        case lost(String)
        case signal(Int32)
        case ended(GuardedCommand.Outcome)
    }

    let continuation: AsyncStream<Event>.Continuation
    private var events: AsyncStream<Event>.Iterator

    init() throws(DiskError) {
        let (stream, continuation) = AsyncStream.makeStream(
            of: Event.self,
            bufferingPolicy: .bufferingNewest(256)
        )
        self.continuation = continuation
        events = stream.makeAsyncIterator()
        try SignalListener.listen(GuardedCommand.signals) { continuation.yield(.signal($0)) }
    }

    func next() async -> Event? { await events.next(isolation: #isolation) }
}
