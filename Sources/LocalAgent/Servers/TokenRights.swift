import Bytes

/// Whether clients may use the agent's own routes, by their tokens.
///
/// The agent knows no tokens. It asks a server whether one may read /v1/agent/self, and takes the
/// response for its other routes too. It is kept for a while, and beyond that as long as no server
/// can be asked, as with Consul's `extend-cache`.
struct TokenRights {
    enum Decision: Equatable {
        case allowed
        /// With the server's error text.
        case refused(String)
        /// A server must be asked.
        case unknown
    }

    private struct Entry {
        var decision: Decision
        var time: Int64
    }

    private let limits: AgentLimits
    private var entries: [ByteString: Entry] = [:]

    init(_ limits: AgentLimits) {
        self.limits = limits
    }

    func decision(for token: ByteString, now: Int64) -> Decision {
        guard let entry = entries[token], now - entry.time < limits.tokenMilliseconds else {
            return .unknown
        }
        return entry.decision
    }

    /// A server was asked, or none could be.
    mutating func learn(
        _ token: ByteString,
        _ result: Result<OwnResponse, AgentError>,
        now: Int64
    ) -> Decision {
        let decision: Decision
        switch result {
        case .success(let response) where response.status == 200: decision = .allowed
        case .success(let response) where response.status == 403: decision = .refused(response.text)
        default: return entries[token]?.decision ?? .refused("Permission denied")
        }
        if entries[token] != nil || entries.count < limits.tokensMax {
            entries[token] = Entry(decision: decision, time: now)
        }
        return decision
    }

    /// Forgets tokens that are no longer used.
    mutating func sweep(now: Int64) {
        entries = entries.filter { now - $0.value.time < 100 * limits.tokenMilliseconds }
    }
}
