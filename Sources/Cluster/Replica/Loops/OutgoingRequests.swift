import Bytes
import LogCommands

/// Requests of one event loop that are handed over at the end of its turn.
struct OutgoingRequests {
    private let limits: ReplicaLimits
    private var requests = LoopRequests()
    /// The size of the last batch, which is the capacity to reserve for the next.
    private var lastProposalCount = 0
    /// Refuses all further requests if set.
    var isStopped = false

    init(limits: ReplicaLimits) {
        self.limits = limits
    }

    var isFull: Bool { requests.proposals.count >= limits.outgoingProposalsMax }

    /// - Returns: why the command is refused; nil if it may be appended.
    @inline(__always)
    func refusal(ofCommandBytes bytes: Int) -> Refusal? {
        if isStopped { return .stopping }
        guard bytes > limits.commandBytesMax else { return nil }
        return .tooLarge(bytes: bytes, bound: limits.commandBytesMax)
    }

    mutating func append(_ proposal: consuming PendingProposal) {
        if requests.proposals.isEmpty { requests.proposals.reserveCapacity(lastProposalCount) }
        requests.weight += Int(proposal.origin.weight)
        requests.proposals.append(proposal)
    }

    mutating func close(_ connection: Origin.Connection) { requests.closed.append(connection) }

    /// - Returns: why the barrier is refused; nil if it is accepted.
    mutating func barrier(from origin: Origin) -> Refusal? {
        if isStopped { return .stopping }
        requests.barriers.append(origin)
        return nil
    }

    mutating func renew(_ session: SessionID) { requests.heartbeats.zooKeeper.insert(session) }
    mutating func renew(consul session: ByteString) { requests.heartbeats.consul.insert(session) }
    mutating func excuse(_ session: ByteString) { requests.heartbeats.excused.insert(session) }
    mutating func renew(_ check: CheckKey) { requests.heartbeats.checks.insert(check) }

    /// Removes and returns the collected requests; nil if there are none.
    mutating func take() -> LoopRequests? {
        guard !requests.isEmpty else { return nil }
        lastProposalCount = requests.proposals.count
        return exchange(&requests, with: LoopRequests())
    }
}
