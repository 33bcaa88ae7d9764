import Logging
import ServiceLifecycle
import Synchronization

extension Roost {
    /// A held lock, place of a semaphore, or leadership.
    public struct Lock: Sendable {
        /// The fencing number, which is higher than that of every holder admitted earlier.
        ///
        /// A database that refuses numbers below the highest that it has seen is safe from a holder
        /// that was paused. The holders of a semaphore have different numbers at the same time.
        public let fence: UInt64
        let key: String
        let lease: SessionLease

        /// The session that holds the lock, and ends with it.
        public var session: Session { Session(id: lease.id) }

        /// Whether the lock is still held, as far as this process knows. It reads the clock, and so
        /// turns false after a long pause even before the body is cancelled.
        public var isHeld: Bool { lease.loss == nil }
    }

    /// Waits for a lock, runs `body`, and releases the lock when the body has ended.
    ///
    /// The lock is the key `NAME/.lock`, as for `roost lock` and `consul lock`. Each call has its
    /// own session, so the lock is not reentrant. Contenders are served in no particular order.
    ///
    /// The body is cancelled when no renewal has succeeded for nine tenths of the TTL, which is
    /// before the server can give the lock to another. That also holds if the session is destroyed
    /// or its node is removed, provided the lock-delay is at least the TTL. If somebody deletes or
    /// releases the key, the body is cancelled only afterwards. Only ``Lock/fence`` protects you in
    /// that case, or if the process is paused, or if the body ignores cancellation.
    /// - Parameter timeout: the longest wait for a holder; with zero, only a free lock is taken.
    ///   Finding a server that responds may take longer.
    /// - Throws: ``RoostError/Code/lockLost`` if the lock was lost, whatever the body did;
    ///   otherwise the body's error, `CancellationError`, ``RoostError/Code/timedOut``, or the
    ///   ``RoostError`` of a request.
    public func withLock<Value: Sendable>(
        _ name: String,
        timeout: Duration? = nil,
        session: SessionOptions = SessionOptions(),
        isolation: isolated (any Actor)? = #isolation,
        _ body: @escaping (Lock) async throws -> Value
    ) async throws -> Value {
        try await withSemaphore(
            name,
            limit: 1,
            timeout: timeout,
            session: session,
            isolation: isolation,
            body
        )
    }

    /// Runs `body` while it holds one of `limit` places, in the manner of
    /// ``withLock(_:timeout:session:isolation:_:)``.
    ///
    /// All contenders must name the same limit, or get ``RoostError/Code/conflict``. They share the
    /// places with `consul lock -n`, which however observes no lock-delay. The limit can change
    /// once the sessions of all holders and contenders have ended.
    public func withSemaphore<Value: Sendable>(
        _ name: String,
        limit: Int,
        timeout: Duration? = nil,
        session: SessionOptions = SessionOptions(),
        isolation: isolated (any Actor)? = #isolation,
        _ body: @escaping (Lock) async throws -> Value
    ) async throws -> Value {
        let contender = try Contender(name, limit: limit, holder: "", options: session, at: servers)
        let (open, lock) = try await contender.acquire(within: timeout)
        let ending = await open.runAndClose(isolation: isolation) { try await body(lock) }
        return try ending.value(orLoss: .lockLost, of: "lock '\(name)'")
    }

    /// Stands for an election, and runs `body` whenever this candidate leads.
    ///
    /// The leader holds the lock of the election's name; see
    /// ``withLock(_:timeout:session:isolation:_:)``. If it loses the lock, the body is cancelled,
    /// and the candidate stands again. The call ends when the body returns or throws as the leader.
    /// A graceful shutdown cancels the wait or the body, and the call returns.
    /// - Parameter candidate: the name or address that ``leaders(of:)`` reports.
    public func whileLeading(
        _ election: String,
        as candidate: String,
        session: SessionOptions = SessionOptions(),
        isolation: isolated (any Actor)? = #isolation,
        _ body: @escaping (Lock) async throws -> Void
    ) async throws {
        let contender = try Contender(
            election,
            limit: 1,
            holder: candidate,
            options: session,
            at: servers
        )
        let shutdown = Trigger()
        do {
            try await withGracefulShutdownHandler(isolation: isolation) {
                try await shutdown.cancelling(isolation: isolation) {
                    try await contender.lead(isolation: isolation, body)
                }
            } onGracefulShutdown: {
                shutdown.fire()
            }
        } catch {
            let isCancellation =
                error is CancellationError || (error as? RoostError)?.code == .cancelled
            guard shutdown.hasFired, isCancellation else { throw error }
        }
    }
}

/// Waits for a lock, through outages and with as many sessions as that takes.
private struct Contender: Sendable {
    typealias Holding = (session: OpenSession, lock: Roost.Lock)
    typealias Waiting = @Sendable (_ reason: String?) -> Void

    /// What the server has said about the last refusal.
    private final class Refusal: Sendable {
        let reason = Mutex<String?>(nil)
    }

    private let lock: LockName
    private let recipe: any LockRecipe
    private var options: Roost.SessionOptions
    private let servers: ServerPool

    init(
        _ name: String,
        limit: Int,
        holder: String,
        options: Roost.SessionOptions,
        at servers: ServerPool
    ) throws(RoostError) {
        try APIRequest.check(name, as: "lock name")
        guard limit > 0 else { throw RoostError(.invalidArgument, "the limit must be above 0") }
        lock = LockName(name, limit: limit)
        recipe = servers.recipe(of: lock, holder: holder)
        self.servers = servers
        self.options = options
        self.options.name = options.name ?? name
    }

    private var name: String { lock.name }

    func lead(isolation: isolated (any Actor)?, _ body: @escaping (Roost.Lock) async throws -> Void)
        async throws
    {
        while true {
            let (session, lock) = try await acquire(within: nil)
            let ending = await session.runAndClose(isolation: isolation) { try await body(lock) }
            guard let loss = ending.loss else { return try ending.result.get() }
            servers.logger.warning(
                "lost the leadership; standing again",
                metadata: ["election": "\(name)", "error": "\(loss.debugDescription)"]
            )
        }
    }

    func acquire(within timeout: Duration?) async throws -> Holding {
        let (firstLook, expiry, timing) = (Trigger(), Trigger(), servers.timing)
        let queues = servers.lockQueues
        let ticket = queues.join(lock)
        defer { queues.leave(lock, ticket: ticket) }
        ticket.foundTaken.onFire { firstLook.fire() }
        var timers: [Timing.Action] = []
        defer { for cancel in timers { cancel() } }
        if let timeout {
            let deadline = timing.now() + max(.zero, min(timeout, ClientLimits.timeoutMax))
            let lookEnd = timing.now() + servers.failoverTime + ClientLimits.firstLookTimeout
            timers = [
                timing.schedule(deadline) { firstLook.onFire { expiry.fire() } },
                timing.schedule(lookEnd) { firstLook.fire() },
            ]
        }
        let refusal = Refusal()
        let onWait: Waiting = { reason in
            refusal.reason.withLock { $0 = reason }
            queues.foundTaken(lock)
        }
        do {
            return try await expiry.cancelling(isolation: nil) {
                await ticket.turn.wait()
                while true {
                    if let held = try await attempt(onWait: onWait) {
                        queues.entered(lock)
                        return held
                    }
                    try await timing.sleep(for: ClientLimits.firstPause)
                }
            }
        } catch let error as RoostError where error.code == .conflict {
            throw RoostError(.conflict, "cannot take lock '\(name)': \(error.message)")
        } catch {
            try Task.checkCancellation()
            guard expiry.hasFired else {
                queues.failed(lock)
                throw error
            }
            guard ticket.foundTaken.hasFired || ticket.sawEntry.hasFired else {
                throw RoostError(.unavailable, "cannot take lock '\(name)': no server responded")
            }
            let reason = refusal.reason.withLock { $0 }.map { ": \($0)" } ?? ""
            throw RoostError(.timedOut, "timed out waiting for lock '\(name)'\(reason)")
        }
    }

    /// Acquires the lock, also if crashed holders have left its key behind with another limit.
    private func take(with session: String, onWait: Waiting) async throws -> UInt64 {
        while true {
            do {
                return try await recipe.acquire(session, onWait: onWait)
            } catch let error as RoostError where error.code == .conflict && error.status == nil {
                let semaphore = SemaphoreRecipe(
                    name: lock,
                    delaysPlaces: true,
                    sender: servers,
                    timing: servers.timing
                )
                switch try await semaphore.removeOtherLimit(asking: session) {
                case .inUse: throw error
                case .gone: continue
                case .delayed:
                    onWait(nil)
                    try await servers.timing.sleep(for: ClientLimits.lockDelayPause)
                }
            }
        }
    }

    /// Waits for the lock with one session. Returns nil if the session is lost first.
    private func attempt(onWait: @escaping Waiting) async throws -> Holding? {
        let session = try await OpenSession(options, for: lock, at: servers)
        let lease = session.lease
        var failure: (any Error)?
        do {
            let fence = try await lease.end.cancelling(isolation: nil) {
                try await servers.outlastingOutages {
                    try await take(with: lease.id, onWait: onWait)
                }
            }
            let held = Roost.Lock(fence: fence, key: recipe.heldKey(of: lease.id), lease: lease)
            if held.isHeld { return (session, held) }
        } catch {
            if lease.loss == nil, (error as? RoostError)?.code != .sessionLost { failure = error }
        }
        await session.close()
        if let failure { throw failure }
        return nil
    }
}
