/// A node's own files, versions and ciphers, for connections that it opens to other programs.
package struct ClientTLS: Sendable {
    package let credentials: ClientCredentials
    package let options: TLSOptions

    package init(credentials: ClientCredentials, options: TLSOptions) {
        self.credentials = credentials
        self.options = options
    }
}
