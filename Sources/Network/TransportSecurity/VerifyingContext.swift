import NIOSSL
import Synchronization

/// The context of a port that verifies its clients' certificates.
///
/// A resumed session skips the verification of its chain, and only the context that began it can
/// resume it. So the context is replaced when a CA expires or is revoked on which a session may
/// depend.
final class VerifyingContext: Sendable {
    private struct State {
        var context: NIOSSLContext
        var generation = 0
        /// The last second in which the CAs of all its sessions are valid, since 1970.
        var validUntil = Int64.max
    }

    private let configuration: TLSConfiguration
    private let state: Mutex<State>

    /// - Parameter configuration: must name no file, since an event loop uses it again.
    init(configuration: TLSConfiguration) throws {
        self.configuration = configuration
        state = Mutex(State(context: try NIOSSLContext(configuration: configuration)))
    }

    /// The context for a handshake that begins now.
    /// - Parameter generation: that of the `CertifiedConnections.Handshake`.
    func context(at now: Int64, generation: Int = 0) throws -> NIOSSLContext {
        try state.withLock { state in
            if now > state.validUntil || generation > state.generation {
                let context = try NIOSSLContext(configuration: configuration)
                state = State(context: context, generation: max(generation, state.generation))
            }
            return state.context
        }
    }

    /// Ends the sessions that have begun so far, after this second at the latest.
    func endSessions(after time: Int64) {
        state.withLock { $0.validUntil = min($0.validUntil, time) }
    }
}
