import Raft
import Replica

/// Causes the faults of a run, and repairs them.
final class FaultInjector {
    private unowned let run: SimulationRun
    private var isActive = true

    init(run: SimulationRun) { self.run = run }

    private var dice: Dice { run.dice }

    func begin() {
        guard !run.settings.faults.isEmpty else { return }
        planNext()
    }

    private func planNext() {
        let delay = dice.skewed(10_000...(2 * run.settings.faultMicroseconds))
        run.plan(at: run.now + delay) { [unowned self] in
            guard isActive else { return }
            self.strike(self.dice.pick(self.run.settings.faults))
            self.planNext()
        }
    }

    /// Repairs everything; no faults follow.
    func end() {
        isActive = false
        run.network.rejecting = []
        run.network.changeAll { wire in
            let lastArrival = wire.lastArrival
            wire = Network.Wire()
            wire.lastArrival = lastArrival
        }
        for host in run.hosts { mend(host) }
        if run.settings.faults.contains(.leaderDiskFull) { planLastingFullDisk() }
    }

    /// One voter's full disk is no fault of the cluster, which must serve while it lasts.
    private func planLastingFullDisk() {
        run.plan(at: run.now + 2_000_000) { [unowned run] in
            guard run.replacements.canSpareVoter,
                let leader = run.hosts.first(where: \.isLeader)
            else { return }
            run.trace("the disk of node \(leader.id.rawValue) is full for good")
            leader.log.isLow = true
        }
    }

    /// A pause ends by itself: events that wait for its end would lose their order.
    private func mend(_ host: Host) {
        host.stalledUntil = 0
        host.endInWrite = nil
        host.armed = []
        host.writeMicroseconds = 500
        host.log.isFull = false
        host.log.isLow = false
        host.log.failsNextSync = false
        host.clock.drift(to: 1_000_000, at: run.now)
        host.isStateFull = false
        if !host.isUp { host.start(in: run) }
    }

    /// Runs `body` after a random time, unless the faults have ended.
    private func later(_ range: ClosedRange<Int64>, _ body: @escaping (FaultInjector) -> Void) {
        run.plan(at: run.now + dice.skewed(range)) { [unowned self] in
            guard isActive else { return }
            body(self)
        }
    }

    /// Picks a machine for a fault, usually the leader, where faults have the most effect.
    private func victim() -> Host {
        if dice.chance(450), let leader = run.hosts.first(where: \.isLeader) { return leader }
        return dice.pick(run.hosts)
    }

    private func strike(_ kind: FaultKind) {
        run.record(UInt64(kind.rawValue))
        let host = victim()
        guard isDone(kind, to: host) else { return }
        if kind.isMetLater { host.armed.insert(kind) } else { run.tally[kind] += 1 }
        run.trace("\(kind.name), node \(host.id.rawValue)")
    }

    /// Causes the fault. Returns false if that was impossible.
    private func isDone(_ kind: FaultKind, to host: Host) -> Bool {
        switch kind {
        case .processCrash: stop(host, .processCrash)
        case .powerCut: stop(host, .powerCut)
        case .fullPartition: cutOff(host, bothWays: true)
        case .oneWayPartition: cutOff(host, bothWays: false)
        case .split: split()
        case .loss: disturb { $0.lossPermille = $1.number(10...400) }
        case .doubling: disturb { $0.doublePermille = $1.number(10...300) }
        case .reordering: disturb { $0.reorderPermille = $1.number(5...200) }
        case .slowWires: disturb { $0.delay = 1_000...$1.number(2_000...600_000) }
        case .brokenConnections: breakConnection(of: host)
        case .pause: pause(host)
        case .clockDrift: drift(host)
        case .clockJump: jump(host)
        case .wallJump: jumpWall(host)
        case .diskStall: stall(host)
        case .slowDisk: slowDisk(host)
        case .diskError: failDisk(host)
        case .logDiskFull: fillLogDisk(host)
        case .stateDiskFull: fillStateDisk(host)
        case .leadershipTransfer: transferLeadership()
        case .membershipChange: changeMembership()
        case .clientDrop: dropClient()
        case .diskLoss: run.replacements.lose(host)
        case .flippedBit: run.replacements.spoilFile(of: host)
        case .restoredDirectory, .lostTail: run.rollbacks.begin(kind, on: host)
        case .leaderDiskFull: fillLeaderDisk()
        case .frozenMachine: freeze(host)
        case .rejectedPort: rejectPort(of: host)
        }
    }

    // MARK: Stopping

    private func stop(_ host: Host, _ end: ProcessEnd) -> Bool {
        guard host.isUp else { return false }
        if end == .powerCut, dice.chance(150) {
            for other in run.hosts where other.isUp { stopForAWhile(other, end) }
        } else if dice.chance(400) {
            host.endInWrite = end
        } else {
            stopForAWhile(host, end)
        }
        return true
    }

    func stopForAWhile(_ host: Host, _ end: ProcessEnd) {
        run.tally[end == .powerCut ? .powerCut : .processCrash] += 1
        host.stop(end, in: run)
        run.invariants.checkCopies()
        restartLater(host)
    }

    func restartLater(_ host: Host) {
        later(1_000...20_000_000) { injector in
            if !host.isUp { host.start(in: injector.run) }
        }
    }

    private func pause(_ host: Host) -> Bool {
        guard host.isUp else { return false }
        host.pausedUntil = max(host.pausedUntil, run.now + dice.skewed(50_000...15_000_000))
        return true
    }

    private func freeze(_ host: Host) -> Bool {
        guard host.isUp else { return false }
        host.freeze(for: dice.skewed(50_000...15_000_000), in: run)
        return true
    }

    // MARK: The network

    private func rejectPort(of host: Host) -> Bool {
        run.network.reject(host.id, in: run)
        later(20_000...20_000_000) { $0.run.network.rejecting.remove(host.id) }
        return true
    }

    private func cutOff(_ host: Host, bothWays: Bool) -> Bool {
        let outward = dice.chance(500)
        var cut: [(NodeID, NodeID)] = []
        for other in run.hosts where other.id != host.id {
            if !bothWays, dice.chance(400) { continue }
            if bothWays || outward { cut.append((host.id, other.id)) }
            if bothWays || !outward { cut.append((other.id, host.id)) }
        }
        cutForAWhile(cut)
        return !cut.isEmpty
    }

    private func split() -> Bool {
        let side = Set(run.hosts.filter { _ in dice.chance(500) }.map(\.id))
        var cut: [(NodeID, NodeID)] = []
        for one in run.hosts.map(\.id) where side.contains(one) {
            for other in run.hosts.map(\.id) where !side.contains(other) {
                cut.append((one, other))
                cut.append((other, one))
            }
        }
        cutForAWhile(cut)
        return !cut.isEmpty
    }

    private func cutForAWhile(_ cut: [(NodeID, NodeID)]) {
        for (from, to) in cut { run.network.change(from, to) { $0.isCut = true } }
        later(20_000...20_000_000) { injector in
            for (from, to) in cut { injector.run.network.change(from, to) { $0.isCut = false } }
        }
    }

    private func disturb(_ body: @escaping (inout Network.Wire, Dice) -> Void) -> Bool {
        run.network.changeAll { body(&$0, self.dice) }
        later(500_000...15_000_000) { injector in
            injector.run.network.changeAll { wire in
                let (isCut, lastArrival) = (wire.isCut, wire.lastArrival)
                wire = Network.Wire()
                (wire.isCut, wire.lastArrival) = (isCut, lastArrival)
            }
        }
        return true
    }

    private func breakConnection(of host: Host) -> Bool {
        let other = dice.pick(run.hosts.filter { $0.id != host.id })
        return run.network.breakConnection(host.id, other.id, in: run)
    }

    private func dropClient() -> Bool { run.clients.drop(dice) }

    // MARK: Clocks

    private func drift(_ host: Host) -> Bool {
        host.clock.drift(to: dice.number(900_000...1_100_000), at: run.now)
        return true
    }

    private func jump(_ host: Host) -> Bool {
        host.clock.jump(forwardBy: dice.skewed(10_000...60_000_000))
        run.lastClockJump = run.now
        return true
    }

    private func jumpWall(_ host: Host) -> Bool {
        host.clock.jumpWall(by: dice.number(-3_600_000_000...3_600_000_000))
        return true
    }

    // MARK: Disks

    private func stall(_ host: Host) -> Bool {
        host.stalledUntil = run.now + dice.skewed(100_000...60_000_000)
        return true
    }

    private func slowDisk(_ host: Host) -> Bool {
        host.writeMicroseconds = dice.skewed(2_000...400_000)
        later(500_000...20_000_000) { _ in host.writeMicroseconds = 500 }
        return true
    }

    private func failDisk(_ host: Host) -> Bool {
        host.log.failsNextSync = host.isUp
        return host.isUp
    }

    private func fillLogDisk(_ host: Host) -> Bool {
        host.log.isFull = true
        later(200_000...20_000_000) { _ in host.log.isFull = false }
        return true
    }

    /// The log keeps its reserve, so no write of the leader fails.
    private func fillLeaderDisk() -> Bool {
        guard let leader = run.hosts.first(where: \.isLeader) else { return false }
        leader.log.isLow = true
        later(200_000...20_000_000) { _ in leader.log.isLow = false }
        return true
    }

    private func fillStateDisk(_ host: Host) -> Bool {
        guard host.isUp, !host.isStateFull else { return false }
        host.isStateFull = true
        later(200_000...20_000_000) { _ in
            host.isStateFull = false
        }
        return true
    }

    // MARK: Operators

    private func transferLeadership() -> Bool {
        let target = dice.pick(run.hosts).id
        guard let leader = run.hosts.first(where: \.isLeader), let process = leader.process
        else { return false }
        let refusal = process.operate { consensus throws(RaftError) in
            try consensus.transferLeadership(to: target)
        }
        return refusal == nil
    }

    private func changeMembership() -> Bool {
        guard !run.replacements.isDue,
            let leader = run.hosts.first(where: \.isLeader), let process = leader.process,
            let change = membershipChange(process.status.membership)
        else { return false }
        let refusal = process.operate { consensus throws(RaftError) in
            _ = try self.run.propose(change, to: &consensus)
        }
        return refusal == nil
    }

    /// Demotes or removes a voter, or promotes or adds another node; at least two voters stay.
    private func membershipChange(_ current: Membership) -> MembershipChange? {
        let host = dice.pick(run.hosts)
        guard !host.isLost else { return nil }
        let node = host.id
        if current.isVoter(node) {
            guard current.incoming.count > 2 else { return nil }
            return dice.chance(500) ? .remove(node) : .demote(node)
        }
        if current.isLearner(node) { return dice.chance(800) ? .promote(node) : .remove(node) }
        return .addLearner(node)
    }
}

extension Host {
    var isLeader: Bool { process?.status.role == .leader }
}
