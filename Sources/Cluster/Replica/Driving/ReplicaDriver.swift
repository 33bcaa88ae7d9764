package import Clocks
package import Raft
package import RaftStore

/// Runs `Consensus` for the thread that owns it: takes the inputs of its inbox, advances it, and
/// performs the effects. It also publishes the status, and tells the event loops what they must
/// know at once.
///
/// It has no thread and no clock. Its owner calls `turn`. For as long as there is a write, or else
/// `Consensus.beginUpkeep` has work, it passes that to the log and calls `finish`. There may be
/// more turns while the log waits for its disk.
package struct ReplicaDriver: ~Copyable {
    /// Effects of a change made here are performed by the next call.
    package var consensus: Consensus
    /// When the next tick of Raft's clock is due.
    package private(set) var nextTick = MonotonicTime.zero
    /// Whether the inbox had `stop`; there should be no further turn.
    package private(set) var isStopping = false
    private let inbox: Mailbox<ReplicaInput>
    private let loops: [LoopInbox]
    private let sharedStatus: SharedStatus
    private let tickMilliseconds: Milliseconds
    private let gate: WriteGate
    private var seatMonitor: SeatMonitor
    private var stalenessMonitor: StalenessMonitor
    private var isMembershipStepDue = false
    /// The log's last entry at the last tick, and when a tick first saw it.
    private var lastEntry = (index: LogIndex.zero, seenAt: MonotonicTime.zero)
    /// How many ticks the next turn may have to make up for.
    private var deferredTickCount = 0
    /// Buffers that are empty between calls, and are kept only to reuse their storage.
    private var effects: [ConsensusEffect] = []
    private var spareInputs: [ReplicaInput] = []

    package init(
        _ consensus: consuming Consensus,
        inbox: Mailbox<ReplicaInput>,
        loops: [LoopInbox],
        sharedStatus: SharedStatus,
        tickMilliseconds: Milliseconds
    ) {
        gate = WriteGate(limits: consensus.limits)
        self.consensus = consensus
        self.inbox = inbox
        self.loops = loops
        self.sharedStatus = sharedStatus
        self.tickMilliseconds = tickMilliseconds
        seatMonitor = SeatMonitor(seat: sharedStatus.current.standing.seat)
        stalenessMonitor = StalenessMonitor(tickMilliseconds: tickMilliseconds)
        self.consensus.awaitVoters(count: sharedStatus.current.awaitedVoterCount)
        publishLevelHolders()
    }

    /// Processes all inputs, and a tick if it is due.
    /// - Parameter now: it is read after the inputs are taken, so that a lease is never judged by a
    ///   time before a request's arrival.
    /// - Returns: a write to store; none while one is under way.
    package mutating func turn(
        now: @autoclosure () -> MonotonicTime,
        wall: WallTime,
        _ surroundings: some ReplicaSurroundings
    ) throws(ReplicaError) -> LogWrite? {
        guard consensus.takesInputs else { return nil }
        var inputs = exchange(&spareInputs, with: [])
        inbox.takeAll(into: &inputs)
        let now = now()
        gate.now = now
        if deferredTickCount > 0 { try performDeferredTicks(now: now, wall: wall, surroundings) }
        for place in inputs.indices {
            if var requests = inputs[place].takeRequests() {
                gate.admit(&requests)
                consensus.updateClocks(now, wall)
                try consensus.handle(consume requests, &effects)
            } else if case .report(let report) = inputs[place] {
                consensus.updateClocks(now, wall)
                try consensus.handle(report, &effects)
                handled(report, surroundings)
            } else {
                let input = inputs[place]
                try consensus.handle(input, now: now, wall: wall, &effects)
                handled(input, surroundings)
            }
        }
        inputs.removeAll(keepingCapacity: inputs.capacity <= ReplicaLimits.keptInputsMax)
        spareInputs = consume inputs
        if now >= nextTick { try tick(now: now, wall: wall, surroundings) }
        if gate.canRelease {
            consensus.updateClocks(now, wall)
            try consensus.handle(gate.release(), &effects)
        }
        if exchange(&isMembershipStepDue, with: false) { surroundings.steer(&consensus, now: now) }
        return try advance(surroundings)
    }

    /// Lets an idle node sleep through ticks at which it has nothing to send, so that it wakes only
    /// for heartbeats. Call it after a turn that has left no work.
    /// - Returns: when the next turn is due unless an input comes.
    package mutating func rest() -> MonotonicTime {
        let isIdle = nextTick - lastEntry.seenAt >= ReplicaLimits.idleMilliseconds
        deferredTickCount = isIdle ? consensus.quietTickCount : 0
        return nextTick + tickMilliseconds * Int64(deferredTickCount)
    }

    /// Performs the ticks that `rest` has deferred, each with the time at which it was due. They
    /// come before the inputs, or they would count as silence after the leader's heartbeat.
    private mutating func performDeferredTicks(
        now: MonotonicTime,
        wall: WallTime,
        _ surroundings: some ReplicaSurroundings
    ) throws(ReplicaError) {
        for _ in 0..<exchange(&deferredTickCount, with: 0) where now >= nextTick {
            try tick(now: nextTick, wall: wall, deferredUntil: now, surroundings)
        }
    }

    /// The log has stored the write of `turn` or of the last `finish`, or has failed to.
    /// - Returns: the next write to store.
    package mutating func finish(
        _ write: LogWrite,
        error: StoreError?,
        _ surroundings: some ReplicaSurroundings
    ) throws(ReplicaError) -> LogWrite? {
        try consensus.finish(write, error: error, &effects)
        publish(write, isStored: error == nil, surroundings)
        return try advance(surroundings)
    }

    /// The log has done its upkeep, or has failed to.
    /// - Returns: the next write to store.
    package mutating func finish(
        _ upkeep: LogUpkeep,
        error: StoreError?,
        _ surroundings: some ReplicaSurroundings
    ) throws(ReplicaError) -> LogWrite? {
        try consensus.finish(upkeep, error: error, &effects)
        return try advance(surroundings)
    }

    private mutating func handled(_ report: ApplyReport, _ surroundings: some ReplicaSurroundings) {
        gate.applied(weight: report.weight, hasOthers: report.hasOthers)
        if let members = report.members {
            surroundings.membersChanged(members)
            publishServers(surroundings)
            isMembershipStepDue = true
        }
        if let ensemble = report.ensemble { sharedStatus.setEnsemble(ensemble) }
        if let level = report.level {
            sharedStatus.setLevel(level)
            surroundings.levelChanged(level)
        }
        if report.ensemble != nil || report.level != nil { publishLevelHolders() }
        if report.members != nil || report.level != nil {
            surroundings.tellStorage(.clusterChanged)
        }
        sharedStatus.setApplied(report.applied)
    }

    /// Publishes what an input changes beside `Consensus`.
    private mutating func handled(
        _ input: ReplicaInput,
        _ surroundings: some ReplicaSurroundings
    ) {
        switch input {
        case .snapshotReceived(let manifest, _, _):
            if !consensus.uses(manifest) { surroundings.tellStorage(.snapshotIgnored(manifest)) }
        case .snapshotSent(_, succeeded: false): surroundings.tellStorage(.snapshotRefused)
        case .reached, .unreached: publishLevelHolders()
        case .removed(let peer): publishRemoval(by: peer, surroundings)
        case .excluded(let reason):
            sharedStatus.setExclusion(reason)
            post(.stoppedServing)
        case .addressesChanged: publishServers(surroundings)
        case .steer: isMembershipStepDue = true
        case .stop:
            isStopping = true
            consensus.handOver()
        default: break
        }
    }

    /// - Parameter deferredUntil: the present time, if `now` is the past time of a deferred tick.
    private mutating func tick(
        now: MonotonicTime,
        wall: WallTime,
        deferredUntil: MonotonicTime? = nil,
        _ surroundings: some ReplicaSurroundings
    ) throws(ReplicaError) {
        let tickMilliseconds = self.tickMilliseconds
        nextTick = now + tickMilliseconds
        consensus.backlogs.loopsDueAt = surroundings.loopsDueAt
        try consensus.tick(now: now, wall: wall, isDeferred: deferredUntil != nil, &effects)
        let status = consensus.status
        if status.last != lastEntry.index { lastEntry = (status.last, now) }
        let clusterCommit = consensus.clusterCommit
        seatMonitor.tick(status, clusterCommit: clusterCommit, now: now)
        let seat = seatMonitor.seat
        let knownCommit = seat.isMember ? clusterCommit : nil
        if let deferredUntil { stalenessMonitor.ran(at: deferredUntil) }
        let currentAt = stalenessMonitor.tick(status, clusterCommit: knownCommit, now: now)
        let found = SharedStatus.Tick(
            seat: seat,
            clusterCommit: clusterCommit,
            isTakingOver: status.role == .leader && !consensus.hasAppliedTerm(status),
            currentAt: currentAt,
            renewalsConfirmedAt: consensus.renewals.confirmedAt,
            awaitedVoterCount: consensus.awaitedVoterCount,
            stampTime: consensus.stamps.time(now: now)
        )
        sharedStatus.record(found, contact: status, now: now, tickMilliseconds: tickMilliseconds)
        consensus.exchangeHealth(MemberHealth(sharedStatus.current), status: status, &effects)
        sharedStatus.setClusterOutOfSpace(consensus.healthExchange.own.isClusterOutOfSpace)
        isMembershipStepDue = true
        let rate = consensus.bytesPerSecondMax(status)
        gate.allowance.renew(bytes: rate.map { $0 * Int(tickMilliseconds.milliseconds) / 1_000 })
        let waits = gate.takeWaits()
        if !waits.isEmpty { post(.waited(waits)) }
        surroundings.tellStorage(.snapshotsRecorded(consensus.log.manifests))
        surroundings.tellStorage(.logNeeded(after: consensus.catchUps.neededAfter))
        try surroundings.ticked(consensus, next: nextTick)
    }

    private mutating func advance(
        _ surroundings: some ReplicaSurroundings
    ) throws(ReplicaError) -> LogWrite? {
        while true {
            let write = try consensus.advance(&effects)
            for effect in effects { try perform(effect, surroundings) }
            for effect in effects {
                switch effect {
                case .respond(let peer, _): surroundings.peers.flush(to: peer)
                case .health(let peer, _): surroundings.peers.flushHealth(to: peer)
                default: break
                }
            }
            if !effects.isEmpty { effects.removeAll(keepingCapacity: true) }
            guard let write else {
                // Asks for another turn.
                if gate.canRelease { inbox.post(.requests(LoopRequests())) }
                return nil
            }
            if try consensus.begin(write) { return write }
            publish(write, isStored: false, surroundings)
        }
    }

    private func perform(
        _ effect: ConsensusEffect,
        _ surroundings: some ReplicaSurroundings
    ) throws(ReplicaError) {
        switch effect {
        case .order(let task): try submit(task, surroundings)
        case .refuse(let origins, let refusal):
            gate.refused(origins)
            post(.refused(origins, refusal))
        case .leadership(let change): publish(change, surroundings)
        case .committed(let index):
            sharedStatus.setCommit(index)
            surroundings.committed(index)
        case .confirmed(let time): sharedStatus.confirmLeadership(at: time)
        case .invalidMessage(let error): surroundings.ignored(error)
        case .send(let messages): surroundings.peers.send(messages)
        case .forward(let leader, let requests): surroundings.peers.send(requests, to: leader)
        case .respond(let peer, let responses): surroundings.peers.send(responses, to: peer)
        case .sendSnapshot(let transfer): surroundings.peers.stream(transfer)
        case .takeSnapshot: surroundings.tellStorage(.snapshotWanted)
        case .logDamaged(let reason): surroundings.tellStorage(.logDamaged(reason: reason))
        case .expired(let leases): surroundings.leasesExpired(leases)
        case .report(let leader, let report): surroundings.peers.send(report, to: leader)
        case .reply(let member, let reply): surroundings.peers.send(reply, to: member)
        case .health(let peer, let health): surroundings.peers.send(health, to: peer)
        case .diverged(let divergence): publish(divergence, surroundings)
        case .notice(let notice):
            if case .behind(let lag) = notice { sharedStatus.setLag(lag) }
            if case .expiriesDelayed(let holders) = notice {
                sharedStatus.setExpiryHolders(holders)
            }
            surroundings.noticed(notice, of: consensus)
        }
    }

    private func submit(
        _ task: ApplyTask,
        _ surroundings: some ReplicaSurroundings
    ) throws(ReplicaError) {
        switch task {
        case .install, .refill:
            surroundings.tellStorage(.installOrdered(recorded: consensus.log.manifests))
        case .apply, .barrier, .chores: break
        }
        try surroundings.submit(task, of: consensus)
    }

    // MARK: Publishing

    private func post(_ body: LoopEvent.Body) {
        let event = LoopEvent(transaction: 0, body: body)
        for loop in loops { loop.post(event) }
    }

    private func publish(_ change: Leadership, _ surroundings: some ReplicaSurroundings) {
        surroundings.leadershipChanged(change, of: consensus)
        let address = surroundings.address(of: change.leader)
        sharedStatus.setLeadership(change, leaderAddress: address)
    }

    private func publish(
        _ write: LogWrite,
        isStored: Bool,
        _ surroundings: some ReplicaSurroundings
    ) {
        surroundings.wrote(write, isStored: isStored)
        var bytes = 0
        for entry in write.entries { bytes += entry.weightBytes }
        surroundings.tellStorage(.logWritten(bytes: bytes, memberships: write.memberships))
        if write.memberships != nil { publishServers(surroundings) }
    }

    private func publishLevelHolders() { sharedStatus.setLevelHolders(consensus.levelHolders) }

    private func publishServers(_ surroundings: some ReplicaSurroundings) {
        let servers = surroundings.servers(consensus.status.membership)
        let address = surroundings.address(of: sharedStatus.current.leader)
        sharedStatus.setServers(servers, leaderAddress: address)
    }

    private func publish(_ divergence: Divergence?, _ surroundings: some ReplicaSurroundings) {
        sharedStatus.setDivergence(divergence)
        if divergence != nil { post(.stoppedServing) }
        surroundings.tellStorage(.diverged(divergence))
        surroundings.diverged(divergence)
    }

    /// Stops serving, or clients would wait forever or read old data. The removal is not stored,
    /// because peers report it again after a restart.
    private func publishRemoval(by peer: NodeID, _ surroundings: some ReplicaSurroundings) {
        guard !sharedStatus.current.isRemoved else { return }
        sharedStatus.markRemoved()
        post(.stoppedServing)
        surroundings.removed(by: peer)
    }
}
