import NIOCore
import NIOPosix

/// The UDP socket on which an agent asks the servers of one address family. NIO closes it at errors
/// about one datagram, such as a missing route; the next query opens another.
final class UpstreamSocket {
    private let eventLoop: any EventLoop
    private let receive: (AddressedEnvelope<ByteBuffer>) -> Void
    /// Nil while no socket is open or being opened.
    private var channel: EventLoopFuture<any Channel>?

    init(on eventLoop: any EventLoop, receive: @escaping (AddressedEnvelope<ByteBuffer>) -> Void) {
        self.eventLoop = eventLoop
        self.receive = receive
    }

    /// A failure loses the datagram, which the relay repeats.
    func send(_ message: ByteBuffer, to server: SocketAddress) {
        let envelope = AddressedEnvelope(remoteAddress: server, data: message)
        (channel ?? open(isIPv6: server.protocol == .inet6)).whenSuccess {
            $0.writeAndFlush(envelope, promise: nil)
        }
    }

    func close() { channel?.whenSuccess { $0.close(promise: nil) } }

    private func open(isIPv6: Bool) -> EventLoopFuture<any Channel> {
        let reader = NIOLoopBound(
            DatagramReader { [receive] query, _ in receive(query) },
            eventLoop: eventLoop
        )
        let opening = DatagramBootstrap(group: eventLoop)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(reader.value)
                }
            }
            .bind(host: isIPv6 ? "::" : "0.0.0.0", port: 0)
        channel = opening
        opening.flatMap { $0.closeFuture }.assumeIsolated().whenComplete { [weak self] _ in
            self?.channel = nil
        }
        return opening
    }
}

/// Passes on each datagram, with the channel on which it arrived.
final class DatagramReader: ChannelInboundHandler {
    typealias InboundIn = AddressedEnvelope<ByteBuffer>

    private let receive: (AddressedEnvelope<ByteBuffer>, any Channel) -> Void

    init(receive: @escaping (AddressedEnvelope<ByteBuffer>, any Channel) -> Void) {
        self.receive = receive
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        receive(unwrapInboundIn(data), context.channel)
    }

    /// An error is about one datagram, whose sender asks again.
    func errorCaught(context: ChannelHandlerContext, error: any Error) {}
}
