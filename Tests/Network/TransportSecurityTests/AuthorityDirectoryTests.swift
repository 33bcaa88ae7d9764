import Foundation
import Logging
import Testing

@testable import TransportSecurity

@Suite struct AuthorityDirectoryTests {
    private let own: TestCertificates
    private let other: TestCertificates

    init() throws {
        own = try TestCertificates()
        other = try TestCertificates()
        for name in ["cas/below", "cas/..old"] {
            try FileManager.default.createDirectory(
                atPath: own.path(name),
                withIntermediateDirectories: true
            )
        }
    }

    private func add(_ authority: TestCertificates, as name: String) throws {
        try FileManager.default.copyItem(atPath: authority.path("ca.pem"), toPath: own.path(name))
    }

    private func link(_ name: String, to target: String) throws {
        try FileManager.default.createSymbolicLink(
            atPath: own.path(name),
            withDestinationPath: target
        )
    }

    private func count(limits: SecurityLimits = SecurityLimits()) throws -> Int {
        let files = try PEMFile.authorities(at: own.path("cas"), limits: limits)
        return try TrustStore(files, limits: limits).entries.count
    }

    private func failure(limits: SecurityLimits = SecurityLimits()) -> String? {
        #expect(throws: CredentialError.self) { try count(limits: limits) }?.description
    }

    private func remove() throws {
        try own.remove()
        try other.remove()
    }

    @Test func `each certificate counts once, and hidden and other files do not`() throws {
        try add(own, as: "cas/below/a.crt")
        try link("cas/1234.0", to: "below/a.crt")
        try add(other, as: "cas/..old/b.pem")
        try own.write("cas/README", "CAs")
        #expect(try count() == 1)
        try add(other, as: "cas/b.pem")
        #expect(try count() == 2)
        try remove()
    }

    @Test func `an empty directory, a damaged file and a loop are errors`() throws {
        #expect(failure() == "\(own.path("cas")): no PEM certificate in this directory")
        try own.write("cas/a.pem", "-----BEGIN CERTIFICATE-----\nAAAA")
        #expect(failure() == "\(own.path("cas/a.pem")): invalid PEM certificate")
        try link("cas/loop", to: ".")
        var limits = SecurityLimits()
        limits.authorityFilesMax = 10
        #expect(failure(limits: limits) == "\(own.path("cas")): more than 10 files")
        try remove()
    }

    @Test func `a new file is loaded, and the node's own CA cannot be removed`() async throws {
        try add(own, as: "cas/a.pem")
        var files = own.files
        files.authority = own.path("cas")
        var logger = Logger(label: "directory")
        logger.logLevel = .critical
        let store = try await CredentialStore.open(
            files,
            role: ClusterRole(datacenter: "dc1"),
            wallSeconds: { Int64(Date().timeIntervalSince1970) },
            logger: logger,
            onRead: { _ in }
        )
        let first = store.credentials.digest
        try add(other, as: "cas/b.pem")
        for _ in 0..<2 { await store.refresh() }
        let second = store.credentials.digest
        #expect(second != first)
        try FileManager.default.removeItem(atPath: own.path("cas/a.pem"))
        await store.refresh(isAsked: true)
        #expect(store.credentials.digest == second)
        try remove()
    }
}
