import NIOSSL

/// What this side presents: a certificate, its issuers, and its key.
struct OwnCertificate {
    let leaf: ParsedCertificate
    /// The chain in DER, the leaf first.
    let encoded: [[UInt8]]
    let chain: [NIOSSLCertificateSource]
    let key: NIOSSLPrivateKeySource

    init(certificate file: PEMFile, key keyFile: PEMFile) throws(CredentialError) {
        encoded = try file.chain()
        do {
            leaf = try ParsedCertificate(encoded[0])
            chain = try encoded.map {
                _ = try ParsedCertificate($0)
                return .certificate(try NIOSSLCertificate(bytes: $0, format: .der))
            }
        } catch { throw CredentialError(file.path, "has an invalid certificate") }
        try Self.requireUsableKey(of: encoded[0], in: file)
        let key = try keyFile.privateKey()
        guard Self.isKey(key, of: encoded[0]) else {
            throw CredentialError(keyFile.path, "does not match the certificate in \(file.path)")
        }
        self.key = .privateKey(key)
    }

    /// Throws if the certificate has an unsupported kind of key. Such a key does not even load,
    /// which would look like a wrong password.
    static func requireUsableKey(of certificate: [UInt8], in file: PEMFile) throws(CredentialError)
    {
        guard let flaw = try? ParsedCertificate(certificate).handshakeFlaw else { return }
        throw CredentialError(file.path, "the certificate \(flaw)")
    }

    static func isKey(_ key: NIOSSLPrivateKey, of certificate: [UInt8]) -> Bool {
        guard let loaded = try? NIOSSLCertificate(bytes: certificate, format: .der) else {
            return false
        }
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: [.certificate(loaded)],
            privateKey: .privateKey(key)
        )
        configuration.trustRoots = .certificates([])
        return (try? NIOSSLContext(configuration: configuration)) != nil
    }
}
