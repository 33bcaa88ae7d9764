import DNSServer
import NIOCore
import NIOPosix

/// A client that asks over TCP: messages with two bytes of length before each (RFC 1035, 4.2.2).
/// Each query goes to a server over TCP too, one at a time, and to the next one if it does not
/// answer.
final class DNSStream: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let agent: AgentLoop
    private let servers: DNSServers
    private let limits: AgentLimits
    private var context: ChannelHandlerContext?
    private var intake = ByteBuffer()
    /// The query in work.
    private var query: (message: ByteBuffer, question: DNSQuestion)?
    private var asked: [SocketAddress] = []
    /// The connection to a server; kept for the next query.
    private var upstream: (server: SocketAddress, channel: any Channel)?
    private var timeout: Scheduled<Void>?
    private var isInputClosed = false

    init(_ agent: AgentLoop) {
        self.agent = agent
        servers = agent.dnsServers
        limits = agent.configuration.limits
    }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        closeWhenIdle()
    }

    func handlerRemoved(context: ChannelHandlerContext) { end() }

    func channelInactive(context: ChannelHandlerContext) {
        end()
        context.fireChannelInactive()
    }

    private func end() {
        timeout?.cancel()
        context = nil
        query = nil
        upstream?.channel.close(promise: nil)
        upstream = nil
    }

    private func closeWhenIdle() {
        timeout?.cancel()
        timeout = agent.pool.after(limits.dnsIdleMilliseconds) { [weak self] in
            self?.context?.close(promise: nil)
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event as? ChannelEvent == .inputClosed {
            isInputClosed = true
            if query == nil { context.close(promise: nil) }
        }
        context.fireUserInboundEventTriggered(event)
    }

    // MARK: Queries

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var bytes = unwrapInboundIn(data)
        intake.writeBuffer(&bytes)
        // A client with so much unanswered asks without listening.
        if intake.readableBytes > 2 * Int(UInt16.max) { return context.close(promise: nil) }
        next()
    }

    private func next() {
        guard query == nil, let context else { return }
        guard let message = intake.readMessage() else {
            if intake.readableBytes == 0 { intake = ByteBuffer() }
            return isInputClosed ? context.close(promise: nil) : closeWhenIdle()
        }
        guard let question = DNSQuestion(message), !question.isResponse else {
            return context.close(promise: nil)
        }
        agent.counts.dnsQueries += 1
        query = (message, question)
        asked = []
        if !forward(after: nil) { ask() }
    }

    /// False if the query is not for recursors.
    private func forward(after response: ByteBuffer?) -> Bool {
        guard let query, let forwarder = agent.forwarder else { return false }
        // Nothing more is expected of a server.
        asked = []
        timeout?.cancel()
        return forwarder.forward(query.message, after: response, by: .stream) { [weak self] in
            self?.respond($0)
        }
    }

    private func ask() {
        guard let query else { return }
        let isOver = asked.count >= limits.dnsAttemptsMax
        let kept = upstream.flatMap { asked.isEmpty && servers.mayAsk($0.server) ? $0.server : nil }
        guard !isOver, let server = kept ?? servers.next(after: asked) else {
            agent.counts.unansweredDNSQueries += 1
            return answer(DNSQuestion.failure(of: query.message))
        }
        asked.append(server)
        timeout?.cancel()
        // Longer than over UDP: nothing is lost here, and a server may have to ask others.
        let pause = limits.dnsMilliseconds << (asked.count + 2)
        timeout = agent.pool.after(pause) { [weak self] in self?.failed(server) }
        if let upstream, upstream.server == server, upstream.channel.isActive {
            return send(query.message, upstream.channel)
        }
        connect(server)
    }

    private func connect(_ server: SocketAddress) {
        upstream?.channel.close(promise: nil)
        upstream = nil
        let connecting = ClientBootstrap(group: agent.eventLoop)
            .connectTimeout(.milliseconds(limits.connectMilliseconds))
            .connect(to: server)
        connecting.assumeIsolated().whenComplete { [weak self] result in
            guard case .success(let channel) = result else {
                self?.failed(server)
                return
            }
            // Another server is asked by now, or the client has gone.
            guard let self, let query = self.query, asked.last == server else {
                return channel.close(promise: nil)
            }
            let reader = DNSStreamReader { [weak self] message in
                self?.received(message, from: server)
            }
            do {
                try channel.pipeline.syncOperations.addHandler(reader)
            } catch { return failed(server) }
            upstream = (server, channel)
            send(query.message, channel)
        }
    }

    private func send(_ message: ByteBuffer, _ channel: any Channel) {
        var framed = ByteBuffer()
        framed.writeMessage(message)
        channel.writeAndFlush(framed, promise: nil)
    }

    private func failed(_ server: SocketAddress) {
        guard query != nil, asked.last == server else { return }
        servers.failed(server)
        let lost = upstream.take()
        ask()
        lost?.channel.close(promise: nil)
    }

    // MARK: Responses

    /// - Parameter message: nil: the server has closed the connection.
    private func received(_ message: ByteBuffer?, from server: SocketAddress) {
        guard let message else {
            if upstream?.server == server { upstream = nil }
            return failed(server)
        }
        guard let query, !asked.isEmpty, let response = DNSQuestion(message),
            response.answers(query.question, id: query.question.id)
        else { return }
        servers.responded(server)
        answer(message)
    }

    private func answer(_ message: ByteBuffer) {
        if !forward(after: message) { respond(message) }
    }

    private func respond(_ message: ByteBuffer) {
        query = nil
        var framed = ByteBuffer()
        framed.writeMessage(message)
        context?.writeAndFlush(wrapOutboundOut(framed), promise: nil)
        next()
    }
}

/// Reads a server's messages.
private final class DNSStreamReader: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let receive: (ByteBuffer?) -> Void
    private var intake = ByteBuffer()

    init(_ receive: @escaping (ByteBuffer?) -> Void) {
        self.receive = receive
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var bytes = unwrapInboundIn(data)
        intake.writeBuffer(&bytes)
        while let message = intake.readMessage() { receive(message) }
        if intake.readableBytes == 0 { intake = ByteBuffer() }
    }

    func channelInactive(context: ChannelHandlerContext) {
        receive(nil)
        context.fireChannelInactive()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }
}

extension ByteBuffer {
    /// Nil: it is not complete.
    fileprivate mutating func readMessage() -> ByteBuffer? {
        guard let length: UInt16 = getInteger(at: readerIndex),
            readableBytes >= 2 + Int(length)
        else { return nil }
        moveReaderIndex(forwardBy: 2)
        return readSlice(length: Int(length))
    }

    fileprivate mutating func writeMessage(_ message: ByteBuffer) {
        writeInteger(UInt16(truncatingIfNeeded: message.readableBytes))
        writeImmutableBuffer(message)
    }
}
