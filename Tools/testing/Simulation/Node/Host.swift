import LogCommands
import Raft
import RaftStore
import Replica

/// A machine of the cluster: everything that outlives its processes.
final class Host {
    let id: NodeID
    let log: SimulatedLog
    let home: NodeStorage
    let volume: SimulatedVolume
    /// The highest cluster level that the installed version can apply.
    var levelMax = ClusterLevel.newest
    var clock = NodeClock()
    /// Counts the processes; events planned by an earlier one are dropped.
    private(set) var generation: UInt64 = 0
    private(set) var process: NodeProcess?

    /// Until this time the machine is paused, as after SIGSTOP.
    var pausedUntil: Int64 = 0
    /// Until these times its event loop and its applier compute.
    var loopBusyUntil: Int64 = 0
    var applierBusyUntil: Int64 = 0
    /// Until this time every write to the log waits.
    var stalledUntil: Int64 = 0
    /// The usual maximum time of a write to the log.
    var writeMicroseconds: Int64 = 500
    /// How the process will end during its next write.
    var endInWrite: ProcessEnd?
    /// The state's disk is full.
    var isStateFull = false
    /// The digest that it last reported, and where that began.
    var lastDigest: (since: UInt64, digest: UInt64)?
    /// How often it has begun to hand over, because it kept pausing.
    var pauseTransferCount = 0
    /// The disk is lost, so the machine never returns.
    var isLost = false
    /// The snapshot in which a bit was flipped last.
    private var damagedSnapshot: SnapshotManifest?
    /// Faults that wait for their occasion.
    var armed: Set<FaultKind> = []

    init(
        id: NodeID,
        membership: Membership,
        directory: String,
        mutant: Mutant?
    ) throws {
        self.id = id
        log = SimulatedLog(membership: membership, mutant: mutant)
        home = try NodeStorage(directory: "\(directory)/n\(id.rawValue)", mutant: mutant)
        volume = SimulatedVolume(log: log, snapshots: home.snapshots)
    }

    var isUp: Bool { process != nil }
    var hasEverRun: Bool { generation > 0 }

    /// Whether the machine runs, with or without a process.
    private(set) var hasPower = true

    var place: Schedule.Place { Schedule.Place(host: self, generation: generation) }

    var stateRoom: StateRoom { StateRoom(fileBytes: 0, spareBytes: isStateFull ? -1 : 1 << 40) }

    /// Call before a state's file gets its `Machine`.
    func spoilLevel(of state: StateDirectory, by mutant: Mutant?) throws {
        guard mutant == .appliesOwnLevel, levelMax > .oldestServed else { return }
        try mutant?.spoilLevel(state.environment)
    }

    /// Pauses the machine together with its clocks, as a hypervisor does.
    func freeze(for microseconds: Int64, in run: SimulationRun) {
        pausedUntil = max(pausedUntil, run.now + microseconds)
        clock.pause(at: run.now, until: pausedUntil)
    }

    /// Counts an armed fault that takes effect.
    func meets(_ fault: FaultKind, in run: SimulationRun) {
        if armed.remove(fault) != nil { run.tally[fault] += 1 }
    }

    /// Starts a process with the data on disk.
    func start(in run: SimulationRun) {
        guard !isLost else { return }
        precondition(process == nil, "a process runs already")
        generation += 1
        hasPower = true
        // An operator repairs a full or failing disk before the start.
        log.failsNextSync = false
        log.isFull = false
        log.isLow = false
        run.trace("node \(id.rawValue) starts; its log ends at \(log.contents.last.rawValue)")
        let wasSuspect = log.isSuspect
        do {
            try log.start(seed: run.dice.word()) { damaged throws(StoreError) in
                let repair = try home.repair(of: damaged)
                run.rollbacks.repaired(self, by: repair)
                return repair
            }
            let process = try NodeProcess(host: self, run: run)
            self.process = process
            run.votes.started(self, with: process.status)
            process.begin()
            run.network.started(id, in: run)
        } catch let refusal as SimulatedLog.Refusal {
            run.replacements.refused(self, refusal)
        } catch {
            if log.damage != nil, log.isDamaged, !wasSuspect { return restartToRepair(in: run) }
            run.invariants.fail(
                "node \(id.rawValue) does not start: \(error)",
                breaking: .crashRecovery
            )
        }
    }

    /// Has the next start verify the log, as a server does that needs a damaged entry.
    func restartToRepair(in run: SimulationRun) {
        run.trace("node \(id.rawValue) restarts to repair its log")
        if isUp { stop(.processCrash, in: run) } else { home.keepState() }
        log.isSuspect = true
        run.bounce(self)
    }

    /// Flips a bit of a recorded snapshot that the state does not wait for.
    /// - Returns: false if there is none.
    func damageSnapshot(_ dice: Dice) -> Bool {
        let needless = log.manifests.filter { $0.index <= volume.applied && isIntact($0) }
        guard home.hasState, !needless.isEmpty else { return false }
        let manifest = dice.chance(800) ? needless[needless.count - 1] : dice.pick(needless)
        home.damage(manifest, dice)
        damagedSnapshot = manifest
        return true
    }

    /// Whether that snapshot is still there, or no intact one has taken its place.
    var hasDamagedSnapshot: Bool {
        guard let damaged = damagedSnapshot else { return false }
        let isKept = (try? home.snapshots.has(damaged)) == true && !isIntact(damaged)
        if !isKept, log.manifests.last.map(isIntact) == true { damagedSnapshot = nil }
        return damagedSnapshot != nil
    }

    var hasDamage: Bool { log.isDamaged || hasDamagedSnapshot }

    func isIntact(_ manifest: SnapshotManifest) -> Bool {
        (try? home.snapshots.verify(manifest)) != nil
    }

    /// Ends the process. A pending write may have reached the disk or not.
    func stop(_ end: ProcessEnd, in run: SimulationRun) {
        guard let process else { return }
        generation += 1
        self.process = nil
        volume.closeFiles()
        if pausedUntil > run.now { clock.pause(at: run.now, until: run.now) }
        pausedUntil = 0
        endInWrite = nil
        let underWay = process.end()
        run.trace(
            "node \(id.rawValue) stops (\(end)); its log ends at \(log.contents.last.rawValue)"
        )
        let isClean = underWay == nil && end == .processCrash && run.dice.chance(200)
        if let underWay {
            if run.dice.chance(700) { log.tear(underWay, run.dice) }
        } else if isClean {
            // Stop as at SIGTERM. A log that fails to close is left as a crash would leave it.
            try? log.close()
        }
        process.endState(isClean: isClean)
        log.stop(end)
        home.updateDurableSizes(of: process.history)
        if end == .powerCut {
            hasPower = false
            // Now and then the state is damaged as well, and rebuilt.
            if run.dice.chance(250), !log.reliesOnState, !volume.lacksNewestSnapshot,
                !hasDamagedSnapshot
            {
                home.loseState()
            }
            home.keepState(losesUnflushed: run.dice.chance(700))
            home.tearHistory(process.history, process.historyTurns.dice)
        } else {
            home.keepState()
        }
        run.network.forget(id, end, in: run)
    }
}

/// A machine's log and snapshots at one moment.
struct DiskCopy {
    fileprivate let log: SimulatedLog.Copy
    fileprivate let snapshots: String
}

extension Host {
    /// What a power cut would leave now.
    func copyDisk() -> DiskCopy { DiskCopy(log: log.copy(), snapshots: home.copySnapshots()) }

    /// Puts log and snapshots back; the state is lost.
    func restore(_ copy: DiskCopy) {
        restoreLog(copy)
        home.restoreSnapshots(from: copy.snapshots)
    }

    /// Puts only the log back; the state is lost.
    func restoreLog(_ copy: DiskCopy) {
        precondition(process == nil, "a process runs")
        log.restore(copy.log)
        home.loseState()
    }
}

/// How a process ends.
enum ProcessEnd: Hashable {
    /// The process ends; what it wrote stays.
    case processCrash
    /// The machine loses power; unsynced data is lost.
    case powerCut
}
