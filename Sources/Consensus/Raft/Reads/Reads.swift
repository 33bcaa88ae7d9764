import Invariants

// Linearizable reads from any node (thesis §6.4).
//
// A read is safe once a quorum has been in the leader's term at some time after the read arrived.
// Terms never decrease, so no later leader was elected before the read, and the leader's commit
// index covers every write that was acknowledged by then. No clock takes part. Three kinds of
// members count: the leader, those that respond to a round, and the read's witness.

extension RaftNode {
    // MARK: On the leader

    mutating func acceptRead(_ id: ReadID, from node: NodeID, witness: NodeID? = nil) {
        precondition(role == .leader, "only a leader accepts reads")
        let read = ReadQueue.Read(id: id, from: node, witness: witness, index: log.commit)
        guard isTermCommitted else { return reads.waitForTerm(read) }
        let own = self.id
        guard memberships.current.isQuorum({ $0 == own || $0 == witness }) else {
            return reads.waitForRound(read)
        }
        serve(read)
    }

    /// Continues the reads that have waited for the term's first commit.
    mutating func resumeReads() {
        for read in reads.takeWaitingForTerm() {
            acceptRead(read.id, from: read.from, witness: read.witness)
        }
    }

    /// Begins a round for waiting reads unless one is in progress; later reads share the next one.
    /// If a voter that was asked is late, the next heartbeats carry the round to all.
    mutating func beginReadRound() {
        guard reads.wantsRound, !reads.isRoundUnderWay else { return }
        reads.beginRound()
        askForConfirmation()
    }

    /// Sends the newest round to as few voters as its reads need, the promptest first.
    mutating func askForConfirmation() {
        let (membership, own) = (memberships.current, id)
        var asked: [NodeID] = []
        for witness in reads.witnesses {
            while !membership.isQuorum({ $0 == own || $0 == witness || asked.contains($0) }) {
                let others = tracker.peers.filter {
                    $0.id != witness && !asked.contains($0.id) && membership.isVoter($0.id)
                }
                guard let peer = others.min(by: { $0.isPrompter(than: $1) }) else { break }
                asked.append(peer.id)
                sendHeartbeat(to: peer)
            }
        }
    }

    mutating func confirmReads() {
        guard reads.isRoundUnderWay else { return }
        for witness in reads.witnesses {
            let confirmed = memberships.current.quorumValue { node in
                if node == id || node == witness { return reads.round }
                return tracker.progress(of: node)?.confirmedRound ?? 0
            }
            for read in reads.confirm(confirmed, with: witness) { serve(read) }
        }
    }

    private mutating func serve(_ read: ReadQueue.Read) {
        precondition(role == .leader, "only a leader confirms reads")
        invariant(read.index >= termStart, "a read sees the commits of earlier terms")
        invariant(read.index <= log.commit, "a read waits for committed entries only")
        if read.from == id {
            readStates.append(ReadState(id: read.id, index: read.index))
        } else {
            send(to: read.from, .readResponse(read.id, index: read.index))
        }
    }

    mutating func failAcceptedReads() {
        for read in reads.removeAll() {
            if read.from == id {
                readStates.append(ReadState(id: read.id, index: nil))
            } else {
                send(to: read.from, .readResponse(read.id, index: nil))
            }
        }
    }

    /// - Parameter term: the sender's when it asked.
    mutating func receiveReadRequest(_ read: ReadID, from node: NodeID, term: Term) {
        if role == .leader, reads.count < limits.waitingReadsMax {
            acceptRead(read, from: node, witness: term == self.term ? node : nil)
        } else {
            send(to: node, .readResponse(read, index: nil))
        }
    }

    // MARK: On a follower

    mutating func receiveReadResponse(_ read: ReadID, index: LogIndex?) {
        guard forwarded.remove(read) else {
            // The read has expired before its response came. Lengthen the timeout, or on a slow
            // link every retry would expire too.
            if index != nil { timeout.silenceEnded(afterTicks: UInt64(limits.electionTicks)) }
            return
        }
        readStates.append(ReadState(id: read, index: index))
    }

    /// Fails reads without a response within the election timeout, so that they are retried.
    mutating func expireForwardedReads() {
        let timeout = UInt64(self.timeout.ticks)
        guard forwarded.count > 0, now >= timeout else { return }
        fail(forwarded.takeAll(before: now - timeout))
    }

    mutating func failForwardedReads() { fail(forwarded.takeAll()) }

    private mutating func fail(_ ids: [ReadID]) {
        readStates += ids.map { ReadState(id: $0, index: nil) }
    }
}
