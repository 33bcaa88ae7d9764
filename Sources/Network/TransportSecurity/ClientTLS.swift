package import NIOSSL

/// A node's own files, versions and ciphers, for connections that it opens to other programs.
package struct ClientTLS: Sendable {
    private let credentials: ClientCredentials
    private let options: TLSOptions

    package init(credentials: ClientCredentials, options: TLSOptions) {
        self.credentials = credentials
        self.options = options
    }

    /// Reads the files.
    package func configuration() throws(CredentialError) -> TLSConfiguration {
        try credentials.configuration(options: options)
    }

    package func checkFiles() throws(CredentialError) { _ = try configuration() }
}
