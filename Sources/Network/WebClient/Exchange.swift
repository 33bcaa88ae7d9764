import AsyncHTTPClient
import NIOCore
import NIOHTTP1
import Synchronization

/// One request on a connection, and then the pieces of its response's body. The connection returns
/// to the pool at the end of the body, and is closed if the exchange is dropped before.
final class Exchange: AsyncSequence, AsyncIteratorProtocol, Sendable {
    enum Body {
        case whole(ByteBuffer?)
        case chunked(HTTPClientRequest.Body)
    }

    private let connection: NIOLoopBound<HTTPConnection>
    private let origin: Origin
    /// The longest pause within the body.
    private let silence: TimeAmount?
    /// The turn is given up when the response has ended.
    private let turn: Mutex<ConnectionPool.Turn?>
    private let isReusable = Atomic(false)

    init(
        on connection: NIOLoopBound<HTTPConnection>,
        to origin: Origin,
        turn: ConnectionPool.Turn,
        silence: TimeAmount?
    ) {
        (self.connection, self.origin, self.silence) = (connection, origin, silence)
        self.turn = Mutex(turn)
    }

    deinit { if turn.withLock({ $0 != nil }) { connection.close() } }

    /// Completes the request that the connection has begun.
    /// - Parameters:
    ///   - deadline: when the head of the response must have arrived. Each piece of a streamed
    ///     body postpones it.
    ///   - silence: the longest wait for that head after the request is sent.
    func response(to body: Body, deadline: NIODeadline, silence: TimeAmount?) async throws
        -> HTTPClientResponse
    {
        // A body from a pipe may take longer than the idle timeout, so the deadline replaces it.
        connection.eventLoop.execute { [connection] in connection.value.close(at: deadline) }
        let allowance = deadline - .now()
        let isSent = try await send(body, allowingEachPiece: allowance)
        let end = if case .chunked = body { NIODeadline.now() + allowance } else { deadline }
        let limit = silence.map { Swift.min(.now() + $0, end) } ?? end
        guard case .head(let response) = try await part(until: limit) else {
            throw HTTPParserError.invalidInternalState
        }
        isReusable.store(isSent && response.isKeepAlive, ordering: .relaxed)
        return HTTPClientResponse(
            version: response.version,
            status: response.status,
            headers: response.headers,
            body: .stream(self)
        )
    }

    /// - Returns: false if the server has responded or closed before the last piece.
    private func send(_ body: Body, allowingEachPiece allowance: TimeAmount) async throws -> Bool {
        switch body {
        case .whole(nil): break
        case .whole(let bytes?): return try await write([.body(.byteBuffer(bytes)), .end(nil)])
        case .chunked(let source):
            // The head is sent before the first piece is ready, since servers wait only briefly for
            // it.
            guard try await write([]) else { return false }
            var pieces = source.makeAsyncIterator()
            while let piece = try await pieces.next(isolation: #isolation) {
                connection.eventLoop.execute { [connection] in
                    connection.value.close(at: .now() + allowance)
                }
                guard try await write([.body(.byteBuffer(piece))]) else { return false }
            }
        }
        return try await write([.end(nil)])
    }

    private func write(_ parts: [HTTPClientRequestPart]) async throws -> Bool {
        try await connection.run { [connection] in
            $0.send(parts).map { connection.value.isQuiet }
        }
    }

    private func part(until deadline: NIODeadline?) async throws -> HTTPClientResponsePart {
        try await connection.run {
            $0.close(at: deadline)
            return $0.next()
        }
    }

    func makeAsyncIterator() -> Exchange { self }

    @concurrent func next() async throws -> ByteBuffer? {
        guard turn.withLock({ $0 != nil }) else { return nil }
        do {
            let part = try await part(until: silence.map { .now() + $0 })
            if case .body(let piece) = part { return piece }
        } catch {
            connection.close()
            throw error
        }
        turn.withLock { turn in
            let isKept = isReusable.load(ordering: .relaxed)
            if isKept { turn?.pool.keep(connection, for: origin) } else { connection.close() }
            turn = nil
        }
        return nil
    }
}
