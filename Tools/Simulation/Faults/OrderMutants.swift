import Replica

/// The mutants that break the order of a connection's requests.
extension Mutant {
    var concernsOrder: Bool {
        [
            .skipsForwardedWrite, .swapsForwardedWrites, .swapsReplies, .readsTooEarly,
            .readsTooLate, .resumesInThePast,
        ].contains(self)
    }

    func adjustForOrder(_ settings: inout TrialSettings) {
        // Under older leaders and on slow wires, writes are held when earlier ones are lost.
        (settings.nodeCount, settings.outdatedCount, settings.pipelineCount) = (3, 3, 3)
        (settings.keyClientCount, settings.znodeClientCount, settings.ownerCount) = (0, 0, 0)
        (settings.faultyMicroseconds, settings.faultMicroseconds) = (14_000_000, 700_000)
        settings.faults = [
            .processCrash, .brokenConnections, .brokenConnections, .slowWires, .leadershipTransfer,
        ]
        // So small that some bursts are refused in the middle.
        (settings.replica.forwardedMax, settings.replica.heldMax) = (6, 32)
    }

    func spoil(_ requests: inout ForwardedRequests) {
        guard requests.proposals.count > 1 else { return }
        switch self {
        case .skipsForwardedWrite: requests.proposals.removeFirst()
        case .swapsForwardedWrites: requests.proposals.swapAt(0, 1)
        default: return
        }
        requests.removeMarks()
    }

    /// - Parameter replies: whole frames.
    func spoil(replies: [UInt8]) -> [UInt8] {
        guard self == .swapsReplies else { return replies }
        let firstBytes = 4 + replies.prefix(4).reduce(0) { $0 << 8 | Int($1) }
        return Array(replies.dropFirst(firstBytes)) + replies.prefix(firstBytes)
    }

    /// Moves the result of a read by one write.
    func spoil(_ state: inout OrderChecker.State, isFirst: Bool, lastSent: Int) {
        let step =
            switch (self, isFirst) {
            case (.readsTooEarly, false), (.resumesInThePast, true): state.version > 0 ? -1 : 0
            case (.readsTooLate, false): state.number < lastSent ? 1 : 0
            default: 0
            }
        state.number += step
        state.version += step
    }
}

extension ForwardedRequests {
    /// Makes the leader treat them as versions before 0.18.0 do.
    mutating func removeMarks() {
        for place in proposals.indices { proposals[place].id = proposals[place].id.unmarked }
    }
}
