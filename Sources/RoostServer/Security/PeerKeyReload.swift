import Settings
import TransportSecurity

/// Gives a running node the keys that its configuration has now.
struct PeerKeyReload: Sendable {
    let keyring: PeerKeyring
    let sources: SettingSources

    /// - Throws: `ConfigurationError` or `CredentialError`; the former keys stay.
    func perform(_ settings: ResolvedSettings) throws {
        let keys: PeerKeySettings
        do throws(ConfigurationError) { keys = try PeerKeySettings(reading: settings) } catch {
            throw error.withSource(in: settings)
        }
        let policy = try keys.policy()
        // A file that is missing for a moment must not open the port.
        if policy.keys.isEmpty, keyring.policy.requiresKey(.inbound) {
            throw ConfigurationError.value(
                .peerKey,
                "",
                wanted: "a key; to turn it off, first reload with "
                    + "\(Setting.peerKeyVerifyIncoming.key) false"
            )
        }
        try keyring.use(policy)
    }
}
