import Bytes
import NIOCore
import NIOHTTP2

/// Sends an HTTP/2 PING, and passes when it is acknowledged.
final class PingRun: ProbeRun {
    private let connection: ServiceConnection
    private var isConnected = false

    init(_ plan: CheckPlan, _ context: ProbeContext, _ address: HostPort, isSecured: Bool) {
        let tls = isSecured ? TLSChoice(plan, applicationProtocol: "h2") : nil
        connection = ServiceConnection(context, to: address, tls)
        super.init(plan, context)
    }

    override func begin() {
        connection.open(until: deadline) { opened in
            switch opened {
            case .success(let channel): self.ping(channel)
            case .failure(let error): self.end(self.undialled(error))
            }
        }
    }

    override func release() { connection.close() }

    override var lateOutcome: ProbeOutcome {
        isConnected
            ? .critical("HTTP2 ping failed: context deadline exceeded")
            : undialled(connection.timeoutError)
    }

    private func undialled(_ error: CheckError) -> ProbeOutcome {
        .critical("Failed to dial to \(plan.target): \(error.text)")
    }

    private func ping(_ channel: any Channel) {
        isConnected = true
        let exchange = PingExchange { error in
            if let error { return self.end(.critical("HTTP2 ping failed: \(error.text)")) }
            self.end(.passing("HTTP2 ping was successful"))
        }
        do {
            let handlers = channel.pipeline.syncOperations
            try handlers.addHandler(NIOHTTP2Handler(mode: .client))
            try handlers.addHandler(exchange)
        } catch {
            end(.critical("Failed to create client connection \(NetworkErrorText.reason(error))"))
        }
    }
}

private final class PingExchange: ChannelInboundHandler {
    typealias InboundIn = HTTP2Frame
    typealias OutboundOut = HTTP2Frame

    private var onEnd: ((CheckError?) -> Void)?

    /// - Parameter onEnd: called once; receives nil when the PING is acknowledged.
    init(_ onEnd: @escaping (CheckError?) -> Void) {
        self.onEnd = onEnd
    }

    func handlerAdded(context: ChannelHandlerContext) {
        let ping = HTTP2Frame(streamID: .rootStream, payload: .ping(HTTP2PingData(), ack: false))
        context.writeAndFlush(wrapOutboundOut(ping), promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if case .ping(_, ack: true) = unwrapInboundIn(data).payload { onEnd.take()?(nil) }
    }

    func channelInactive(context: ChannelHandlerContext) {
        onEnd.take()?(CheckError("unexpected EOF"))
        context.fireChannelInactive()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        onEnd.take()?(CheckError(NetworkErrorText.text(error, call: "read")))
    }
}
