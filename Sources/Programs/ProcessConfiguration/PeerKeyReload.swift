import KeyRotation
import Settings
import TransportSecurity

/// Gives a running node the keys that its configuration has now.
struct PeerKeyReload: Sendable {
    let local: LocalKeys
    let sources: SettingSources

    /// - Throws: `ConfigurationError` or `CredentialError`; the former keys stay.
    func perform(_ settings: ResolvedSettings) throws {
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
