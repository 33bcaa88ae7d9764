import Synchronization
package import ZooKeeperAuth

/// Which identities clients can prove by SASL and certificates, and which they must.
package struct AuthenticationRules: Sendable {
    package var sasl = SASLPolicy()
    /// Whether a port asks clients for certificates.
    package var takesCertificates = false
    /// `zookeeper.superUser`.
    package var saslSuperUsers: Set<String> = []
    /// `X509AuthenticationProvider.superUser`.
    package var certificateSuperUser: String?
    /// `allowSaslFailedClients`.
    package var allowsFailedClients = false
    /// `enforce.auth.schemes`: a client needs an identity of one of them. Empty: of none.
    package var requiredSchemes: [String] = []

    package init() {}
}

/// The rules that count now. A connection keeps those that it began with.
package final class CurrentAuthenticationRules: Sendable {
    private let stored = Mutex(AuthenticationRules())

    package init() {}

    package var rules: AuthenticationRules {
        get { stored.withLock { $0 } }
        set { stored.withLock { $0 = newValue } }
    }
}
