import Disk
package import Logging
import NIOCore
import NIOSSL
import NIOTLS
package import TransportSecurity

/// TLS between nodes. Both sides present a certificate of the cluster's CA that names them as
/// nodes.
package struct PeerSecurity: Sendable {
    /// The steps by which a running cluster changes to TLS, with a restart of each node per step.
    package enum Mode: String, CaseIterable, Sendable {
        case off
        /// Accepts both, connects without TLS.
        case accept
        /// Accepts both, connects with TLS.
        case dial
        /// Accepts and connects with TLS only.
        case require
    }

    package let mode: Mode
    /// Nil only if `mode` is off.
    private let credentialStore: CredentialStore?
    let port: TLSPortPolicy?
    let role: ClusterRole

    package static func plain(_ role: ClusterRole) -> PeerSecurity {
        PeerSecurity(mode: .off, credentialStore: nil, port: nil, role: role)
    }

    /// - Parameter count: called for every accepted connection.
    package static func secured(
        _ mode: Mode,
        _ role: ClusterRole,
        _ credentialStore: CredentialStore,
        limits: SecurityLimits = SecurityLimits(),
        logger: Logger,
        count: @escaping @Sendable (TLSPortPolicy.Outcome) -> Void = { _ in }
    ) -> PeerSecurity {
        let port = TLSPortPolicy(
            "the peer port",
            credentialStore,
            clients: .certified,
            plain: mode == .require ? .refused(response: "") : .admitted,
            limits: limits,
            refusalLevel: .warning,
            logger: logger,
            count: count
        )
        return PeerSecurity(mode: mode, credentialStore: credentialStore, port: port, role: role)
    }

    private init(
        mode: Mode,
        credentialStore: CredentialStore?,
        port: TLSPortPolicy?,
        role: ClusterRole
    ) {
        self.mode = mode
        self.credentialStore = credentialStore
        self.port = port
        self.role = role
    }

    // MARK: The side that is dialled

    /// Adds the handlers of an accepted connection once its peer is known.
    func receive(
        _ channel: any Channel,
        _ handler: @escaping @Sendable (CertificateFacts?) -> InboundPeerHandler
    ) throws {
        guard let port, mode != .off else {
            return try channel.pipeline.syncOperations.addHandler(handler(nil))
        }
        let role = self.role
        try port.watch(channel, objection: { role.objection(to: $0, as: nil) }) {
            channel,
            certificate in
            try channel.pipeline.syncOperations.addHandler(handler(certificate))
        }
    }

    /// Why a peer with this certificate may not act as the node; nil if it may.
    func objection(to certificate: CertificateFacts?, as node: String) -> String? {
        certificate.flatMap { role.objection(to: $0, as: node) }
    }

    // MARK: The side that dials

    var dialsWithTLS: Bool { mode == .dial || mode == .require }

    /// Adds TLS to a connection to a peer if the mode requires it.
    /// - Parameters:
    ///   - node: the expected peer's name; nil: any node.
    ///   - secured: completes when the connection may be used.
    func dial(
        _ channel: any Channel,
        expecting node: String?,
        _ secured: EventLoopPromise<Void>
    ) throws {
        guard let credentialStore, dialsWithTLS else {
            return secured.succeed()
        }
        // A credential store for peers always has a CA.
        guard let dialler = credentialStore.credentials.dialler else {
            throw DialError.insecure("no CA certificate; set --tls-ca")
        }
        let handlers = channel.pipeline.syncOperations
        try handlers.addHandler(NIOSSLClientHandler(context: dialler, serverHostname: nil))
        try handlers.addHandler(DialledHandshake(role, expecting: node, secured))
    }
}

/// Waits for the TLS handshake of an outbound connection, and checks the peer's certificate.
private final class DialledHandshake: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer

    private let role: ClusterRole
    private let node: String?
    private let secured: EventLoopPromise<Void>

    init(_ role: ClusterRole, expecting node: String?, _ secured: EventLoopPromise<Void>) {
        self.role = role
        self.node = node
        self.secured = secured
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard case .handshakeCompleted = event as? TLSUserEvent else {
            return context.fireUserInboundEventTriggered(event)
        }
        guard let certificate = CertificateFacts.presented(context) else {
            return refuse(context, "invalid peer certificate")
        }
        if let objection = role.objection(to: certificate, as: node) {
            return refuse(context, objection)
        }
        context.pipeline.syncOperations.removeHandler(self, promise: nil)
        secured.succeed()
    }

    private func refuse(_ context: ChannelHandlerContext, _ reason: String) {
        secured.fail(DialError.insecure(reason))
        context.close(promise: nil)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        let failure = DialError.failure(error, .presented(context))
        secured.fail(failure)
        context.fireErrorCaught(failure)
    }

    func channelInactive(context: ChannelHandlerContext) {
        secured.fail(DialError.silent)
        context.fireChannelInactive()
    }
}

extension DialError {
    /// Explains an error if TLS caused it.
    static func failure(_ error: any Error, _ presented: CertificateFacts? = nil) -> any Error {
        guard TLSErrorText.isOne(error) else { return error }
        let now = wallMilliseconds() / 1_000
        return DialError.insecure(
            TLSErrorText.text(error, of: .server, presented: presented, now: now)
        )
    }
}
