import Crypto
import Foundation
import Logging
import NIOCore
import NIOEmbedded
import NIOSSL
import SwiftASN1
import Synchronization
import Testing
import X509

@testable import TransportSecurity

/// Files of a CA and a node, new for each test.
struct TestCertificates {
    let folder: URL
    let authority: Certificate.PrivateKey
    let subject: DistinguishedName

    init() throws {
        folder = FileManager.default.temporaryDirectory
            .appendingPathComponent("keyring-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        authority = Certificate.PrivateKey(P256.Signing.PrivateKey())
        subject = try DistinguishedName { CommonName("authority") }
        let root = try certificate(subject, authority.publicKey, isAuthority: true, days: 9)
        try write("ca.pem", root.serializeAsPEM().pemString)
        try issue()
    }

    var files: CredentialFiles {
        CredentialFiles(
            certificate: path("node.pem"),
            key: path("node.key"),
            authority: path("ca.pem")
        )
    }

    func path(_ name: String) -> String { folder.appendingPathComponent(name).path }

    func write(_ name: String, _ text: String) throws {
        try text.write(toFile: path(name), atomically: true, encoding: .utf8)
    }

    func remove() throws { try FileManager.default.removeItem(at: folder) }

    /// - Parameter age: seconds since the start of validity.
    func issue(days: Double = 3, age: Double = 8 * 86_400) throws {
        let key = Certificate.PrivateKey(P256.Signing.PrivateKey())
        let name = try DistinguishedName { CommonName("n1") }
        let made = try certificate(name, key.publicKey, isAuthority: false, days: days, age: age)
        try write("node.key", key.serializeAsPEM().pemString)
        try write("node.pem", made.serializeAsPEM().pemString)
    }

    private func certificate(
        _ name: DistinguishedName,
        _ key: Certificate.PublicKey,
        isAuthority: Bool,
        days: Double,
        age: Double = 8 * 86_400
    ) throws -> Certificate {
        try Certificate(
            version: .v3,
            serialNumber: Certificate.SerialNumber(),
            publicKey: key,
            notValidBefore: Date() - age,
            notValidAfter: Date() + days * 86_400,
            issuer: subject,
            subject: name,
            extensions: Certificate.Extensions {
                if isAuthority {
                    Critical(BasicConstraints.isCertificateAuthority(maxPathLength: nil))
                    Critical(KeyUsage(keyCertSign: true))
                } else {
                    SubjectAlternativeNames([.dnsName("server.dc1.roost"), .dnsName("localhost")])
                }
            },
            issuerPrivateKey: authority
        )
    }
}

@Suite struct CredentialStoreTests {
    private func open(
        _ certificates: TestCertificates,
        wallSeconds: @escaping @Sendable () -> Int64 = { Int64(Date().timeIntervalSince1970) }
    ) async throws -> CredentialStore {
        var logger = Logger(label: "keyring")
        logger.logLevel = .critical
        return try await CredentialStore.open(
            certificates.files,
            role: ClusterRole(datacenter: "dc1"),
            wallSeconds: wallSeconds,
            logger: logger,
            onRead: { _ in }
        )
    }

    @Test func `new files are used when two checks agree, or on request`() async throws {
        let certificates = try TestCertificates()
        let credentialStore = try await open(certificates)
        let first = credentialStore.credentials.digest
        try certificates.issue()
        await credentialStore.refresh()
        #expect(credentialStore.credentials.digest == first, "half of a pair may have been there")
        await credentialStore.refresh()
        let second = credentialStore.credentials.digest
        #expect(second != first)
        try certificates.issue()
        await credentialStore.refresh(isAsked: true)
        #expect(credentialStore.credentials.digest != second)
        try certificates.remove()
    }

    @Test(arguments: ["node.pem", "node.key", "ca.pem"])
    func `what is broken is refused, and a good one taken after it`(_ name: String) async throws {
        let certificates = try TestCertificates()
        let credentialStore = try await open(certificates)
        let first = credentialStore.credentials.digest
        let good = try String(contentsOfFile: certificates.path(name), encoding: .utf8)
        for text in ["", "no PEM", String(good.prefix(good.count / 2))] {
            try certificates.write(name, text)
            await credentialStore.refresh(isAsked: true)
            #expect(credentialStore.credentials.digest == first)
        }
        try certificates.write(name, good)
        if name != "ca.pem" { try certificates.issue() }
        await credentialStore.refresh(isAsked: true)
        #expect((credentialStore.credentials.digest == first) == (name == "ca.pem"))
        try certificates.remove()
    }

    @Test func `one that has expired does not replace one that has not`() async throws {
        let certificates = try TestCertificates()
        let credentialStore = try await open(certificates)
        let first = credentialStore.credentials.digest
        try certificates.issue(days: -1)
        await credentialStore.refresh(isAsked: true)
        #expect(credentialStore.credentials.digest == first)
        try certificates.remove()
    }

    /// It was rejected, and only a change of the file had it checked again.
    @Test func `one that is not valid yet is taken when it becomes valid`() async throws {
        let certificates = try TestCertificates()
        let start = Int64(Date().timeIntervalSince1970)
        let clock = Atomic(start - 7_200)
        let credentialStore = try await open(certificates) { clock.load(ordering: .relaxed) }
        let first = credentialStore.credentials.digest
        try certificates.issue(age: 3_600)
        for _ in 0..<3 { await credentialStore.refresh() }
        #expect(credentialStore.credentials.digest == first)
        clock.store(start - 3_602, ordering: .relaxed)
        await credentialStore.refresh()
        #expect(credentialStore.credentials.digest == first, "a second early")
        clock.store(start, ordering: .relaxed)
        await credentialStore.refresh()
        #expect(credentialStore.credentials.digest != first)
        try certificates.remove()
    }
}

/// TLS detection on a channel without a socket.
@Suite struct TLSDetectionHandlerTests {
    private final class Sink: ChannelInboundHandler, Sendable {
        typealias InboundIn = ByteBuffer
        let read: Mutex<[UInt8]> = Mutex([])

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            let bytes = Array(unwrapInboundIn(data).readableBytesView)
            read.withLock { $0 += bytes }
        }
    }

    private struct Bench {
        let certificates: TestCertificates
        let port: TLSPortPolicy
        let outcomes: Outcomes
        let channel = EmbeddedChannel()
        let sink = Sink()

        final class Outcomes: Sendable {
            let all: Mutex<[TLSPortPolicy.Outcome]> = Mutex([])
            var list: [TLSPortPolicy.Outcome] { all.withLock { $0 } }
        }

        init(_ plain: TLSPortPolicy.Plain) async throws {
            certificates = try TestCertificates()
            var logger = Logger(label: "gate")
            logger.logLevel = .critical
            let credentialStore = try await CredentialStore.open(
                certificates.files,
                role: nil,
                wallSeconds: { 0 },
                logger: logger,
                onRead: { _ in }
            )
            let outcomes = Outcomes()
            self.outcomes = outcomes
            port = TLSPortPolicy(
                "a port",
                credentialStore,
                clients: .anybody,
                plain: plain,
                logger: logger
            ) {
                outcome in outcomes.all.withLock { $0.append(outcome) }
            }
            let sink = self.sink
            try port.watch(channel, rejection: { _ in nil }) { channel, _ in
                try channel.pipeline.syncOperations.addHandler(sink)
            }
            channel.connect(to: try SocketAddress(ipAddress: "10.0.0.1", port: 1), promise: nil)
        }
    }

    @Test func `the first bytes of a plain client are not lost where it is admitted`() async throws
    {
        let bench = try await Bench(.admitted)
        #expect(bench.port.pendingCount == 1)
        try bench.channel.writeInbound(ByteBuffer(bytes: [0, 1, 2]))
        try bench.channel.writeInbound(ByteBuffer(bytes: [3]))
        #expect(bench.sink.read.withLock { $0 } == [0, 1, 2, 3])
        #expect(bench.outcomes.list == [.plain] && bench.port.pendingCount == 0)
        try bench.certificates.remove()
    }

    @Test func `a plain client gets the response and is closed where it is refused`() async throws {
        let bench = try await Bench(.refused(response: "no"))
        try bench.channel.writeInbound(ByteBuffer(string: "GET / HTTP/1.1\r\n"))
        let response = try bench.channel.readOutbound(as: ByteBuffer.self)
        #expect(response == ByteBuffer(string: "no"))
        #expect(!bench.channel.isActive && bench.sink.read.withLock { $0.isEmpty })
        #expect(bench.outcomes.list == [.plain] && bench.port.pendingCount == 0)
        try bench.certificates.remove()
    }

    @Test func `a handshake that does not end is ended, and leaves nothing`() async throws {
        let bench = try await Bench(.refused(response: ""))
        try bench.channel.writeInbound(ByteBuffer(bytes: [22, 3, 1, 2, 0]))
        bench.channel.embeddedEventLoop.advanceTime(by: .milliseconds(4_999))
        #expect(bench.channel.isActive && bench.port.pendingCount == 1)
        bench.channel.embeddedEventLoop.advanceTime(by: .milliseconds(2))
        #expect(!bench.channel.isActive && bench.port.pendingCount == 0)
        #expect(bench.outcomes.list == [.late])
        try bench.certificates.remove()
    }

    @Test func `a handshake admits the client, and its bytes pass`() async throws {
        let bench = try await Bench(.refused(response: ""))
        var configuration = TLSConfiguration.makeClientConfiguration()
        configuration.trustRoots = .file(bench.certificates.path("ca.pem"))
        let client = EmbeddedChannel()
        let context = try NIOSSLContext(configuration: configuration)
        try client.pipeline.syncOperations.addHandler(
            NIOSSLClientHandler(context: context, serverHostname: "localhost")
        )
        client.connect(to: try SocketAddress(ipAddress: "10.0.0.2", port: 2), promise: nil)
        client.writeAndFlush(ByteBuffer(string: "hello"), promise: nil)
        try exchange(client, bench.channel)
        #expect(bench.sink.read.withLock { $0 } == Array("hello".utf8))
        #expect(bench.outcomes.list == [.secured] && bench.port.pendingCount == 0)
        try bench.certificates.remove()
    }

    private func exchange(_ client: EmbeddedChannel, _ server: EmbeddedChannel) throws {
        for _ in 0..<8 {
            while let bytes = try client.readOutbound(as: ByteBuffer.self) {
                try server.writeInbound(bytes)
            }
            while let bytes = try server.readOutbound(as: ByteBuffer.self) {
                try client.writeInbound(bytes)
            }
        }
    }
}
