package import NIOSSL

/// The files of a program that connects to servers: an agent, or a client command.
package struct ClientCredentials: Sendable {
    /// A file or a directory; nil: the system's CAs.
    private let authority: String?
    private let certificate: String?
    private let key: String?
    package var passwords = StorePasswords()

    /// A client needs no certificate of its own; one without its key is not used.
    package init(authority: String?, certificate: String?, key: String?) {
        self.authority = authority
        self.certificate = certificate
        self.key = key
    }

    /// Reads the files. The result verifies the server's issuer and host name.
    package func configuration(
        options: TLSOptions = TLSOptions(),
        limits: SecurityLimits = SecurityLimits()
    ) throws(CredentialError) -> TLSConfiguration {
        var configuration = TLSConfiguration.makeClientConfiguration()
        options.apply(to: &configuration)
        if let authority {
            let files = try PEMFile.authorities(
                at: authority,
                password: passwords.authority,
                limits: limits
            )
            configuration.trustRoots = .certificates(try PEMFile.certificates(in: files))
        }
        if let certificate, let key {
            let chain = try PEMFile(certificate, password: passwords.key, limits: limits)
                .certificates()
            configuration.certificateChain = chain.map { .certificate($0) }
            configuration.privateKey = .privateKey(
                try PEMFile(key, password: passwords.key, limits: limits).privateKey(
                    of: chain[0],
                    in: certificate
                )
            )
        }
        return configuration
    }

    /// Reads the files. The context leaves the server's name to `ServerVerificationHandler`.
    /// - Parameter verifies: false: any issuer is accepted.
    package func context(
        options: TLSOptions,
        verifies: Bool,
        applicationProtocols: [String] = []
    ) throws(CredentialError) -> NIOSSLContext {
        var configuration = try configuration(options: options)
        configuration.applicationProtocols = applicationProtocols
        configuration.certificateVerification = verifies ? .noHostnameVerification : .none
        do { return try NIOSSLContext(configuration: configuration) } catch {
            throw .unusable(certificate ?? authority ?? "the system's CA certificates")
        }
    }
}
