/// The outcome of an applied entry.
public enum Outcome: Equatable, Sendable {
    /// An entry that no client waits for: a leader's first, a membership change, a new level.
    case none
    case znode(ZnodeOutcome)
    case consul(ConsulOutcome)
    indirect case member(MemberOutcome)
    indirect case restore(RestoreOutcome)
}
