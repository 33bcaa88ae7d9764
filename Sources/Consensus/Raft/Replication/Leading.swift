import Invariants

// Replication on the leader (thesis §3.5, §3.6, §10.2).

extension RaftNode {
    // MARK: Appending

    func requireProposable() throws(RaftError) {
        guard role == .leader else { throw .notLeader(leader: leader) }
        if let transfer { throw .transferring(target: transfer.target) }
        if uncommittedBytes >= limits.uncommittedBytesMax
            || log.tail.weightBytes >= limits.heldBytesMax
        {
            throw .overloaded(uncommittedBytes: uncommittedBytes)
        }
    }

    func requireRoom(for payloads: [[UInt8]]) throws(RaftError) {
        precondition(!payloads.isEmpty, "a proposal proposes something")
        for payload in payloads where payload.count > limits.payloadBytesMax {
            throw .payloadTooLong(bytes: payload.count, bytesMax: limits.payloadBytesMax)
        }
    }

    @inline(__always)
    mutating func appendOwn(_ kind: Entry.Kind, _ payload: [UInt8]) {
        precondition(role == .leader, "only a leader creates entries")
        let entry = Entry(index: log.last.next, term: term, kind: kind, payload: payload)
        uncommittedBytes += entry.weightBytes
        log.append(entry)
    }

    // MARK: Sending

    /// Sends new entries to the followers, in parallel with the leader's own write.
    mutating func sendAppends() throws(LogStorageError) {
        for position in tracker.indices { try sendAppends(at: position) }
    }

    private mutating func sendAppends(at position: Int) throws(LogStorageError) {
        if tracker[position].mayProbe() {
            try sendAppend(at: position, bytesMax: min(limits.probeBytesMax, limits.appendBytesMax))
        }
        while tracker[position].mayStream(last: log.last, limits: limits) {
            try sendAppend(at: position)
        }
        if tracker[position].needsEmptyAppend(commit: log.commit) {
            try sendAppend(at: position, bytesMax: 0)
        }
    }

    private mutating func sendAppend(
        at position: Int,
        bytesMax: Int? = nil
    ) throws(LogStorageError) {
        precondition(role == .leader, "only a leader sends entries")
        let next = tracker[position].next
        guard let previousTerm = try log.term(at: next.previous),
            var entries = try entriesToSend(from: next, bytesMax: bytesMax ?? limits.appendBytesMax)
        else { return try sendSnapshot(at: position) }
        if tracker[position].mayProbe(), entries.first?.weightBytes ?? 0 > limits.probeBytesMax {
            entries = []
        }
        invariant((entries.first?.index ?? next) == next, "the entries follow the previous index")
        let append = Message.Append(
            previousIndex: next.previous,
            previousTerm: previousTerm,
            commit: log.commit,
            entries: entries
        )
        tracker[position].sent(append, bytes: entries.reduce(0) { $0 + $1.weightBytes })
        send(to: tracker[position].id, .append(append))
    }

    /// Reads the entries for an append; nil if they were compacted, which can happen at any time,
    /// or if they are damaged and a snapshot can take their place.
    private func entriesToSend(
        from next: LogIndex,
        bytesMax: Int
    ) throws(LogStorageError) -> [Entry]? {
        if bytesMax == 0 { return [] }
        do {
            return try log.entries(from: next, through: log.last, bytesMax: bytesMax)
        } catch {
            if case .compacted = error { return nil }
            if case .damaged = error, next <= log.delivered { return nil }
            throw error
        }
    }

    /// Requests a snapshot transfer to the follower.
    private mutating func sendSnapshot(at position: Int) throws(LogStorageError) {
        let peer = tracker[position]
        let first = try log.storage.firstIndex()
        guard let snapshot = try log.storage.snapshot(), snapshot.index.next >= first,
            snapshot.index >= peer.next
        else {
            needsSnapshot = true
            tracker[position].awaitSnapshot()
            return
        }
        tracker[position].beginSnapshot(snapshot.index)
        snapshotTransfers.append(SnapshotTransfer(to: peer.id, term: term, snapshot: snapshot))
    }

    mutating func sendHeartbeats(beginningRound: Bool) {
        precondition(role == .leader, "only a leader sends heartbeats")
        heartbeatElapsed = 0
        if beginningRound { reads.beginRound() }
        for peer in tracker.peers { sendHeartbeat(to: peer) }
        // A change of the membership may have made a quorum of those that have responded.
        confirmReads()
    }

    mutating func sendHeartbeat(to peer: Progress) {
        let heartbeat = Message.Heartbeat(commit: min(peer.match, log.commit), round: reads.round)
        send(to: peer.id, .heartbeat(heartbeat))
    }

    // MARK: Responses

    mutating func receiveAppendResponse(
        _ response: Message.AppendResponse,
        from node: NodeID
    ) throws(LogStorageError) {
        guard role == .leader, let position = tracker.position(of: node) else { return }
        tracker[position].heard(at: now)
        switch response {
        case .accepted(let match):
            guard match <= log.last else { return }
            if tracker[position].accepted(match) { advanceCommit() }
            if transfer?.target == node { pushTransfer() }
        case .rejected(let previous, let hintIndex, let hintTerm):
            let hint = LogPosition(term: hintTerm, index: min(hintIndex, log.last))
            try receiveRejection(of: previous, hint: hint, at: position)
        }
    }

    private mutating func receiveRejection(
        of previous: LogIndex,
        hint: LogPosition,
        at position: Int
    ) throws(LogStorageError) {
        let peer = tracker[position]
        let hasLost = peer.deniesMatch(previous: previous)
        let resume = try log.lastIndex(
            withTermAtMost: hint.term,
            from: hasLost ? .zero : peer.match,
            through: hint.index
        )
        if hasLost {
            let kept = min(resume, previous.previous)
            losses.append(EntryLoss(member: peer.id, acknowledged: peer.match, kept: kept))
            tracker[position].forget(resume: kept)
        } else {
            _ = tracker[position].rejected(previous: previous, resume: resume)
        }
    }

    mutating func receiveHeartbeatResponse(round: UInt64, from node: NodeID) {
        // Even after stepping down, record the contact: this response may only have been late.
        guard role == .leader else { return recordContact(at: now) }
        guard let position = tracker.position(of: node) else { return }
        tracker[position].heard(at: now)
        reads.responseCount += 1
        tracker[position].confirmed(round: min(round, reads.round), place: reads.responseCount)
        tracker[position].heartbeatAcknowledged(last: log.last)
        if transfer?.target == node { pushTransfer() }
        confirmReads()
    }

    // MARK: Committing

    /// Commits what a quorum has made durable; this node counts its own durable entries. Only
    /// entries of the current term are counted; older ones are committed with them (thesis §3.6.2,
    /// figure 3.7).
    mutating func advanceCommit() {
        guard role == .leader else { return }
        let reached = memberships.current.quorumValue { node in
            if node == id { return log.durable.rawValue }
            return tracker.progress(of: node)?.match.rawValue ?? 0
        }
        invariant(reached <= log.last.rawValue, "no quorum has more than the leader")
        guard reached >= termStart.rawValue, log.commit(to: LogIndex(reached)) else { return }
        resumeReads()
        leaveJointIfDue()
        stepDownIfRemoved()
    }

    var isTermCommitted: Bool { log.commit >= termStart }

    // MARK: Status

    func peerStatus(_ peer: Progress) -> PeerStatus {
        var state = PeerStatus.State.replicate
        var pending: LogIndex?
        switch peer.state {
        case .probe: state = .probe
        case .replicate: break
        case .snapshot(let index): (state, pending) = (.snapshot, index)
        }
        return PeerStatus(
            id: peer.id,
            isVoter: memberships.current.isVoter(peer.id),
            state: state,
            match: peer.match,
            next: peer.next,
            lagCount: log.last.count(after: peer.match),
            inflightCount: peer.inflights.count,
            inflightBytes: peer.inflights.bytes,
            pendingSnapshot: pending,
            ticksSinceContact: Int(now - peer.contactTick),
            isCaughtUp: isCaughtUp(peer),
            takesReports: reports.isTaken(by: peer.id),
            fitness: peer.fitness,
            hasForgotten: peer.forgotten != nil
        )
    }
}
