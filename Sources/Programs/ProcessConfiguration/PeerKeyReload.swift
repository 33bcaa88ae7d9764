package import KeyRotation
package import Settings
import TransportSecurity

/// Gives a running node the keys that its configuration has now.
package struct PeerKeyReload: Sendable {
    package let local: LocalKeys
    package let sources: SettingSources

    package init(local: LocalKeys, sources: SettingSources) {
        self.local = local
        self.sources = sources
    }

    /// - Throws: `ConfigurationError` or `CredentialError`; the former keys stay.
    package func perform(_ settings: ResolvedSettings) throws {
        let keys: PeerKeySettings
        do throws(ConfigurationError) { keys = try PeerKeySettings(reading: settings) } catch {
            throw error.withSource(in: settings)
        }
        let policy = try keys.policy()
        // A file that is missing for a moment must not open the port.
        let isClosed = local.policy.requiresKey(.inbound)
        guard try local.load(configured: policy, requiresKey: isClosed) else {
            throw ConfigurationError.value(
                .peerKey,
                "",
                wanted: "a key; to turn it off, first reload with "
                    + "\(Setting.peerKeyVerifyIncoming.key) false"
            )
        }
    }
}
