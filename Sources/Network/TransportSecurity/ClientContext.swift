package import NIOCore
package import NIOSSL
import NIOTLS
import Platform

/// TLS for the connections that this side opens.
package struct ClientContext: Sendable {
    private let context: NIOSSLContext
    private let trust: TrustStore?

    /// - Parameter trust: the trusted certificates, or nil to accept any.
    package init(_ configuration: TLSConfiguration, trusting trust: TrustStore?) throws {
        var configuration = configuration
        configuration.trustRoots = .certificates([])
        configuration.certificateVerification = trust == nil ? .none : .noHostnameVerification
        context = try NIOSSLContext(configuration: configuration)
        self.trust = trust
    }

    /// Adds TLS to a connection, on its event loop. If the server's certificate is refused, the
    /// handlers behind get a `CertificateRefusal`.
    /// - Parameters:
    ///   - host: the server's name or address.
    ///   - verifiesHost: if false, the caller checks the certificate's names after the handshake.
    package func addHandlers(
        to channel: any Channel,
        host: String?,
        verifiesHost: Bool = true,
        position: ChannelPipeline.SynchronousOperations.Position = .last
    ) throws {
        let handlers = channel.pipeline.syncOperations
        let name = host.flatMap(Self.indicatedName)
        guard let trust else {
            let handler = try NIOSSLClientHandler(context: context, serverHostname: name)
            return try handlers.addHandler(handler, position: position)
        }
        let verification = ChainVerificationHandler {
            let now = wallMilliseconds() / 1_000
            return trust.refusal(of: $0, as: [.server], host: verifiesHost ? host : nil, now: now)
        }
        let added = try verification.clientHandlers(context: context, serverName: name)
        try handlers.addHandlers(added, position: position)
    }

    /// Adds TLS to a connection to a peer, whose chain must have no revoked certificate.
    package func addHandlers(
        to channel: any Channel,
        verifying handshake: CertifiedConnections.Handshake,
        by connections: CertifiedConnections
    ) throws {
        let verification = ChainVerificationHandler {
            let now = wallMilliseconds() / 1_000
            return connections.refusal(of: $0, as: [.server], in: handshake, now: now)
        }
        let added = try verification.clientHandlers(context: context, serverName: nil)
        try channel.pipeline.syncOperations.addHandlers(added)
    }

    /// The name for SNI, which allows no IP address, no trailing dot, and at most 255 bytes.
    private static func indicatedName(of host: String) -> String? {
        let name = host.split(separator: ".").joined(separator: ".")
        let isAddress = (try? SocketAddress(ipAddress: name, port: 0)) != nil
        return isAddress || !(1...255).contains(name.utf8.count) ? nil : name
    }

    /// Adds TLS to an open connection, on its event loop.
    /// - Parameter secured: succeeds when the server is verified. It fails on any earlier error.
    package func secure(_ channel: any Channel, host: String, secured: EventLoopPromise<Void>) {
        // On a closed connection the handlers would get no event, and `secured` would hang.
        guard channel.isActive else { return secured.fail(ChannelError.eof) }
        do {
            let waiter = HandshakeWaiter(secured)
            try channel.pipeline.syncOperations.addHandler(waiter)
            try addHandlers(to: channel, host: host, position: .before(waiter))
        } catch { secured.fail(error) }
    }
}

/// Waits for the end of a TLS handshake.
private final class HandshakeWaiter: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer

    private let secured: EventLoopPromise<Void>

    init(_ secured: EventLoopPromise<Void>) { self.secured = secured }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard case .handshakeCompleted = event as? TLSUserEvent else {
            return context.fireUserInboundEventTriggered(event)
        }
        context.pipeline.syncOperations.removeHandler(self, promise: nil)
        secured.succeed()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { secured.fail(error) }

    func channelInactive(context: ChannelHandlerContext) {
        secured.fail(ChannelError.eof)
        context.fireChannelInactive()
    }
}
