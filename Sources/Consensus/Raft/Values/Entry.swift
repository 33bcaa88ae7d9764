/// One entry of the replicated log.
public struct Entry: Hashable, Sendable {
    /// The payload's type. The raw values are part of the log format.
    public enum Kind: UInt8, Hashable, Sendable {
        /// A command for the state machine.
        case normal = 0
        /// An encoded `Membership`; in effect as soon as it is in the log.
        case configuration = 1
        /// No payload: a new leader's first entry, whose commit also commits all older ones.
        case empty = 2
    }

    public var index: LogIndex
    public var term: Term
    public var kind: Kind
    public var payload: [UInt8]

    public init(index: LogIndex, term: Term, kind: Kind = .normal, payload: [UInt8] = []) {
        self.index = index
        self.term = term
        self.kind = kind
        self.payload = payload
    }

    /// Added to the payload's size in every limit that counts bytes.
    public static let overheadBytes = 32

    /// The size that counts for limits.
    public var weightBytes: Int { payload.count + Entry.overheadBytes }
}

/// What a node must store besides its log.
package struct HardState: Hashable, Sendable {
    package var term: Term
    /// The node's vote in `term`.
    package var vote: NodeID?
    /// An index that is known to be committed. It may lag, since it is stored only with other
    /// writes.
    package var commit: LogIndex

    package init(term: Term = .zero, vote: NodeID? = nil, commit: LogIndex = .zero) {
        self.term = term
        self.vote = vote
        self.commit = commit
    }
}

/// What a snapshot covers: all entries up to `index`, whose entry has `term`.
package struct SnapshotDescriptor: Hashable, Sendable {
    package var index: LogIndex
    package var term: Term
    /// The membership in effect at `index`.
    package var membership: Membership

    package init(index: LogIndex, term: Term, membership: Membership) {
        self.index = index
        self.term = term
        self.membership = membership
    }
}
