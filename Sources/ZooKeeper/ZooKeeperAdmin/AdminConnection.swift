import HTTP
import LogCommands
package import NIOCore
import NIOHTTP1
import Synchronization

/// One of the two ports.
package final class AdminPort: Sendable {
    private let respond: @Sendable (PortRequest) async -> PortAction
    private let connectionCount = Atomic(0)

    private init(respond: @escaping @Sendable (PortRequest) async -> PortAction) {
        self.respond = respond
    }

    /// - Parameter sources: asked at each request.
    package static func commands(
        at path: String,
        sources: @escaping @Sendable () -> AdminSources
    ) -> AdminPort {
        AdminPort { await CommandRouter(path: path, sources: sources()).respond(to: $0) }
    }

    package static func metrics(sources: @escaping @Sendable () -> AdminSources) -> AdminPort {
        let page = MetricsPage()
        return AdminPort { .respond(await page.respond(to: $0, from: sources())) }
    }

    /// Adds the handlers to an accepted channel, on its loop.
    package func serve(_ channel: any Channel) throws {
        let count = connectionCount.add(1, ordering: .relaxed).newValue
        channel.closeFuture.whenComplete { [self] _ in
            connectionCount.subtract(1, ordering: .relaxed)
        }
        guard count <= AdminLimits.connectionsMax else { return channel.close(promise: nil) }
        let pipeline = channel.pipeline.syncOperations
        try pipeline.configureHTTPServerPipeline()
        try pipeline.addHandler(AdminConnection(respond: respond))
    }
}

/// The body of a request. The socket is read only as fast as the pieces are taken.
package struct RequestBody: Sendable {
    fileprivate let channel: any Channel
    fileprivate let connection: NIOLoopBound<AdminConnection>

    /// Nil at its end. For one caller at a time.
    package func next() async throws(AdminFailure) -> [UInt8]? {
        let timeout = channel.closeLater()
        defer { timeout.cancel() }
        let piece = channel.eventLoop.flatSubmit { connection.value.nextPiece(on: channel) }
        do { return try await piece.get() } catch {
            throw AdminFailure(status: 400, "the request's body is incomplete")
        }
    }

    /// Closing a socket with unread bytes would reset it, and lose the response.
    fileprivate func drop() async throws(AdminFailure) {
        let timeout = channel.closeLater()
        defer { timeout.cancel() }
        while try await next() != nil { continue }
    }
}

struct PortRequest: Sendable {
    let method: String
    let path: String
    let query: Substring
    let authorization: String?
    let client: ClientAddress
    let body: RequestBody

    func parameter(_ name: String) -> String? {
        let pair = query.split(separator: "&").first { $0.hasPrefix(name + "=") }
        return pair.map { String($0.dropFirst(name.count + 1)) }
    }

    /// The response to another method, as Jetty's.
    func refusal(unless methods: [String]) -> Response? {
        guard !methods.contains(method) else { return nil }
        var response = Response(status: ["OPTIONS": 200, "TRACE": 403][method] ?? 405)
        let allowed = (methods + ["OPTIONS"]).joined(separator: ", ")
        response.head.fields.append(HeaderField("Allow", allowed))
        return response
    }
}

/// What a port sends. Of a head it sends the status and `fields`, and none of Go's headers.
enum PortAction: Sendable {
    case respond(Response)
    /// The body is the snapshot's file, which is read in pieces.
    case download(AdminSnapshot, ResponseHead)
}

extension Response {
    init(status: Int, type: String = "text/plain", text: String = "") {
        self.init(head: ResponseHead(status: status), body: Array(text.utf8))
        head.fields = [HeaderField("Content-Type", type), .noSniffing]
    }
}

/// Serves one request, and closes.
private final class AdminConnection: ChannelInboundHandler {
    typealias InboundIn = HTTPServerRequestPart

    private let respond: @Sendable (PortRequest) async -> PortAction
    private var isComplete = false
    private var held: [UInt8] = []
    private var waiter: EventLoopPromise<[UInt8]?>?
    private var timeout: Scheduled<Void>?

    init(respond: @escaping @Sendable (PortRequest) async -> PortAction) {
        self.respond = respond
    }

    func handlerAdded(context: ChannelHandlerContext) { timeout = context.channel.closeLater() }

    func handlerRemoved(context: ChannelHandlerContext) {
        timeout?.cancel()
        waiter.take()?.fail(ChannelError.eof)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event as? ChannelEvent == .inputClosed, !isComplete { context.close(promise: nil) }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !isComplete else { return }
        switch unwrapInboundIn(data) {
        case .head(let head):
            timeout?.cancel()
            if head.headers.first(name: "Expect")?.lowercased() == "100-continue" {
                let permission = HTTPResponseHead(version: .http1_1, status: .continue)
                context.writeAndFlush(NIOAny(HTTPServerResponsePart.head(permission)), promise: nil)
            }
            begin(head, on: context.channel)
        case .body(let bytes): held += bytes.readableBytesView
        case .end: isComplete = true
        }
        deliver(on: context.channel)
    }

    func nextPiece(on channel: any Channel) -> EventLoopFuture<[UInt8]?> {
        guard channel.isActive else { return channel.eventLoop.makeFailedFuture(ChannelError.eof) }
        let promise = channel.eventLoop.makePromise(of: [UInt8]?.self)
        waiter = promise
        deliver(on: channel)
        return promise.futureResult
    }

    private func deliver(on channel: any Channel) {
        if isComplete || !held.isEmpty, let promise = waiter.take() {
            let piece = exchange(&held, with: [])
            promise.succeed(piece.isEmpty ? nil : piece)
        }
        channel.setOption(.autoRead, value: held.count < AdminLimits.pieceBytes)
            .whenFailure { _ in channel.close(promise: nil) }
    }

    private func begin(_ head: HTTPRequestHead, on channel: any Channel) {
        let path = head.uri.prefix { $0 != "?" }
        let remote = channel.remoteAddress
        let request = PortRequest(
            method: head.method.rawValue,
            path: String(path),
            query: head.uri.dropFirst(path.count + 1),
            authorization: head.headers.first(name: "Authorization"),
            client: ClientAddress(text: remote?.ipAddress, port: remote?.port),
            body: RequestBody(
                channel: channel,
                connection: NIOLoopBound(self, eventLoop: channel.eventLoop)
            )
        )
        // A response that fails is cut short, which its length shows.
        channel.eventLoop.makeFutureWithTask { [respond] in
            let action = await respond(request)
            try await request.body.drop()
            try await channel.perform(action, hasBody: request.method != "HEAD")
        }.whenComplete { _ in channel.close(promise: nil) }
    }
}

extension Channel {
    fileprivate func closeLater() -> Scheduled<Void> {
        eventLoop.scheduleTask(in: .seconds(AdminLimits.timeoutSeconds)) {
            self.close(promise: nil)
        }
    }

    fileprivate func perform(_ action: PortAction, hasBody: Bool) async throws {
        switch action {
        case .respond(let response):
            try await send(response.head, bodyBytes: response.body.count)
            if hasBody { try await send(.body(.byteBuffer(ByteBuffer(bytes: response.body)))) }
        case .download(let file, let head):
            try await send(head, bodyBytes: file.byteCount)
            if hasBody { try await send(contentsOf: file) }
        }
        try await send(.end(nil))
    }

    private func send(_ head: ResponseHead, bodyBytes: Int) async throws {
        var headers = HTTPHeaders(head.fields.map { ($0.name, $0.value) })
        headers.add(name: "Content-Length", value: "\(bodyBytes)")
        headers.add(name: "Connection", value: "close")
        let status = HTTPResponseStatus(statusCode: head.status)
        try await send(.head(.init(version: .http1_1, status: status, headers: headers)))
    }

    private func send(contentsOf file: AdminSnapshot) async throws {
        for start in stride(from: 0, to: file.byteCount, by: AdminLimits.pieceBytes) {
            let piece = try await file.read((start..<file.byteCount).prefix(AdminLimits.pieceBytes))
            try await send(.body(.byteBuffer(ByteBuffer(bytes: piece))))
        }
    }

    private func send(_ part: HTTPServerResponsePart) async throws {
        let timeout = closeLater()
        defer { timeout.cancel() }
        try await writeAndFlush(part).get()
    }
}
