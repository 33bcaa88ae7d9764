import NIOCore

/// Runs a `TunnelHandshake` on a connection to a proxy, and then leaves the pipeline.
final class TunnelOpener: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private var handshake: TunnelHandshake
    private var onEnd: ((CheckError?) -> Void)?

    /// - Parameter onEnd: called once; receives nil if the tunnel is open.
    init(_ handshake: TunnelHandshake, _ onEnd: @escaping (CheckError?) -> Void) {
        self.handshake = handshake
        self.onEnd = onEnd
    }

    func handlerAdded(context: ChannelHandlerContext) { send(handshake.greeting, context) }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard onEnd != nil else { return }
        let bytes = unwrapInboundIn(data)
        do throws(CheckError) {
            switch try handshake.read(bytes.readableBytesSpan) {
            case .wait: return
            case .send(let next): send(next, context)
            case .open:
                context.pipeline.syncOperations.removeHandler(self, promise: nil)
                onEnd.take()?(nil)
            }
        } catch {
            onEnd.take()?(error)
        }
    }

    private func send(_ bytes: [UInt8], _ context: ChannelHandlerContext) {
        context.writeAndFlush(wrapOutboundOut(ByteBuffer(bytes: bytes)), promise: nil)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        onEnd.take()?(CheckError(NetworkErrorText.text(error, call: "read")))
    }

    func channelInactive(context: ChannelHandlerContext) {
        onEnd.take()?(CheckError("unexpected EOF"))
        context.fireChannelInactive()
    }
}
