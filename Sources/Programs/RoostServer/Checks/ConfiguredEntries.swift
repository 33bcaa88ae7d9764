import Bytes
import LogCommands
import Logging
import MembershipDriver
import Replica

/// Stores the config entries of `config_entries.bootstrap` that do not exist.
struct ConfiguredEntries {
    let replica: ReplicaClient
    let status: SharedStatus
    let logger: Logger

    /// Tries until it is done, which takes a leader and level 4, or is cancelled.
    func store(_ entries: [StoredObject]) async {
        var missing = entries[...]
        while let entry = missing.first, !Task.isCancelled {
            let command = ObjectCommand.set(entry, if: .index(0)).encode(CommandHeader())
            guard status.current.level >= .four, let outcome = try? await replica.apply(command)
            else {
                // A cancellation ends the pause early.
                try? await Task.sleep(for: .milliseconds(ServerLimits.registerRetryMilliseconds))
                continue
            }
            missing = missing.dropFirst()
            guard case .consul(.object(.refused(let reason))) = outcome else { continue }
            logger.error(
                "failed to store a config entry of the configuration",
                metadata: ["entry": "\(entry.name)", "error": "\(reason)"]
            )
        }
    }
}
