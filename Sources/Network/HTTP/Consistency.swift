/// How fresh the result of a read must be.
public enum Consistency: UInt8, Hashable, Sendable {
    /// The leader's state. Roost confirms it as it does for `consistent`.
    case leader
    /// The leader's state, after a quorum has confirmed that it leads.
    case consistent
    /// Any server's state.
    case stale

    /// The value of X-Consul-Effective-Consistency.
    public var name: String {
        switch self {
        case .leader: "leader"
        case .consistent: "consistent"
        case .stale: "stale"
        }
    }
}
