import AgentAPI
import AgentState
import Audit
import Bytes
import ClusterOverview
import ConsulAudit
import ConsulProtocol
import HTTP
import IPAddresses
import JSON
import LogCommands
import Multiplexing
import NIOCore
import WebConsole

/// A program's connection. Its requests are handled in order, one at a time: by the agent itself,
/// or by a server, whose response is passed on as it arrives.
final class ClientConnection: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private enum Phase {
        /// Between requests, or within one.
        case receiving
        /// The agent works on its response.
        case working
        case passing(PassedRequest)
        case closing
    }

    private let agent: AgentLoop
    private var context: ChannelHandlerContext?
    private var phase = Phase.receiving
    private var reader: RequestReader
    private var intake = ByteBuffer()
    /// The head of the current request.
    private var head: RequestHead?
    private var isReading = true
    private var isProcessing = false
    /// Of the response that is being passed on.
    private var style = ResponseStyle()
    /// Whether no further request follows: the client has closed its side, or the agent stops.
    private var isLast = false
    private var isPretty = false
    private var mayWrite = true
    /// Names the client to servers.
    private var clientLine: [UInt8] = []
    /// When the request that is being received began, or the client stopped to read; monotonic.
    private var receivingSince: Int64?
    private var stalledSince: Int64?
    /// What the channel held at the last check of a client that did not read.
    private var stalledBytes = 0
    private var local: LocalExchange?
    /// The read that is being passed on.
    private var passedRead: ClientRequest?

    init(_ agent: AgentLoop) {
        self.agent = agent
        reader = RequestReader(agent.configuration.limits)
    }

    // MARK: Channel

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        let address = context.remoteAddress
        let client = ClientAddress(text: address?.ipAddress, port: address?.port)
        clientLine = ClientField.line(of: client)
        let writers = agent.configuration.writers
        // A Unix socket has no address: its permissions decide.
        if !writers.isEmpty, context.localAddress?.pathname == nil {
            mayWrite = writers.contains { $0.contains(client.ip) }
        }
        if !agent.admit(self) { context.close(promise: nil) }
    }

    func handlerRemoved(context: ChannelHandlerContext) { end() }

    func channelInactive(context: ChannelHandlerContext) {
        end()
        context.fireChannelInactive()
    }

    private func end() {
        agent.remove(self)
        local.take()?.cancel()
        if case .passing(let exchange) = phase { exchange.cancel() }
        phase = .closing
        intake = ByteBuffer()
        context = nil
    }

    func close() { context?.close(promise: nil) }

    /// Closes after the response that is due; at once if there is none, or if it waits for a
    /// change.
    func retire() {
        isLast = true
        if let pump = local?.pump { return pump.end(because: "the connection is being closed") }
        if case .passing(let exchange) = phase, exchange.isStream { return close() }
        if isIdle || head?.isWaiting == true { close() }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var bytes = unwrapInboundIn(data)
        if intake.readableBytes == 0 { intake = bytes } else { intake.writeBuffer(&bytes) }
        process()
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event as? ChannelEvent == .inputClosed {
            // A client that went away looks the same, so that a read that waits is given up.
            retire()
        }
        context.fireUserInboundEventTriggered(event)
    }

    private var isIdle: Bool { if case .receiving = phase { true } else { false } }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        let isWritable = context.channel.isWritable
        stalledSince = isWritable ? nil : agent.now().monotonic
        if case .passing(let exchange) = phase { exchange.setReading(isWritable) }
        if isWritable, isIdle { process() }
        context.fireChannelWritabilityChanged()
    }

    /// Closes the connection of a client that sends or reads too slowly.
    func checkProgress(now: Int64) {
        let limits = agent.configuration.limits.http
        if let since = receivingSince, now - since > limits.requestMillisecondsMax { close() }
        if stalledSince != nil {
            let bytes = (try? context?.channel.syncOptions?.getOption(.bufferedWritableBytes)) ?? 0
            if bytes < stalledBytes { stalledSince = now }
            stalledBytes = bytes
        }
        if let since = stalledSince, now - since > 2 * limits.stalledWriteMillisecondsMax {
            close()
        }
    }

    // MARK: Requests

    /// A response that is there at once calls it again, and leaves the next request to the loop.
    private func process() {
        guard !isProcessing else { return }
        isProcessing = true
        defer { isProcessing = false }
        while takesRequests {
            do {
                switch try reader.next(&intake) {
                case .none: return awaitMore()
                case .expectsContinue: write("HTTP/1.1 100 Continue\r\n\r\n")
                case .request(let request): begin(request)
                }
            } catch let error as RequestHeadError {
                return refuse(
                    "HTTP/1.1 \(error.status)\r\nContent-Type: text/plain; charset=utf-8\r\n"
                        + "Connection: close\r\n\r\n\(error.status)"
                )
            } catch {
                head = nil
                return respond(.text(500, "\(error)"), closes: true)
            }
        }
        if case .passing(let exchange) = phase { sendBody(to: exchange) }
        limitReading()
    }

    /// Not while the client leaves responses unread.
    private var takesRequests: Bool { isIdle && context?.channel.isWritable == true }

    private func awaitMore() {
        let isPartial = reader.isReceiving || intake.readableBytes > 0
        if !isPartial { intake = ByteBuffer() }
        receivingSince = isPartial ? receivingSince ?? agent.now().monotonic : nil
        if isLast { return close() }
        limitReading()
    }

    /// Pipelined requests wait in the socket when there are too many.
    private func limitReading() {
        let limit = agent.configuration.limits.pipelinedBytesMax
        let wanted = takesRequests || intake.readableBytes <= limit
        guard wanted != isReading, let context else { return }
        isReading = wanted
        // It fails only if the channel is closed.
        try? context.channel.syncOptions?.setOption(.autoRead, value: wanted)
    }

    private func begin(_ request: ClientRequest) {
        receivingSince = nil
        head = request.head
        if let own = agent.configuration.site.response(to: request.head, isSecure: false) {
            return respond(own, closes: !request.isWhole)
        }
        guard mayWrite || request.isRead else {
            beginAudit(request, as: nil)?.finish(status: 403)
            return respond(.text(403, ErrorTexts.restricted), closes: !request.isWhole)
        }
        switch Destination(of: request) {
        case .server: pass(request)
        case .router(let response): respond(response, closes: !request.isWhole)
        case .agent where !request.isWhole:
            respond(.text(413, "Request body too large"), closes: true)
        case .agent(let own, let token):
            serve(own, token: token, content: request.content, audit: beginAudit(request, as: own))
        }
    }

    private func beginAudit(_ request: ClientRequest, as own: AgentRequest?) -> RequestAudit? {
        guard let log = agent.configuration.audit else { return nil }
        return .begin(request, as: own, from: context?.remoteAddress, log: log)
    }

    private func serve(
        _ request: AgentRequest,
        token: ByteString,
        content: ByteBuffer,
        audit: RequestAudit?
    ) {
        agent.counts.local += 1
        isPretty = request.parameters.has("pretty")
        phase = .working
        let exchange = LocalExchange(request, token: token, agent: agent, audit: audit)
        exchange.client = self
        local = exchange
        let response = exchange.start(content: content) { [weak self] response in
            self?.local = nil
            self?.respond(response)
            self?.process()
        }
        guard let response else { return }
        local = nil
        respond(response)
    }

    // MARK: Streams of the agent

    private var isChunked: Bool { head?.isVersion10 == false }

    func begin(_ stream: AgentStream) {
        context?.channel.limitUnsentBytes(to: agent.configuration.limits.http.changePieceBytesMax)
        write(Response(head: stream.head(isChunked: isChunked, isVersion10: !isChunked)))
        context?.flush()
    }

    /// - Parameter written: called when the socket has the bytes.
    func send(piece: [UInt8], written: @escaping () -> Void) {
        context?.writeAndFlush(wrapOutboundOut(framed(piece))).assumeIsolated()
            .whenSuccess { written() }
    }

    func endStream(with piece: [UInt8]) {
        local.take()?.cancel()
        var bytes = framed(piece)
        if isChunked { bytes.writeString("0\r\n\r\n") }
        context?.write(wrapOutboundOut(bytes), promise: nil)
        finish(closes: true)
    }

    private func framed(_ piece: [UInt8]) -> ByteBuffer {
        guard isChunked else { return ByteBuffer(bytes: piece) }
        var chunk = ByteBuffer(string: "\(String(piece.count, radix: 16))\r\n")
        chunk.writeBytes(piece)
        chunk.writeString("\r\n")
        return chunk
    }

    // MARK: Requests for servers

    private func pass(_ request: ClientRequest) {
        var forwarded = ForwardedRequest(
            node: agent.state.node,
            token: agent.tokens.fallback,
            clientLine: clientLine
        )
        if forwarded.createsOwnSession(request) {
            if let reason = agent.tenure.refusal { return respond(.text(409, reason)) }
            forwarded.claim = agent.claim
        }
        let limits = agent.pool.limits
        let sent = forwarded.serverRequest(of: request, limits: limits)
        let exchange = PassedRequest(sent, pool: agent.pool) { [weak self] event in
            self?.received(event)
        }
        phase = .passing(exchange)
        passedRead = request.isRead && request.isWhole ? request : nil
        if let read = SharedRead(request.head, forwarded: sent.head, limits: limits.http) {
            return exchange.start(as: read)
        }
        exchange.start()
        if exchange.isStream {
            context?.channel.limitUnsentBytes(to: limits.http.changePieceBytesMax)
        }
        if request.isRead { agent.poller.requestSent() }
    }

    /// Sends what has come of a long body, as fast as the server takes it.
    private func sendBody(to exchange: PassedRequest) {
        do throws(AgentError) {
            while exchange.isWritable, let piece = try reader.nextPiece(&intake) {
                exchange.send(piece, isLast: reader.hasEnded)
            }
        } catch {
            exchange.cancel()
            respond(.text(500, "\(error)"), closes: true)
        }
    }

    private func received(_ event: ServerExchange.Event) {
        guard let context, case .passing(let exchange) = phase else { return }
        switch event {
        case .head(let fields, let framing, let bytes):
            agent.poller.responseBegan()
            if framing.status == 500, serveInstead(of: exchange) { return }
            if let head { begin(fields, framing, bytes: bytes, for: head) }
        case .body(let piece):
            guard piece.isContent || !style.dropsChunks else { return }
            context.write(wrapOutboundOut(piece.bytes), promise: nil)
        case .pause: context.flush()
        case .writable:
            sendBody(to: exchange)
            limitReading()
        case .end(let isKeptAlive):
            agent.counts.passed += 1
            // The rest of a body that the server did not want would look like a request.
            finish(closes: !isKeptAlive || !style.isKeptAlive || !reader.hasEnded)
            process()
        case .failed(_, isBegun: true):
            agent.counts.failed += 1
            context.close(promise: nil)
        case .failed(let error, isBegun: false):
            if serveInstead(of: exchange) { return }
            agent.counts.failed += 1
            respond(failure("\(error)"), closes: !reader.hasEnded)
            process()
        }
    }

    /// The response if no server has given one. The overview is there to tell of just that.
    private func failure(_ reason: String) -> Response {
        guard let head, head.method == "GET",
            head.target.prefix(while: { $0 != UInt8(ascii: "?") }).elementsEqual(Overview.path.utf8)
        else { return .text(500, reason) }
        return .json(Overview.withoutServers(reason: reason).json)
    }

    /// - Returns: false unless the agent has an answer of its own to what the servers failed at.
    private func serveInstead(of exchange: PassedRequest) -> Bool {
        guard let request = passedRead.take(),
            case .agent(let own, let token) = Destination(of: request, isUnanswered: true)
        else { return false }
        exchange.cancel()
        serve(own, token: token, content: request.content, audit: beginAudit(request, as: own))
        process()
        return true
    }

    private func begin(
        _ fields: HeadFields,
        _ framing: ResponseFraming,
        bytes: ByteBuffer,
        for request: RequestHead
    ) {
        if request.method != "GET" { forgetResults(after: request, status: framing.status) }
        style = ResponseStyle(request, framing, isRequestEnded: reader.hasEnded)
        let fitted = style.fitting(fields)
        let headers = agent.configuration.responseHeaders
        let head =
            headers.isEmpty
            ? fitted.map { ByteBuffer(bytes: $0.bytes) } ?? bytes
            : (fitted ?? fields).adding(headers)
        context?.write(wrapOutboundOut(head), promise: nil)
    }

    /// The client may look for the effect of its write at once.
    private func forgetResults(after request: RequestHead, status: Int) {
        let target = request.target
        let isRestore = target.starts(with: "/v1/snapshot".utf8)
        if status == 200, isRestore || request.changesRights { agent.pool.cache.removeAll() }
        if isRestore || target.starts(with: "/v1/catalog/".utf8)
            || target.starts(with: "/v1/txn".utf8)
        {
            agent.dns?.catalogChanged()
        }
    }

    // MARK: Responses

    private func write(_ text: String) {
        context?.writeAndFlush(wrapOutboundOut(ByteBuffer(string: text)), promise: nil)
    }

    private func refuse(_ text: String) {
        write(agent.configuration.responseHeaders.added(to: text))
        finish(closes: true)
    }

    private func respond(_ response: Response, closes: Bool = false) {
        var response = response
        if isPretty, response.head.content == .json {
            response.body = JSONIndent.indented(response.body)
        }
        isPretty = false
        response.head.isVersion10 = head?.isVersion10 ?? false
        let isKeptAlive = !closes && head?.isKeptAlive ?? false
        response.head.connection =
            !isKeptAlive ? .close : response.head.isVersion10 ? .keepSaid : .keep
        write(response)
        finish(closes: !isKeptAlive)
    }

    private func write(_ response: Response) {
        var writer = ByteWriter(reserving: 512 + response.body.count)
        response.head.write(
            to: &writer,
            bodyBytes: response.body.count,
            date: agent.date,
            headers: agent.configuration.responseHeaders,
            defaultPolicy: agent.configuration.defaultPolicy
        )
        if head?.method != "HEAD" { writer.append(response.body) }
        context?.write(wrapOutboundOut(ByteBuffer(bytes: writer.bytes)), promise: nil)
    }

    /// The response is complete: the next request may follow.
    private func finish(closes: Bool) {
        guard let context else { return }
        (head, passedRead) = (nil, nil)
        guard closes || isLast else {
            context.flush()
            phase = .receiving
            return
        }
        phase = .closing
        // Closing at once would reset the connection if the client still sends, and lose the
        // response.
        let channel = context.channel
        context.writeAndFlush(wrapOutboundOut(ByteBuffer())).whenComplete { _ in
            channel.close(mode: .output, promise: nil)
        }
        let linger = agent.configuration.limits.http.lingerMilliseconds
        agent.pool.after(linger) { channel.close(promise: nil) }
    }
}

extension RequestHead {
    /// Whether it is an operator's change of what existing tokens allow. A logout is not: any
    /// program could empty the cache with it, and the servers end its token's queries.
    fileprivate var changesRights: Bool {
        guard method == "PUT" || method == "DELETE" else { return false }
        let path = target.prefix { $0 != UInt8(ascii: "?") }
        let words = path.split(separator: UInt8(ascii: "/"))
            .map { String(decoding: $0, as: UTF8.self) }
        guard words.count == 4, words.starts(with: ["v1", "acl"]) else { return false }
        return ["token", "policy", "role", "auth-method"].contains(words[2])
    }

    /// Whether it may wait for a change.
    fileprivate var isWaiting: Bool {
        let query = String(decoding: target, as: UTF8.self).split(separator: "?").last ?? ""
        return query.split(separator: "&").contains {
            $0.hasPrefix("index=") || $0.hasPrefix("hash=")
        }
    }
}
