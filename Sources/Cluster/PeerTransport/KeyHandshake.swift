import NIOCore
import NIOSSL
import NIOTLS
import TransportSecurity

/// The peer has not proved a key of this node, or has refused this node's. It has read no frame.
struct KeyMismatch: Error, CustomStringConvertible {
    let description: String
    /// Whether TLS rejected a key. Otherwise the peer may be any listener, such as a proxy.
    let hasOtherKey: Bool

    var dialError: DialError { hasOtherKey ? .untrusted(description) : .insecure(description) }
}

/// Waits for the handshake of an outbound connection with the key. It stays in the pipeline: in
/// TLS 1.3 the peer's verdict on this node arrives after the handshake is complete here.
final class KeyHandshake: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let keyring: PeerKeyring
    private let secured: EventLoopPromise<Void>
    private var isComplete = false

    init(_ keyring: PeerKeyring, _ secured: EventLoopPromise<Void>) {
        self.keyring = keyring
        self.secured = secured
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard case .handshakeCompleted = event as? TLSUserEvent else {
            return context.fireUserInboundEventTriggered(event)
        }
        isComplete = true
        do {
            guard let certificate = CertificateFacts.presented(context) else {
                throw DialError.insecure("invalid peer certificate")
            }
            try keyring.admit(context.channel, .outbound, proving: certificate)
            secured.succeed()
        } catch {
            secured.fail(error)
            context.close(promise: nil)
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        guard !isComplete || TLSErrorText.refusesCertificate(error) else {
            return context.fireErrorCaught(error)
        }
        let failure = KeyMismatch(
            description: keyring.explain(error, presented: .presented(context)),
            hasOtherKey: TLSErrorText.concernsTrust(error)
        )
        secured.fail(failure)
        context.fireErrorCaught(failure)
    }

    func channelInactive(context: ChannelHandlerContext) {
        secured.fail(DialError.silent)
        context.fireChannelInactive()
    }
}
