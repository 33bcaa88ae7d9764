import Bytes
import HTTP
import LogCommands
import Replica
import StateMachine

/// Says why a lock is refused in the minute after a restore. The outcome of its entry does not, so
/// the state is read before the entry is proposed.
package struct RestoreDelay: Sendable {
    let reason: String

    /// Fails unless the minute runs, and one of the keys is free.
    init?(locking keys: [ByteString], on loop: ConsulLoop) throws(StateError) {
        guard !keys.isEmpty else { return nil }
        let seconds = try loop.replica.firstDelayRemainder().keySeconds
        guard seconds > 0 else { return nil }
        let isAnyFree = try loop.replica.read { view throws(StateError) in
            for key in keys {
                let name = key.bytes
                guard let entry = try view.key(name.rawSpan) else { return true }
                if entry.session.byteCount == 0 { return true }
            }
            return false
        }
        guard isAnyFree else { return nil }
        reason = "the cluster was restored, and grants no new lock for another \(seconds) s"
    }

    /// The response to `?acquire`.
    var responseKind: ResponseKind {
        .entry { outcome, _ in
            var response = OutcomeResponse.respond(outcome, .keyWrite)
            if case .consul(.key(false)) = outcome {
                response.head.fields += [HeaderField("X-Roost-Reason", reason)]
            }
            return response
        }
    }
}
