import Bytes
import NIOCore

/// A request as it is sent to a server.
struct ServerRequest {
    /// With its empty last line, and without the cluster's tag.
    var head: ByteBuffer
    /// The body, or its beginning.
    var body = ByteBuffer()
    /// Whether executing it twice does no harm.
    var isRepeatable: Bool
    /// Whether `body` is all of it.
    var isWhole = true
    /// HEAD, whose response has no body.
    var isOfHead = false
    /// Of the agent itself, for which connections are kept free.
    var isOwn = false
    /// How long each server has to begin its response; nil: for ever, as blocking queries need.
    var timeoutMilliseconds: Int64?
    /// The only server to ask; nil: any.
    var server: HostPort?

    /// The request in one buffer, with one more header before the others.
    func bytes(adding headerLine: [UInt8]) -> ByteBuffer {
        let capacity = head.readableBytes + headerLine.count + body.readableBytes
        var bytes = ByteBufferAllocator().buffer(capacity: capacity)
        let lines = head.readableBytesSpan
        let fieldsStart = (lines.firstOffset(of: UInt8(ascii: "\n")) ?? -1) + 1
        bytes.writeBytes(lines.extracting(0..<fieldsStart))
        bytes.writeBytes(headerLine)
        bytes.writeBytes(lines.extracting(fieldsStart..<lines.byteCount))
        bytes.writeImmutableBuffer(body)
        return bytes
    }
}

/// Decides when a request goes to another server. A request that may have been executed is repeated
/// only if that does no harm.
struct RepeatRule {
    let isRepeatable: Bool
    let isWhole: Bool

    /// After a connection that ended without a response.
    var allowsAfterLoss: Bool { isRepeatable && isWhole }

    /// After a response that another server may not give: 429 says that nothing was executed, and a
    /// server that lost the others, or its state, answers reads with 500.
    func allows(afterStatus status: Int) -> Bool {
        guard isWhole else { return false }
        return status == 429 || status >= 500 && isRepeatable
    }
}

/// A request on its way to a server, and the response on its way back.
final class ServerExchange {
    enum Event {
        case head(HeadFields, ResponseFraming, ByteBuffer)
        case body(BodyPiece)
        /// Nothing more has arrived for now.
        case pause
        case end(isKeptAlive: Bool)
        /// - Parameter isBegun: the response's head was delivered.
        case failed(AgentError, isBegun: Bool)
        /// The server takes more of the request's body.
        case writable
    }

    private enum Progress {
        case unsent
        case sent
        case responding
    }

    private let pool: ServerPool
    private let request: ServerRequest
    private let rule: RepeatRule
    private var receive: ((Event) -> Void)?
    private var progress = Progress.unsent
    private var connection: ServerConnection?
    private var tried: [HostPort] = []
    /// The server whose response was set aside. It is asked again if no other one can be reached.
    private var refusing: HostPort?
    /// Whether the next response counts, whatever it says.
    private var isFinal: Bool
    /// A cluster's tag changes twice at most: when it is learned, and when the cluster gets its ID.
    private var resendsLeft = 2
    /// Servers that said nothing in time. They are at fault if another one answers.
    private var silent: [HostPort] = []
    private var timeout: Scheduled<Void>?
    /// Pieces of the body that came before the connection was there.
    private var waiting = ByteBuffer()

    init(_ request: ServerRequest, pool: ServerPool, receive: @escaping (Event) -> Void) {
        self.request = request
        self.pool = pool
        self.receive = receive
        isFinal = request.server != nil
        rule = RepeatRule(isRepeatable: request.isRepeatable, isWhole: request.isWhole)
    }

    // MARK: Request

    func start() { tryNext(after: .noServer) }

    private func tryNext(after error: AgentError) {
        guard receive != nil else { return }
        guard let server = nextServer() else {
            return finish(.failed(error, isBegun: false))
        }
        tried.append(server)
        open(server)
    }

    private func open(_ server: HostPort) {
        progress = .unsent
        pool.open(server) { [self] result in
            switch result {
            case .success(let connection): begin(on: connection)
            // Connecting does nothing that could be repeated.
            case .failure: tryNext(after: .noServer)
            }
        }
    }

    private func nextServer() -> HostPort? {
        if let server = request.server { return tried.isEmpty ? server : nil }
        if let server = pool.server(after: tried, isOwn: request.isOwn) { return server }
        isFinal = true
        return refusing.take()
    }

    private func begin(on connection: ServerConnection) {
        guard receive != nil else { return pool.release(connection) }
        self.connection = connection
        progress = .sent
        if let milliseconds = request.timeoutMilliseconds {
            timeout = pool.after(milliseconds) { [weak self] in self?.timedOut() }
        }
        let bytes = request.bytes(adding: pool.binding.headerLine)
        connection.begin(bytes, isOfHead: request.isOfHead, for: self)
        if waiting.readableBytes > 0 {
            connection.send(waiting)
            waiting = ByteBuffer()
        }
        receive?(.writable)
    }

    /// Sends the next piece of a long body.
    func send(_ piece: ByteBuffer) {
        if let connection { return connection.send(piece) }
        waiting.writeImmutableBuffer(piece)
    }

    /// Whether the server takes more of the body now.
    var isWritable: Bool { connection?.isWritable ?? false }

    /// Whether the request can go to another server at this moment.
    var isMovable: Bool { progress == .sent && rule.allowsAfterLoss }

    func setReading(_ wanted: Bool) { connection?.setReading(wanted) }

    /// Nobody waits for the response any more.
    func cancel() {
        receive = nil
        timeout?.cancel()
        connection.take()?.close()
    }

    // MARK: Response

    func received(_ part: ResponseReader.Part) {
        switch part {
        case .head(let fields, let framing, let bytes):
            timeout?.cancel()
            if let refusal = ClusterBinding.Refusal(status: framing.status, fields: fields) {
                return handle(refusal)
            }
            if isSetAside(framing) { return }
            progress = .responding
            if let connection { pool.responded(connection.server, unlike: silent) }
            receive?(.head(fields, framing, bytes))
        case .body(let piece): receive?(.body(piece))
        case .end(let isKeptAlive):
            connection = nil
            finish(.end(isKeptAlive: isKeptAlive))
        }
    }

    /// The server has executed nothing, so that a write may be sent again too.
    private func handle(_ refusal: ClusterBinding.Refusal) {
        guard let connection = connection.take() else { return }
        connection.close()
        let server = connection.server
        let isOfOwnCluster = pool.handle(refusal, from: server)
        guard request.isWhole else {
            return finish(.failed(.misdirected(server: server.text), isBegun: false))
        }
        guard isOfOwnCluster, resendsLeft > 0 else { return tryNext(after: .noServer) }
        resendsLeft -= 1
        open(server)
    }

    private func isSetAside(_ framing: ResponseFraming) -> Bool {
        guard !isFinal, rule.allows(afterStatus: framing.status), let connection,
            pool.hasHealthyServer(after: tried, isOwn: request.isOwn)
        else { return false }
        refusing = connection.server
        // One other opinion is enough: an invalid request is refused by all.
        isFinal = true
        self.connection = nil
        connection.close()
        tryNext(after: .noServer)
        return true
    }

    func turnEnded() { receive?(.pause) }

    func becameWritable() { receive?(.writable) }

    /// The connection ended before the response did.
    func lost(_ error: AgentError) {
        timeout?.cancel()
        connection = nil
        switch progress {
        case .responding: finish(.failed(error, isBegun: true))
        case .sent where rule.allowsAfterLoss: tryNext(after: error)
        case .sent, .unsent: finish(.failed(error, isBegun: false))
        }
    }

    private func timedOut() {
        guard progress == .sent, let connection else { return }
        silent.append(connection.server)
        connection.fail(.timedOut(server: connection.server.text))
    }

    private func finish(_ event: Event) {
        timeout?.cancel()
        receive.take()?(event)
    }
}
