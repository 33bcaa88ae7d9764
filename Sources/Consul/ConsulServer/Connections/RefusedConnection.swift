import HTTP
import HTTPServing
import NIOCore

struct TooManyRefusals: Error {}

/// Refuses a connection beyond the limit of its address: responds before any request, and closes.
final class RefusedConnection: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let loop: ConsulLoop
    private let response: ByteBuffer
    private var hasResponse = false

    /// The text that newer versions of Consul send; 1.8.7 closes without a response.
    private static let reason =
        "Your IP is issuing too many concurrent connections, please rate limit your calls\n"

    private static let text =
        "HTTP/1.1 429 Too Many Requests\r\nContent-Type: text/plain\r\n"
        + "Content-Length: \(reason.utf8.count)\r\nConnection: close\r\n\r\n\(reason)"

    init(loop: ConsulLoop, headers: ResponseHeaders = .none) {
        self.loop = loop
        response = ByteBuffer(string: headers.added(to: Self.text))
    }

    func handlerAdded(context: ChannelHandlerContext) {
        loop.refusedConnections += 1
        if context.channel.isActive { refuse(context) }
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        loop.refusedConnections -= 1
    }

    func channelActive(context: ChannelHandlerContext) {
        refuse(context)
        context.fireChannelActive()
    }

    /// Input is read and dropped: closing a socket with unread bytes resets it, and the client may
    /// lose the response.
    func channelRead(context: ChannelHandlerContext, data: NIOAny) {}

    private func refuse(_ context: ChannelHandlerContext) {
        guard !hasResponse else { return }
        hasResponse = true
        let written = context.writeAndFlush(wrapOutboundOut(response))
        context.channel.closeLingering(after: written)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event as? ChannelEvent == .inputClosed { context.close(promise: nil) }
        context.fireUserInboundEventTriggered(event)
    }
}
