import Backup
import Bytes
import IPAddresses
import Platform
import RaftStore
import Settings
import TextFormats
import TransportSecurity

/// Consul ignores `encrypt` once it has a keyring, so its files often name a key that was removed
/// long ago, or none. Roost would admit servers by that key, or without one.
extension ServerConfiguration {
    /// The keys that Consul's server has left in the data directory, the current one first. Empty
    /// once Roost has run there, since its own keys count from then on.
    private var consulsKeys: [String] {
        let isImported = FileSystem.exists("\(dataDirectory)/\(SnapshotRestore.importsName)")
        guard role == .server, isImported || !WriteAheadLog.exists(ownLog),
            !settings.bool(.disableKeyringFile),
            let contents = try? FileSystem.contents("\(dataDirectory)/serf/local.keyring"),
            case .array(let keys)? = try? JSONParser.parse(contents.rawSpan, depthMax: 2)
        else { return [] }
        return keys.compactMap { if case .string(let key) = $0 { key.text } else { nil } }
    }

    private var configuredKey: String? {
        (try? PeerKeySettings(reading: settings).policy())?.keys.first?.base64
    }

    /// What to do if the keyring has replaced the configured key; nil if it has not.
    var outdatedGossipKeyAdvice: String? {
        guard let current = consulsKeys.first, configuredKey != current else { return nil }
        return "encrypt is not the pool's current key; before the servers move, copy the first "
            + "key of serf/local.keyring there, on all machines, and reload the agents"
    }

    /// Throws if the peer port would admit somebody whom Consul's pool refuses.
    func checkGossipKey() throws(ConfigurationError) {
        guard let advice = outdatedGossipKeyAdvice else { return }
        if let configuredKey {
            // A key from Roost's own settings was chosen for Roost.
            guard case .consul = settings.entry(.peerKey).source,
                settings.text(.peerKeyFile).isEmpty, !consulsKeys.contains(configuredKey)
            else { return }
        } else {
            guard security.isPeerPortOpen, !HostText.isLoopback(bind),
                settings.bool(.peerKeyVerifyIncoming)
            else { return }
        }
        throw .file(
            path: "\(dataDirectory)/serf/local.keyring",
            reason: "\(advice). Otherwise a server that Consul refuses could join and get all "
                + "data. If you have chosen another key on purpose, delete this file"
        )
    }
}
