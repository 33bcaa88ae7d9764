import Bytes
import NIOCore
import NIOPosix

/// Sends an empty datagram. As in Consul it passes unless the system reports an error, since many
/// services never respond.
final class UDPRun: ProbeRun {
    private let address: HostPort
    private var channel: (any Channel)?

    init(_ plan: CheckPlan, _ context: ProbeContext, _ address: HostPort) {
        self.address = address
        super.init(plan, context)
    }

    override func begin() {
        context.names.find(address.host, for: self) { found in
            switch found {
            case .success(let hosts): self.connect(to: hosts.first ?? "")
            case .failure(let error): self.end(.critical("dial udp: \(error.text)"))
            }
        }
    }

    override func release() {
        context.names.cancel(address.host, for: self)
        channel.take()?.close(promise: nil)
    }

    override var lateOutcome: ProbeOutcome {
        channel == nil ? .critical("dial udp \(address.text): i/o timeout") : success
    }

    private var success: ProbeOutcome { .passing("UDP connect \(plan.target): Success") }

    private func connect(to host: String) {
        guard let socket = try? SocketAddress(ipAddress: host, port: address.port) else {
            return end(.critical("dial udp: lookup \(address.host): no such host"))
        }
        DatagramBootstrap(group: context.loop).connect(to: socket).assumeIsolated()
            .whenComplete { result in
                switch result {
                case .success(let channel): self.exchange(on: channel)
                case .failure(let error): self.fail("dial", error, "connect")
                }
            }
    }

    private func exchange(on channel: any Channel) {
        self.channel = channel
        let exchange = DatagramExchange { error in
            if let error { return self.fail("read", error, "read") }
            self.end(self.success)
        }
        do { try channel.pipeline.syncOperations.addHandler(exchange) } catch {
            fail("dial", error, "connect")
        }
    }

    private func fail(_ operation: String, _ error: any Error, _ call: String) {
        let reason = NetworkErrorText.text(error, call: call)
        end(.critical("\(operation) udp \(address.text): \(reason)"))
    }
}

private final class DatagramExchange: ChannelInboundHandler {
    typealias InboundIn = AddressedEnvelope<ByteBuffer>
    typealias OutboundOut = ByteBuffer

    private var onEnd: (((any Error)?) -> Void)?

    /// - Parameter onEnd: called once; receives nil when a datagram arrives.
    init(_ onEnd: @escaping ((any Error)?) -> Void) {
        self.onEnd = onEnd
    }

    func handlerAdded(context: ChannelHandlerContext) {
        context.writeAndFlush(wrapOutboundOut(ByteBuffer()), promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) { onEnd.take()?(nil) }

    /// The errors include the system's report that nobody listens at the port.
    func errorCaught(context: ChannelHandlerContext, error: any Error) { onEnd.take()?(error) }
}
