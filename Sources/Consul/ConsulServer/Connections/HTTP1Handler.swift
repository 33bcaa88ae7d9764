import ConsulProtocol
import LogCommands
import NIOCore
import Replica

/// The channel of an HTTP/1 connection. It gives its `ConsulConnection` one request at a time;
/// later ones wait in `RequestQueue`, also while the client does not read its responses. No buffer
/// is kept between requests, so a waiting client costs little more than its channel.
final class HTTP1Handler: ChannelDuplexHandler, RemovableChannelHandler {
    typealias InboundIn = RequestPart
    typealias OutboundIn = Never
    typealias OutboundOut = ByteBuffer

    private let connection: ConsulConnection
    private var context: ChannelHandlerContext?
    private var queue = RequestQueue()
    var writer = ResponseWriter()
    /// Whether the bytes of this turn completed any part of a request.
    private var hasNewParts = false
    private var isFlushScheduled = false

    private var loop: ConsulLoop { connection.loop }

    init(loop: ConsulLoop, policy: HTTPPortPolicy) {
        connection = ConsulConnection(loop: loop, policy: policy)
    }

    // MARK: Channel

    func channelActive(context: ChannelHandlerContext) {
        activate(context)
        context.fireChannelActive()
    }

    func handlerAdded(context: ChannelHandlerContext) {
        if context.channel.isActive { activate(context) }
    }

    private func activate(_ context: ChannelHandlerContext) {
        guard self.context == nil else { return }
        connection.client = HTTPClientOrigin(of: context.channel)
        guard loop.connections.socketCount < loop.limits.connectionsMax else {
            connection.logClosing(.tooManyConnections)
            return context.close(promise: nil)
        }
        self.context = context
        connection.open(over: .socket(self))
        connection.phase.awaitHead(since: loop.replica.clock.monotonic())
    }

    func channelInactive(context: ChannelHandlerContext) {
        deactivate()
        context.fireChannelInactive()
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        deactivate()
    }

    private func deactivate() {
        connection.release()
        context = nil
        queue.removeAll()
        _ = writer.take()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        hasNewParts = true
        let part = unwrapInboundIn(data)
        if queue.isEmpty, takesParts { connection.receive(part) } else { queue.append(part) }
    }

    private var takesParts: Bool {
        if let upload = connection.upload { return upload.takesBody }
        let hasRoom = writer.hasRoom(bytesMax: loop.limits.unsentBytesMax)
        return connection.phase.takesParts(hasRoom: hasRoom)
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        // Bytes that completed no part are the beginning of a head.
        if !hasNewParts, queue.isEmpty {
            connection.phase.awaitHead(since: loop.replica.clock.monotonic())
        }
        hasNewParts = false
        connection.endReading()
        writeAtTurnEnd()
        context.fireChannelReadComplete()
    }

    func read(context: ChannelHandlerContext) {
        if queue.allowsReading(partsMax: loop.limits.pipelinedPartsMax) { context.read() }
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        writer.isWritable = context.channel.isWritable
        if !queue.isEmpty, takesParts { scheduleFlush() }
        context.fireChannelWritabilityChanged()
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event as? ChannelEvent == .inputClosed {
            connection.phase.closeInput()
            closeIfFinished()
        }
        context.fireUserInboundEventTriggered(event)
    }

    private func closeIfFinished() {
        guard queue.isEmpty, connection.phase.isInputClosed else { return }
        if connection.phase.isFinished || connection.lacksRestOfUpload { connection.close() }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // The last response may still be on its way.
        if !connection.phase.isClosing { context.close(promise: nil) }
    }

    // MARK: Requests

    var hasQueuedRequests: Bool { !queue.isEmpty }

    /// Handles the requests that have waited for the one in work.
    func receiveQueued() {
        while takesParts, let part = queue.popFirst() { connection.receive(part) }
        connection.endReading()
        writeAtTurnEnd()
        if queue.resumesReading() { context?.read() }
        closeIfFinished()
    }

    /// A blocking query has got its response.
    func unblocked() {
        writeAtTurnEnd()
        if !queue.isEmpty { scheduleFlush() }
    }

    /// Not at once: the caller may have more connections to serve, or may be writing to this one.
    private func scheduleFlush() {
        guard !isFlushScheduled, let context else { return }
        isFlushScheduled = true
        context.eventLoop.assumeIsolated().execute {
            self.isFlushScheduled = false
            self.connection.flush()
        }
    }

    // MARK: Responses

    private func writeAtTurnEnd() {
        if !writer.isEmpty, let slot = connection.slot { loop.replica.wantsTurnEnd(slot) }
    }

    func turnEnded() {
        write()
        if !queue.isEmpty, takesParts { scheduleFlush() }
    }

    func write() {
        guard let context, let bytes = writer.take() else { return }
        context.writeAndFlush(wrapOutboundOut(bytes), promise: nil)
    }

    func write(piece: ByteBuffer, promise: EventLoopPromise<Void>) {
        guard let context else { return promise.fail(ChannelError.ioOnClosedChannel) }
        // The client has taken the piece before, which may have had the same size.
        writer.progress = WriteProgress()
        context.writeAndFlush(wrapOutboundOut(piece), promise: promise)
    }

    var channel: (any Channel)? { context?.channel }

    /// For how long the client has read nothing of its responses.
    func stalledMilliseconds(now: Int64) -> Int64 {
        let bytes = context?.channel.unsentBytes ?? 0
        return writer.progress.stalledMilliseconds(unsentBytes: bytes, now: now)
    }

    /// Closes after the last response is sent.
    func close(whileSending: Bool) {
        queue.removeAll()
        let bytes = writer.take() ?? ByteBuffer()
        guard let context else { return }
        let channel = context.channel
        let written = context.writeAndFlush(wrapOutboundOut(bytes))
        guard whileSending else {
            written.whenComplete { _ in channel.close(promise: nil) }
            return
        }
        channel.closeLingering(after: written, milliseconds: loop.limits.lingerMilliseconds)
    }

    func abort() { context?.close(promise: nil) }
}

extension Channel {
    /// Only a test's channel lacks the option; it holds nothing back.
    var unsentBytes: Int { (try? syncOptions?.getOption(.bufferedWritableBytes)) ?? 0 }

    /// Closes only the output at first: a full close with unread input would reset the connection,
    /// and lose the last response.
    func closeLingering(after written: EventLoopFuture<Void>, milliseconds: Int64) {
        written.flatMap { self.close(mode: .output) }.whenFailure { _ in self.close(promise: nil) }
        eventLoop.scheduleTask(in: .milliseconds(milliseconds)) { self.close(promise: nil) }
    }
}

/// Where the requests of a connection come from.
struct HTTPClientOrigin {
    var address = ClientAddress.none
    /// Whether the client uses the Unix socket, where it has no address.
    var isLocal = false
    var certificate: ClientCertificate?

    init() {}

    init(of channel: any Channel) {
        let remote = channel.remoteAddress
        address = ClientAddress(text: remote?.ipAddress, port: remote?.port)
        isLocal = remote?.protocol == .unix
        certificate = try? channel.pipeline.syncOperations.handler(type: ClientCertificate.self)
    }

    var name: String { RequestTraceInfo.name(of: address, isLocal: isLocal) }
}
