import NIOCore
import Platform
package import TransportSecurity

/// TLS towards the servers.
package struct ServerSecurity: Sendable {
    private let context: ClientContext
    private let identity: ServerIdentity
    private let verifies: Bool
    /// The same for their peer ports.
    package let atPeerPort: PeerPortDialler.TLS
    /// Flaws of the files that do not prevent use.
    package let warnings: [String]

    /// Reads the files.
    /// - Parameter verifies: false: any certificate is accepted.
    package init(
        credentials: ClientCredentials,
        options: TLSOptions,
        identity: ServerIdentity,
        verifies: Bool
    ) throws(AgentError) {
        do throws(CredentialError) {
            warnings = try credentials.checkFiles(now: wallMilliseconds() / 1_000)
            context = try credentials.context(options: options, verifies: verifies)
        } catch { throw .security(path: error.path, reason: error.reason) }
        self.identity = identity
        self.verifies = verifies
        atPeerPort = PeerPortDialler.TLS(
            credentials: credentials,
            options: options,
            identity: identity,
            verifies: verifies
        )
    }

    /// Call it on the channel's event loop, before it connects.
    func addHandlers(to channel: any Channel, host: String) throws {
        try identity.addHandlers(to: channel, context: context, host: host, verifies: verifies)
    }
}
