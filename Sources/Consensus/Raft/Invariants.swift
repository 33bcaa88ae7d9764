// What holds between two calls of a node, whatever its peers have sent. Raft's guarantees across
// nodes depend on peers and disks, so the simulator checks those.
extension RaftNode {
    func assertInvariants() {
        log.assertInvariants()
        assert(memberships.currentIndex <= log.last, "the membership is in the log")
        assert(role == .follower || role == .preCandidate || vote == id, "a candidate has its vote")
        assert(role == .follower || forwarded.count == 0, "only a follower forwards reads")
        assert(
            pendingSnapshot != nil || writes.durable < writes.issued || log.durable == log.written,
            "a written entry is durable, or its write is outstanding"
        )
        if role == .leader { assertLeading() } else { assertNotLeading() }
    }

    private func assertLeading() {
        assert(leader == id, "a leader knows no other")
        assert(log.lastTerm == term && log.last >= termStart, "a leader's log ends in its term")
        assert(tracker.position(of: id) == nil, "a leader is not its own follower")
        assert(tracker.peers.allSatisfy { $0.match <= log.last }, "a match is in the leader's log")
        assert(tracker.peers.allSatisfy { $0.match < $0.next }, "sending goes on after the match")
        assert(
            tracker.peers.allSatisfy { $0.state == .replicate || $0.inflights.count == 0 },
            "only a follower that replicates has a window"
        )
    }

    private func assertNotLeading() {
        assert(leader != id, "a node that steps down forgets that it led")
        assert(role == .follower || leader == nil, "a candidate knows no leader")
        assert(tracker.peers.isEmpty, "only a leader tracks followers")
        assert(transfer == nil, "a transfer ends with the leadership")
        assert(snapshotTransfers.isEmpty, "only a leader sends snapshots")
        assert(reads.count == 0, "reads fail when the leadership ends")
        assert(!reads.holdsLease(at: now), "a lease ends with the leadership")
    }
}
