import Raft

/// Passes barriers to Raft, which has a quorum confirm them.
extension Consensus {
    mutating func requestReads(_ barriers: [HeldBarrier], _ effects: inout [ConsensusEffect]) {
        guard !barriers.isEmpty else { return }
        guard let leader = leadership?.leader, !unreachable.contains(leader), !defersReads else {
            return reads.hold(barriers)
        }
        reads.ask(barriers, of: &node, &effects)
    }

    mutating func complete(_ states: [ReadState], _ effects: inout [ConsensusEffect]) {
        for read in states {
            if read.index != nil { renewals.succeeded(read.id) }
            reads.complete(read, &effects)
        }
    }

    /// The response to a follower's read that the follower must repeat at its next tick; nil for
    /// any other message.
    func deferral(of message: Message) -> Message? {
        guard case .readRequest(let read) = message.body, defersReads,
            message.term == leadership?.term
        else { return nil }
        let body = Message.Body.readResponse(read, index: nil)
        return Message(from: node.id, to: message.from, term: message.term, body: body)
    }
}
