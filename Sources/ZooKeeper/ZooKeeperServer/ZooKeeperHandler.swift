import Listeners
import Logging
import NIOCore

/// The connection as the last handler of its channel's pipeline; TLS goes in front of it.
extension ZooKeeperConnection: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    func handlerAdded(context: ChannelHandlerContext) {
        added(context)
        if context.channel.isActive { opened() }
    }

    func handlerRemoved(context: ChannelHandlerContext) { removed() }

    func channelActive(context: ChannelHandlerContext) {
        opened()
        context.fireChannelActive()
    }

    func channelInactive(context: ChannelHandlerContext) {
        closed()
        context.fireChannelInactive()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var buffer = unwrapInboundIn(data)
        received(&buffer)
    }

    func channelReadComplete(context: ChannelHandlerContext) { readCompleted() }

    func read(context: ChannelHandlerContext) { readRequested() }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event as? ChannelEvent == .inputClosed { inputEnded() }
        context.fireUserInboundEventTriggered(event)
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        writabilityChanged(isWritable: context.channel.isWritable)
        context.fireChannelWritabilityChanged()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        loop.logger.debug(
            "connection failed",
            metadata: ["error": "\(SocketErrorText.text(error))"]
        )
        close()
    }
}
