import AsyncHTTPClient
import Logging
import NIOCore
import NIOHTTP1
import Synchronization

/// Sends requests: the library's pool of servers, or the single server of a command line.
package protocol RequestSender: Sendable {
    /// The wait that blocking queries ask for.
    var blockingSeconds: Int64 { get }
    /// Throws unless the response has status 200, or one that the request accepts.
    func response(to request: APIRequest) async throws(RoostError) -> APIResponse
}

/// Chooses the server of each request, and repeats what is safe to repeat.
final class ServerPool: RequestSender {
    typealias Server = (endpoint: ServerEndpoint, transport: any Transport)

    private let servers: [Server]
    let timeout: Duration
    let timing: Timing
    let logger: Logger
    let blockingSeconds = ClientLimits.blockingSeconds
    let lockQueues = LockQueues()
    private let preference = Atomic(0)
    private let hasResponded = Atomic(false)

    init(_ servers: [Server], timeout: Duration, timing: Timing, logger: Logger) {
        self.servers = servers
        self.timeout = timeout
        self.timing = timing
        self.logger = logger
    }

    var count: Int { servers.count }

    /// The server at which the next request begins.
    var preferred: Int { preference.load(ordering: .relaxed) }

    func closeConnections() {
        for server in servers { server.transport.closeConnections() }
    }

    func response(to request: APIRequest) async throws(RoostError) -> APIResponse {
        let deadline = timing.now() + timeout + request.wait
        var allowance = firstAllowance(in: request.lane)
        var server = preferred
        var failureCount = 0
        var untrusted: Set<Int> = []
        while true {
            let sent = timing.now()
            // A write that cannot be repeated gains nothing from giving up early.
            let end =
                request.effect == .write ? deadline : min(deadline, sent + allowance + request.wait)
            do {
                let response = try await attempt(request, at: server, until: end)
                // A server that does not block must not be asked in a tight loop.
                if let index = request.awaitedIndex, response.index <= index {
                    try await timing.sleep(until: sent + ClientLimits.firstPause)
                }
                return response
            } catch {
                guard error.code == .unavailable else { throw error }
                if ConnectionFailure.isOfCertificate(error.cause) { untrusted.insert(server) }
                server = leave(server, after: error)
                if error.mayHaveHappened || untrusted.count == count { throw error }
                if timing.now() >= end { allowance = min(allowance * 2, timeout) }
                failureCount += 1
                let next = timing.now() + pause(afterFailures: failureCount)
                guard next < deadline else { throw error }
                try await timing.sleep(until: next)
            }
        }
    }

    /// Sends a request to one server, once.
    func attempt(
        _ request: APIRequest,
        at server: Int,
        until deadline: Timing.Instant
    ) async throws(RoostError) -> APIResponse {
        let sent = timing.now()
        var response = try await exchange(request, at: server, until: deadline) { open in
            defer { withExtendedLifetime(open) {} }
            return try await APIResponse(collecting: open.http)
        }
        (response.server, response.sent) = (server, sent)
        return response
    }

    /// Opens a stream at one server.
    func open(
        _ request: APIRequest,
        at server: Int,
        until deadline: Timing.Instant
    ) async throws(RoostError) -> OpenResponse {
        try await exchange(request, at: server, until: deadline) { $0 }
    }

    private func exchange<Value: Sendable>(
        _ request: APIRequest,
        at server: Int,
        until deadline: Timing.Instant,
        read: @escaping @Sendable (OpenResponse) async throws -> Value
    ) async throws(RoostError) -> Value {
        guard !Task.isCancelled else { throw .cancellation }
        let expiry = Trigger()
        let cancelTimer = timing.schedule(deadline) { expiry.fire() }
        let due = timing.now() + request.wait
        // A write goes on waiting for a server that hangs, but the next ones need not follow it.
        let cancelAvoidance =
            request.effect == .write
            ? timing.schedule(due + ClientLimits.firstAttempt) { self.avoid(server) } : nil
        defer {
            cancelTimer()
            cancelAvoidance?()
            // A caller with short deadlines of its own would otherwise never leave such a server.
            if Task.isCancelled, timing.now() > due + ClientLimits.slowResponse { avoid(server) }
        }
        do {
            return try await expiry.cancelling(isolation: nil) {
                try await read(try await self.execute(request, at: server))
            }
        } catch var refusal as RoostError {
            // Even "No cluster leader" may concern an entry that the next leader commits.
            // A transaction is also applied if its response is refused for its length.
            let isOfServer = (refusal.status ?? 0) >= 500 && refusal.code != .denied
            refusal.mayHaveHappened =
                request.effect == .write && (isOfServer || refusal.status == 408)
            throw refusal
        } catch {
            let cause = expiry.hasFired ? HTTPClientError.deadlineExceeded : error
            var failure = failure(cause, at: server, what: request.what)
            failure.mayHaveHappened =
                request.effect == .write && !ConnectionFailure.isBeforeSending(error)
            throw failure
        }
    }

    private func execute(_ request: APIRequest, at server: Int) async throws -> OpenResponse {
        let (endpoint, transport) = servers[server]
        let open = try await transport.execute(
            endpoint.httpRequest(for: request),
            lane: request.lane
        )
        hasResponded.store(true, ordering: .relaxed)
        if request.accepts(open.http.status.code) { return open }
        defer { withExtendedLifetime(open) {} }
        let refusal = try await APIResponse(collecting: open.http)
        throw RoostError(status: refusal.status, text: refusal.text, what: request.what)
    }

    /// The error for a connection that has failed.
    func failure(_ cause: any Error, at server: Int, what: String) -> RoostError {
        if Task.isCancelled { return .cancellation }
        let address = servers[server].endpoint.address.text
        var reason = ConnectionFailure.reason(of: cause)
        if ConnectionFailure.isOfCertificate(cause) {
            reason = "its certificate is not trusted; check tls.caFile and tls.serverName"
        }
        if reason.contains(/ALERT_(CERTIFICATE_REQUIRED|BAD_CERTIFICATE)/) {
            reason = "it requires a valid client certificate; set tls.certificateFile and keyFile"
        }
        if ConnectionFailure.isQueueTimeout(cause) { reason += ", or watchesMax is reached" }
        let message = "\(what) failed: no response from \(address) (\(reason))"
        return RoostError(
            cause is NIOTooManyBytesError ? .refused : .unavailable,
            message,
            cause: cause
        )
    }

    /// Turns new requests away from a server that has failed, and returns the next one.
    func leave(_ server: Int, after error: RoostError) -> Int {
        logger.debug("request failed", metadata: error.metadata)
        if !ConnectionFailure.isQueueTimeout(error.cause) { avoid(server) }
        return (server + 1) % count
    }

    private func avoid(_ server: Int) {
        let next = (server + 1) % count
        _ = preference.compareExchange(expected: server, desired: next, ordering: .relaxed)
    }

    func firstAllowance(in lane: APIRequest.Lane) -> Duration {
        let time = lane == .urgent ? ClientLimits.firstUrgentAttempt : ClientLimits.firstAttempt
        return count == 1 ? time * ClientLimits.singleServerFactor : time
    }

    /// No pause within a round of all servers. Its random part keeps clients from acting in step.
    func pause(afterFailures failureCount: Int) -> Duration {
        guard failureCount.isMultiple(of: count) else { return .zero }
        let doubled = ClientLimits.firstPause * (1 << min(failureCount / count - 1, 16))
        return min(doubled, ClientLimits.pauseMax) * Double.random(in: 0.5...1)
    }

    /// Pauses if a scope or sequence should go on after the error, and throws it otherwise. If no
    /// server has ever responded, the configuration is probably wrong.
    func waitOut(_ error: RoostError) async throws(RoostError) {
        guard error.code == .unavailable, hasResponded.load(ordering: .relaxed) else { throw error }
        logger.warning("no server is available; retrying", metadata: error.metadata)
        try await timing.sleep(for: ClientLimits.pauseMax)
    }

    /// Repeats `body` until an outage has passed.
    func outlastingOutages<Value>(_ body: () async throws -> Value) async throws -> Value {
        while true {
            do { return try await body() } catch let error as RoostError {
                try await waitOut(error)
            }
        }
    }
}

extension RoostError {
    /// The message is quoted, because names and responses in it may have line breaks.
    var metadata: Logger.Metadata { ["error": "\(message.debugDescription)"] }
}
