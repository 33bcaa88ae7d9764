import Crypto
import Disk
import NIOCore
package import NIOSSL
import SwiftASN1
import X509

/// Paths of PEM files: the certificate followed by its intermediates, the key, and the CA
/// certificates.
package struct CredentialFiles: Hashable, Sendable {
    package var certificate: String
    package var key: String
    package var authority: String?

    package init(certificate: String, key: String, authority: String?) {
        self.certificate = certificate
        self.key = key
        self.authority = authority
    }

    static func contents(
        of path: String,
        _ limits: SecurityLimits
    ) throws(CredentialError) -> [UInt8] {
        let bytes: [UInt8]?
        do throws(DiskError) {
            bytes = try FileSystem.contents(path, bytesMax: limits.fileBytesMax)
        } catch { throw CredentialError(path, "\(error)") }
        guard let bytes else { throw CredentialError(path, "no such file") }
        return bytes
    }
}

/// Why a file cannot be used.
package struct CredentialError: Error, CustomStringConvertible, Sendable {
    package let description: String

    init(_ path: String, _ reason: String) { description = "\(path): \(reason)" }
}

/// Certificate, key and CA certificates, read and checked together.
package struct Credentials: Sendable {
    package let certificate: CertificateFacts
    /// `server` for ports that accept clients without a certificate; `mutualServer` for the others.
    let server: NIOSSLContext
    let mutualServer: NIOSSLContext?
    /// For connections to other nodes.
    package let dialler: NIOSSLContext?
    /// SHA-256 of all files.
    let digest: [UInt8]
    /// Flaws that do not prevent use.
    package let warnings: [String]

    /// The files' bytes. Short-lived, since they include the key.
    private struct Contents {
        let certificate: [UInt8]
        let key: [UInt8]
        let authority: [UInt8]?

        init(_ files: CredentialFiles, _ limits: SecurityLimits) throws(CredentialError) {
            certificate = try CredentialFiles.contents(of: files.certificate, limits)
            key = try CredentialFiles.contents(of: files.key, limits)
            authority = try files.authority.map { path throws(CredentialError) in
                try CredentialFiles.contents(of: path, limits)
            }
        }

        var digest: [UInt8] {
            var hash = SHA256()
            for part in [certificate, key, authority ?? []] {
                hash.update(data: SHA256.hash(data: part).map { $0 })
            }
            return Array(hash.finalize())
        }
    }

    /// The digest of the files as they are now.
    static func digest(
        of files: CredentialFiles,
        _ limits: SecurityLimits
    ) throws(CredentialError) -> [UInt8] {
        try Contents(files, limits).digest
    }

    /// - Parameters:
    ///   - role: what the certificate must identify; nil unless nodes use TLS with each other.
    ///   - now: seconds since 1970.
    package static func read(
        _ files: CredentialFiles,
        role: ClusterRole?,
        now: Int64,
        _ limits: SecurityLimits = SecurityLimits()
    ) async throws(CredentialError) -> Credentials {
        let contents = try Contents(files, limits)
        let chain = try certificates(contents.certificate, files.certificate)
        let facts = try facts(chain[0], files.certificate)
        let roots = try contents.authority.map { bytes throws(CredentialError) in
            try certificates(bytes, files.authority ?? "")
        }
        let key: NIOSSLPrivateKey
        do { key = try NIOSSLPrivateKey(bytes: contents.key, format: .pem) } catch {
            throw CredentialError(files.key, "no valid PEM private key")
        }
        try check(contents.key, files, belongsTo: chain[0])
        var warnings = modeWarnings(files)
        if let lapse = facts.lapse(at: now) {
            warnings.append("\(files.certificate): the certificate \(lapse)")
        }
        if let role { try check(facts, files, role) }
        if let roots, let objection = await objection(to: chain, under: roots) {
            let text = "not issued by a CA in \(files.authority ?? ""): \(objection)"
            // There is a warning about the expiry already.
            let isOnlyExpired = facts.lapse(at: now) != nil
            if role != nil, !isOnlyExpired { throw CredentialError(files.certificate, text) }
            if !isOnlyExpired { warnings.append("\(files.certificate): \(text)") }
        }
        do {
            return Credentials(
                certificate: facts,
                server: try context(chain, key, limits),
                mutualServer: try roots.map { try mutualContext(chain, key, $0, limits) },
                dialler: try roots.map { try diallerContext(chain, key, $0, limits) },
                digest: contents.digest,
                warnings: warnings
            )
        } catch {
            let text = "certificate and key do not work together: \(error)"
            throw CredentialError(files.certificate, text)
        }
    }

    // MARK: Checks

    private static func certificates(
        _ bytes: [UInt8],
        _ path: String
    ) throws(CredentialError) -> [NIOSSLCertificate] {
        do {
            let found = try NIOSSLCertificate.fromPEMBytes(bytes)
            if !found.isEmpty { return found }
        } catch {
            throw CredentialError(path, "invalid PEM certificate: \(error)")
        }
        throw CredentialError(path, "no PEM certificate")
    }

    private static func facts(
        _ certificate: NIOSSLCertificate,
        _ path: String
    ) throws(CredentialError) -> CertificateFacts {
        do { return try CertificateFacts(certificate) } catch {
            throw CredentialError(path, "invalid certificate: \(error)")
        }
    }

    private static func check(
        _ key: [UInt8],
        _ files: CredentialFiles,
        belongsTo certificate: NIOSSLCertificate
    ) throws(CredentialError) {
        let text = String(decoding: key, as: UTF8.self)
        // A type of key that only BoringSSL reads; creating the context checks that it matches.
        guard let known = try? Certificate.PrivateKey(pemEncoded: text),
            let parsed = try? Certificate(derEncoded: certificate.toDERBytes())
        else { return }
        guard known.publicKey == parsed.publicKey else {
            throw CredentialError(
                files.key,
                "does not match the certificate in \(files.certificate)"
            )
        }
    }

    private static func check(
        _ facts: CertificateFacts,
        _ files: CredentialFiles,
        _ role: ClusterRole
    ) throws(CredentialError) {
        if let objection = role.objection(to: facts, as: nil) {
            throw CredentialError(
                files.certificate,
                "other nodes would reject this node: \(objection); "
                    + "create one with roost tls create-cert --node"
            )
        }
    }

    private static func objection(
        to chain: [NIOSSLCertificate],
        under roots: [NIOSSLCertificate]
    ) async -> String? {
        do {
            let parsed = try chain.map { try Certificate(derEncoded: $0.toDERBytes()) }
            let trusted = try roots.map { try Certificate(derEncoded: $0.toDERBytes()) }
            var verifier = Verifier(rootCertificates: CertificateStore(trusted)) {
                RFC5280Policy()
            }
            let result = await verifier.validate(
                leaf: parsed[0],
                intermediates: CertificateStore(parsed.dropFirst())
            )
            switch result {
            case .validCertificate: return nil
            case .couldNotValidate(let failures):
                return failures.first.map { "\($0.policyFailureReason)" }
                    ?? "no trusted chain"
            }
        } catch { return "\(error)" }
    }

    /// Warns of a key that users outside its owner and group can read.
    private static func modeWarnings(_ files: CredentialFiles) -> [String] {
        // Reading the file has reported the error.
        guard let status = try? FileSystem.status(files.key), status.isOpenToOthers else {
            return []
        }
        return ["\(files.key): key is readable by other users; run chmod 600"]
    }

    // MARK: Contexts

    private static func configured(
        _ configuration: TLSConfiguration,
        _ limits: SecurityLimits
    ) -> TLSConfiguration {
        var configuration = configuration
        configuration.minimumTLSVersion = .tlsv12
        configuration.shutdownTimeout = .milliseconds(limits.closingMilliseconds)
        return configuration
    }

    private static func context(
        _ chain: [NIOSSLCertificate],
        _ key: NIOSSLPrivateKey,
        _ limits: SecurityLimits
    ) throws -> NIOSSLContext {
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: chain.map { .certificate($0) },
            privateKey: .privateKey(key)
        )
        configuration.applicationProtocols = ["http/1.1"]
        return try NIOSSLContext(configuration: configured(configuration, limits))
    }

    private static func mutualContext(
        _ chain: [NIOSSLCertificate],
        _ key: NIOSSLPrivateKey,
        _ roots: [NIOSSLCertificate],
        _ limits: SecurityLimits
    ) throws -> NIOSSLContext {
        var configuration = TLSConfiguration.makeServerConfigurationWithMTLS(
            certificateChain: chain.map { .certificate($0) },
            privateKey: .privateKey(key),
            trustRoots: .certificates(roots)
        )
        configuration.applicationProtocols = ["http/1.1"]
        // Lets clients with several certificates choose the right one.
        configuration.sendCANameList = true
        return try NIOSSLContext(configuration: configured(configuration, limits))
    }

    /// Verifies the role instead of the host name, since nodes move and DNS can be forged.
    private static func diallerContext(
        _ chain: [NIOSSLCertificate],
        _ key: NIOSSLPrivateKey,
        _ roots: [NIOSSLCertificate],
        _ limits: SecurityLimits
    ) throws -> NIOSSLContext {
        var configuration = TLSConfiguration.makeClientConfiguration()
        configuration.certificateChain = chain.map { .certificate($0) }
        configuration.privateKey = .privateKey(key)
        configuration.trustRoots = .certificates(roots)
        configuration.certificateVerification = .noHostnameVerification
        return try NIOSSLContext(configuration: configured(configuration, limits))
    }
}
