import AdminProtocol
package import LogCommands
package import NIOCore
import Raft
package import Replica
import StateMachine

/// Async calls to this node's replica, for the node's own tasks.
///
/// Every call first checks for cancellation: shutdown cancels the tasks without waiting for them,
/// so they may outlive the event loops.
package final class ReplicaClient: Sendable {
    private let loop: any EventLoop
    private let handle: @Sendable () -> ReplicaHandle
    private let inbox: Mailbox<ReplicaInput>
    private let timeout: TimeAmount

    /// - Parameters:
    ///   - inbox: the Raft thread's mailbox.
    ///   - timeoutMilliseconds: how long to wait for responses of the Raft thread.
    ///   - handle: returns the replica handle of `loop`; called on it.
    package init(
        loop: any EventLoop,
        inbox: Mailbox<ReplicaInput>,
        timeoutMilliseconds: Int64 = MemberLimits.reportMilliseconds,
        handle: @escaping @Sendable () -> ReplicaHandle
    ) {
        self.loop = loop
        self.handle = handle
        self.inbox = inbox
        timeout = .milliseconds(timeoutMilliseconds)
    }

    /// Proposes a command; returns its outcome when it is applied here, or the reason why that is
    /// not known.
    func propose(_ payload: [UInt8]) async throws -> Completion {
        try Task.checkCancellation()
        return try await loop.flatSubmit { [loop, handle] in
            OneShotRequest(replica: handle(), loop: loop).propose(payload)
        }.get()
    }

    /// Like `propose`, but blocks the calling thread, which must not be an event loop.
    package func proposeAndWait(_ payload: [UInt8]) -> Completion {
        let completion = loop.flatSubmit { [loop, handle] in
            OneShotRequest(replica: handle(), loop: loop).propose(payload)
        }
        // The wait fails only if the loop has ended.
        return (try? completion.wait()) ?? .refused(.stopping)
    }

    /// Proposes a command; returns its outcome when it is applied here.
    /// - Throws: `AdminError.failed` if it was refused or timed out.
    package func apply(_ payload: [UInt8]) async throws -> Outcome {
        switch try await propose(payload) {
        case .applied(_, let outcome): return outcome
        case .refused(.timedOut):
            throw AdminError.failed("timed out; the change may still take effect")
        case .refused, .barrier:
            throw AdminError.failed("cluster did not accept the change; retry")
        }
    }

    @discardableResult
    func apply(_ command: EnsembleCommand) async throws -> Outcome {
        try await apply(command.encode(CommandHeader()))
    }

    /// Reads this node's state, which may be stale.
    func read<Value: Sendable>(
        _ body: @escaping @Sendable (borrowing StateView) throws(StateError) -> Value
    ) async throws -> Value {
        try Task.checkCancellation()
        return try await loop.submit { [handle] in
            let replica = handle()
            try replica.begin()
            defer { replica.end() }
            return try replica.read(body)
        }.get()
    }

    func ensemble() async throws -> Ensemble? {
        try await read { view throws(StateError) in try view.ensemble }
    }

    /// Returns when all entries committed so far are applied here.
    package func barrier() async throws {
        try Task.checkCancellation()
        let completion = try await loop.flatSubmit { [loop, handle] in
            OneShotRequest(replica: handle(), loop: loop).barrier()
        }.get()
        switch completion {
        case .barrier: return
        case .refused(.noLeader): throw AdminError.failed("No cluster leader")
        case .refused, .applied: throw AdminError.failed("leader did not respond")
        }
    }

    func status() async throws -> Status { try await report().status }

    /// Raft's status, for callers that poll; nil if the Raft thread does not respond in time.
    func statusIfAvailable() async throws -> Status? {
        do { return try await status() } catch is AdminError { return nil }
    }

    /// The response does not pass the event loop, so a busy leader still lists its members.
    /// - Throws: `AdminError.failed` on timeout, or when the event loops end first.
    func report() async throws -> ReplicaReport {
        try Task.checkCancellation()
        let (responses, response) = AsyncStream.makeStream(of: ReplicaReport.self)
        let deadline = loop.scheduleTask(in: timeout) {}
        deadline.futureResult.whenComplete { _ in response.finish() }
        let input = ReplicaInput.describe { result in
            if case .enqueued = response.yield(result) { deadline.cancel() }
        }
        inbox.post(input)
        for await report in responses { return report }
        try Task.checkCancellation()
        throw AdminError.failed("Raft thread timed out")
    }
}
