import Foundation
import Logging
import NIOCore
import NIOEmbedded
import Synchronization
import Testing

@testable import TransportSecurity

/// A port that asks its clients for a certificate, and demands none.
@Suite final class OptionalCertificateTests: Sendable {
    private let admitted = Mutex<[String?]>([])

    enum Shown: Sendable {
        case nothing
        case trusted
        case foreign
    }

    @Test(
        arguments: [(.nothing, [nil]), (.trusted, ["CN=n1"]), (.foreign, [])]
            as [(Shown, [String?])]
    )
    func `a certificate is verified if it is shown`(shown: Shown, subjects: [String?]) async throws
    {
        let (own, other) = (try TestCertificates(), try TestCertificates())
        let logger = Logger(label: "port") { _ in SwiftLogNoOpLogHandler() }
        let store = try await CredentialStore.open(
            own.files,
            role: nil,
            wallSeconds: { Int64(Date().timeIntervalSince1970) },
            logger: logger,
            onRead: { _ in }
        )
        let files = shown == .nothing ? nil : (shown == .trusted ? own : other).files
        let context = try ClientCredentials(
            authority: own.path("ca.pem"),
            certificate: files?.certificate,
            key: files?.key
        ).context(options: TLSOptions(), verifies: true)
        try own.remove()
        try other.remove()
        let port = TLSPortPolicy(
            "a port",
            store,
            clients: .optionallyCertified,
            plain: .refused(response: ""),
            logger: logger,
            count: { _ in }
        )
        try shakeHands(with: port, as: context)
        #expect(admitted.withLock { $0 } == subjects)
    }

    private func shakeHands(with port: TLSPortPolicy, as context: ClientContext) throws {
        let (client, server) = (EmbeddedChannel(), EmbeddedChannel())
        try port.watch(server, rejection: { _ in nil }) { _, certificate in
            self.admitted.withLock { $0.append(certificate?.subject) }
        }
        try context.addHandlers(to: client, host: "localhost")
        let address = try SocketAddress(ipAddress: "127.0.0.1", port: 2281)
        for channel in [server, client] { channel.connect(to: address, promise: nil) }
        for _ in 0..<4 {
            for (from, to) in [(client, server), (server, client)] {
                while let bytes = try from.readOutbound(as: ByteBuffer.self) {
                    to.pipeline.fireChannelRead(bytes)
                    to.pipeline.fireChannelReadComplete()
                }
                to.embeddedEventLoop.run()
            }
        }
    }
}
