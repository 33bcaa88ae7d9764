import Crypto
import Foundation
import NIOCore
import NIOHPACK
import NIOHTTP2
import NIOPosix
import NIOSSL
import SwiftASN1
import Synchronization
import X509

/// A TCP server on this machine that answers as a test wants.
struct LocalServer: Sendable {
    enum Reply: Sendable {
        /// Nothing for an empty text.
        case open(String)
        case closed(String)
    }

    /// What arrived, up to the empty line of each request.
    final class Requests: Sendable {
        private let all = Mutex<[String]>([])

        var count: Int { all.withLock { $0.count } }
        var first: String? { all.withLock { $0.first } }
        var last: String? { all.withLock { $0.last } }

        fileprivate func append(_ request: String) { all.withLock { $0.append(request) } }
    }

    let port: Int
    let requests = Requests()
    private let listener: any Channel

    /// - Parameter respond: receives each request.
    init(
        _ certificate: LocalCertificate? = nil,
        _ respond: @escaping @Sendable (String) -> Reply
    ) async throws {
        let tls = try certificate?.serverContext()
        let requests = self.requests
        listener = try await Self.listen { channel in
            if let tls {
                try channel.pipeline.syncOperations.addHandler(NIOSSLServerHandler(context: tls))
            }
            try channel.pipeline.syncOperations.addHandler(Responder(requests, respond))
        }
        port = listener.localAddress?.port ?? 0
    }

    /// A proxy that is also the service behind it: it answers each message with the next of
    /// `replies`, and from then on each request with 200.
    /// - Parameters:
    ///   - own: secures the connection to the proxy.
    ///   - service: secures the tunnel.
    init(
        proxyReplies replies: [[UInt8]],
        own: LocalCertificate? = nil,
        service: LocalCertificate?
    ) async throws {
        let (outer, inner) = (try own?.serverContext(), try service?.serverContext())
        let requests = self.requests
        listener = try await Self.listen { channel in
            let handlers = channel.pipeline.syncOperations
            if let outer { try handlers.addHandler(NIOSSLServerHandler(context: outer)) }
            try handlers.addHandler(TunnelEnd(replies, requests))
            if let inner { try handlers.addHandler(NIOSSLServerHandler(context: inner)) }
            try handlers.addHandler(Responder(requests) { _ in .open(response("200 OK")) })
        }
        port = listener.localAddress?.port ?? 0
    }

    /// A server that speaks before it is asked.
    init(greeting: String) async throws {
        listener = try await Self.listen { channel in
            try channel.pipeline.syncOperations.addHandler(Greeter(greeting))
        }
        port = listener.localAddress?.port ?? 0
    }

    /// An HTTP/2 server with gRPC's health service: "web" serves, "down" does not, others are
    /// unknown.
    init(healthOver certificate: LocalCertificate?) async throws {
        let tls = try certificate?.serverContext(protocols: ["h2"])
        listener = try await Self.listen { channel in
            let handlers = channel.pipeline.syncOperations
            if let tls { try handlers.addHandler(NIOSSLServerHandler(context: tls)) }
            try handlers.addHandler(NIOHTTP2Handler(mode: .server))
            try handlers.addHandler(HealthService())
        }
        port = listener.localAddress?.port ?? 0
    }

    private static func listen(
        _ configure: @escaping @Sendable (any Channel) throws -> Void
    ) async throws -> any Channel {
        try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try configure(channel) }
            }
            .bind(host: "127.0.0.1", port: 0).get()
    }

    func stop() async throws { try await listener.close() }

    /// A port that nobody listens on.
    static func closedPort() async throws -> Int {
        let server = try await LocalServer { _ in .closed("") }
        try await server.stop()
        return server.port
    }
}

private final class Responder: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let requests: LocalServer.Requests
    private let respond: @Sendable (String) -> LocalServer.Reply
    private var received = ""

    init(
        _ requests: LocalServer.Requests,
        _ respond: @escaping @Sendable (String) -> LocalServer.Reply
    ) {
        self.requests = requests
        self.respond = respond
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        received += String(buffer: unwrapInboundIn(data))
        guard received.contains("\r\n\r\n") else { return }
        requests.append(received)
        let reply = respond(received)
        received = ""
        switch reply {
        case .open(let text):
            context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: text)), promise: nil)
        case .closed(let text):
            context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: text)), promise: nil)
            context.close(promise: nil)
        }
    }
}

func response(_ status: String, _ body: String = "", _ fields: String = "") -> String {
    "HTTP/1.1 \(status)\r\nContent-Length: \(body.utf8.count)\r\n\(fields)\r\n\(body)"
}

private final class TunnelEnd: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private var replies: [[UInt8]]
    private let requests: LocalServer.Requests

    init(_ replies: [[UInt8]], _ requests: LocalServer.Requests) {
        self.replies = replies
        self.requests = requests
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !replies.isEmpty else { return context.fireChannelRead(data) }
        requests.append(String(buffer: unwrapInboundIn(data)))
        let reply = ByteBuffer(bytes: replies.removeFirst())
        context.writeAndFlush(wrapOutboundOut(reply), promise: nil)
    }
}

private final class Greeter: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let greeting: String

    init(_ greeting: String) {
        self.greeting = greeting
    }

    func channelActive(context: ChannelHandlerContext) {
        context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: greeting)), promise: nil)
    }
}

private final class HealthService: ChannelInboundHandler {
    typealias InboundIn = HTTP2Frame
    typealias OutboundOut = HTTP2Frame

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let frame = unwrapInboundIn(data)
        guard case .data(let payload) = frame.payload, payload.endStream,
            case .byteBuffer(let request) = payload.data
        else { return }
        // After the frame's 5 bytes: tag, length and name.
        let name = String(decoding: request.readableBytesView.dropFirst(7), as: UTF8.self)
        let status: UInt8? = ["": 1, "web": 1, "down": 2][name]
        var head = HPACKHeaders([(":status", "200"), ("content-type", "application/grpc")])
        guard let status else {
            head.add(name: "grpc-status", value: "5")
            head.add(name: "grpc-message", value: "unknown%20service")
            write(.headers(.init(headers: head, endStream: true)), to: frame.streamID, context)
            return context.flush()
        }
        let message = ByteBuffer(bytes: [0, 0, 0, 0, 2, 8, status])
        write(.headers(.init(headers: head)), to: frame.streamID, context)
        write(.data(.init(data: .byteBuffer(message))), to: frame.streamID, context)
        let trailers = HPACKHeaders([("grpc-status", "0")])
        write(.headers(.init(headers: trailers, endStream: true)), to: frame.streamID, context)
        context.flush()
    }

    private func write(
        _ payload: HTTP2Frame.FramePayload,
        to stream: HTTP2StreamID,
        _ context: ChannelHandlerContext
    ) {
        let frame = HTTP2Frame(streamID: stream, payload: payload)
        context.write(wrapOutboundOut(frame), promise: nil)
    }
}

/// A certificate that signs itself.
struct LocalCertificate {
    let text: String
    let keyText: String
    /// What a server with it serves.
    var newestVersion = TLSVersion.tlsv13
    /// The certificate that such a server requires of clients.
    var clientText: String?

    init(
        for name: GeneralName = .dnsName("localhost"),
        key: Certificate.PrivateKey = Certificate.PrivateKey(P256.Signing.PrivateKey())
    ) throws {
        let subject = try DistinguishedName { CommonName(UUID().uuidString) }
        let made = try Certificate(
            version: .v3,
            serialNumber: Certificate.SerialNumber(),
            publicKey: key.publicKey,
            notValidBefore: Date() - 3_600,
            notValidAfter: Date() + 3_600,
            issuer: subject,
            subject: subject,
            extensions: Certificate.Extensions { SubjectAlternativeNames([name]) },
            issuerPrivateKey: key
        )
        text = try made.serializeAsPEM().pemString + "\n"
        keyText = try key.serializeAsPEM().pemString
    }

    init(forAddress bytes: [UInt8]) throws {
        try self.init(for: .ipAddress(ASN1OctetString(contentBytes: bytes[...])))
    }

    func serverContext(protocols: [String] = []) throws -> NIOSSLContext {
        let chain = try NIOSSLCertificate.fromPEMBytes(Array(text.utf8))
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: chain.map { .certificate($0) },
            privateKey: .privateKey(try NIOSSLPrivateKey(bytes: Array(keyText.utf8), format: .pem))
        )
        configuration.applicationProtocols = protocols
        configuration.maximumTLSVersion = newestVersion
        if let clientText {
            let roots = try NIOSSLCertificate.fromPEMBytes(Array(clientText.utf8))
            configuration.trustRoots = .certificates(roots)
            configuration.certificateVerification = .noHostnameVerification
        }
        return try NIOSSLContext(configuration: configuration)
    }
}

/// A temporary directory, which is removed with this object.
final class Folder: Sendable {
    let path = NSTemporaryDirectory() + "/roost-checks-\(UUID().uuidString)"

    init() throws {
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
    }

    deinit { try? FileManager.default.removeItem(atPath: path) }

    /// Returns the file's path.
    @discardableResult
    func write(_ text: String, to name: String) throws -> String {
        try text.write(toFile: "\(path)/\(name)", atomically: true, encoding: .utf8)
        return "\(path)/\(name)"
    }

    /// Variables by which only these certificates are trusted.
    func trusting(_ certificates: LocalCertificate...) throws -> [String: String] {
        let file = try write(certificates.map(\.text).joined(), to: "trusted")
        return ["SSL_CERT_FILE": file, "SSL_CERT_DIR": "\(path)/none"]
    }
}
