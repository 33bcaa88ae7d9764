import Bytes
import NIOCore
import NIOPosix
import NIOTLS

/// Connects to a service: finds its addresses, tries one after the other, and adds TLS. Used only
/// on its event loop.
final class ServiceConnection {
    typealias Opened = Result<any Channel, CheckError>

    private enum Step {
        case lookup
        case dial(SocketAddress)
        case handshake
    }

    private var step = Step.lookup
    private let context: ProbeContext
    private let target: HostPort
    private let tls: TLSChoice?
    private var deadline = NIODeadline.distantPast
    /// Those that were not tried, the next one last.
    private var addresses: [SocketAddress] = []
    /// Of the first address.
    private var failure: CheckError?
    private var channel: (any Channel)?
    private var onOpen: ((Opened) -> Void)?

    /// - Parameter tls: nil for a connection without it.
    init(_ context: ProbeContext, to target: HostPort, _ tls: TLSChoice?) {
        self.context = context
        self.target = target
        self.tls = tls
    }

    /// - Parameter onOpen: called once unless `close` is called first, perhaps before this returns.
    func open(until deadline: NIODeadline, _ onOpen: @escaping (Opened) -> Void) {
        self.deadline = deadline
        self.onOpen = onOpen
        context.names.find(target.host, for: self) { found in
            switch found {
            case .success(let hosts): self.connect(toAnyOf: hosts)
            case .failure(let error): self.finish(.failure(CheckError("dial tcp: \(error.text)")))
            }
        }
    }

    /// What to say if the time is up now.
    var timeoutError: CheckError {
        switch step {
        case .lookup: CheckError("dial tcp: lookup \(target.host): i/o timeout")
        case .dial(let address): dialError(address, "i/o timeout")
        case .handshake: CheckError("TLS handshake timeout")
        }
    }

    private func dialError(_ address: SocketAddress, _ reason: String) -> CheckError {
        let name = HostPort(host: address.ipAddress ?? "", port: target.port).text
        return CheckError("dial tcp \(name): \(reason)")
    }

    func close() {
        if onOpen.take() != nil { context.names.cancel(target.host, for: self) }
        channel.take()?.close(promise: nil)
    }

    private func finish(_ result: Opened) { onOpen.take()?(result) }

    // MARK: Addresses

    private func connect(toAnyOf hosts: [String]) {
        addresses = hosts.reversed().compactMap {
            try? SocketAddress(ipAddress: $0, port: target.port)
        }
        connectToNext()
    }

    private func connectToNext() {
        guard let address = addresses.popLast() else {
            let error = CheckError("dial tcp: lookup \(target.host): no such host")
            return finish(.failure(failure ?? error))
        }
        step = .dial(address)
        // An address that does not answer leaves time for the others.
        let left = max((deadline - NIODeadline.now()).nanoseconds, 0)
        ClientBootstrap(group: context.loop)
            .connectTimeout(.nanoseconds(left / Int64(addresses.count + 1)))
            .connect(to: address)
            .assumeIsolated()
            .whenComplete { result in
                switch result {
                case .success(let channel): self.connected(channel)
                case .failure(let error): self.failed(address, error)
                }
            }
    }

    private func failed(_ address: SocketAddress, _ error: any Error) {
        guard onOpen != nil else { return }
        let reason = NetworkErrorText.text(error, call: "connect")
        failure = failure ?? dialError(address, reason)
        connectToNext()
    }

    private func connected(_ channel: any Channel) {
        guard onOpen != nil else { return channel.close(promise: nil) }
        self.channel = channel
        guard let tls else { return finish(.success(channel)) }
        step = .handshake
        do {
            let handlers = channel.pipeline.syncOperations
            try handlers.addHandler(context.tlsHandler(tls, host: target.host))
            try handlers.addHandler(
                HandshakeWaiter { error in
                    self.finish(error.map(Opened.failure) ?? .success(channel))
                }
            )
        } catch {
            finish(.failure(CheckError(NetworkErrorText.text(error, call: "connect"))))
        }
    }
}

/// Waits for the end of a TLS handshake.
private final class HandshakeWaiter: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer

    private var onEnd: ((CheckError?) -> Void)?

    /// - Parameter onEnd: receives nil if the connection is secured.
    init(_ onEnd: @escaping (CheckError?) -> Void) {
        self.onEnd = onEnd
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard case .handshakeCompleted = event as? TLSUserEvent else {
            return context.fireUserInboundEventTriggered(event)
        }
        context.pipeline.syncOperations.removeHandler(self, promise: nil)
        onEnd.take()?(nil)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        onEnd.take()?(CheckError(NetworkErrorText.text(error, call: "read")))
    }

    func channelInactive(context: ChannelHandlerContext) {
        onEnd.take()?(CheckError("EOF"))
        context.fireChannelInactive()
    }
}
