import Clocks
import HistoryStore
import LMDB
import NodeStore
import Raft
import RaftStore
import Replica
import Synchronization

/// The server's storage driver in a simulated process. Each of its jobs is a scheduled event, so a
/// power cut may come between any two of them.
final class ProcessStorage {
    let store: RunningStore
    let file: StateFileWorker
    let checker: StorageChecker
    private let snapshotWorker: SnapshotWorker
    private let checkpoints: ProcessCheckpoints
    private let snapshots: ProcessSnapshots
    private let outputs = Outputs()
    private let place: Schedule.Place
    private unowned let run: SimulationRun
    private let fileTurns = Turns()
    private let snapshotTurns = Turns()
    /// When the last copy got its last row.
    private var copiedAt: Int64?

    /// What the store's `Sendable` functions share with the process.
    private final class Outputs: Sendable {
        let now = Atomic<Int64>(0)
        let stateBytes = Atomic<Int>(0)
        let woken = Mailbox<StorageParty> {}
        let notices = Mailbox<StorageNotice> {}
    }

    /// A worker's place in the schedule, which stands for its thread and `AutoResetEvent`.
    private final class Turns {
        /// Counts the planned turns; only the last one is taken.
        var plannedCount = 0
        var isAsleep = true
        var isSignalled = false
    }

    init(
        _ opened: OpenedStore,
        history: History,
        replica: Mailbox<ReplicaInput>,
        sharedStatus: SharedStatus,
        on host: Host,
        in run: SimulationRun
    ) {
        (place, self.run) = (host.place, run)
        outputs.now.store(
            host.clock.monotonic(at: run.now).millisecondsSinceBoot,
            ordering: .relaxed
        )
        var surroundings = RunningStore.Surroundings(
            now: { [outputs] in
                MonotonicTime(millisecondsSinceBoot: outputs.now.load(ordering: .relaxed))
            },
            wake: { [outputs] in outputs.woken.post($0) },
            notice: { [outputs] in outputs.notices.post($0) }
        )
        surroundings.bufferUse = { [scale = run.settings.rowScale] in
            $0.bufferUse.scaled(by: scale)
        }
        // The pages of the empty tables alone would outweigh a simulated log.
        surroundings.stateBytes = { [outputs] _ in outputs.stateBytes.load(ordering: .relaxed) }
        store = RunningStore(
            opened,
            room: host.stateRoom,
            snapshotLogBytesMin: run.settings.snapshotLogBytes,
            history: history,
            replica: replica,
            surroundings: surroundings
        )
        checker = StorageChecker(applied: opened.applied.index, on: host, in: run)
        checkpoints = ProcessCheckpoints(checker: checker, on: host, in: run)
        file = StateFileWorker(opened, store: store, performer: checkpoints)
        snapshotWorker = SnapshotWorker(
            store: store,
            volume: host.volume,
            sharedStatus: sharedStatus
        )
        snapshots = ProcessSnapshots(of: store.currentState, checker: checker, in: run)
    }

    private var host: Host { place.host }

    func begin() {
        wake(fileTurns)
        wake(snapshotTurns)
    }

    /// Call before an event of the process uses the store.
    func setClock() {
        outputs.stateBytes.store(host.volume.stateBytes, ordering: .relaxed)
        outputs.now.store(
            host.clock.monotonic(at: run.now).millisecondsSinceBoot,
            ordering: .relaxed
        )
    }

    /// Call after such an event.
    func answerSignals() {
        for party in outputs.woken.takeAll() {
            switch party {
            case .fileWorker: wake(fileTurns)
            case .snapshotWorker: wake(snapshotTurns)
            case .applier: host.process?.planApply()
            }
        }
        for notice in outputs.notices.takeAll() { checker.noticed(notice) }
    }

    /// The process ends.
    /// - Parameter isClean: as when it is told to stop.
    func end(isClean: Bool) {
        if checkpoints.isUnderWay { run.tally.checkpointsCut += 1 }
        guard isClean else { return }
        setClock()
        store.stop()
        while stepSnapshots() == nil {}
        do { try file.close() } catch { checker.fail("fails to close its state: \(error)") }
    }

    private func wake(_ turns: Turns) {
        guard turns.isAsleep else { return turns.isSignalled = true }
        plan(turns, after: run.dice.skewed(5...300), isAsleep: false)
    }

    private func plan(_ turns: Turns, after microseconds: Int64, isAsleep: Bool) {
        turns.plannedCount += 1
        turns.isAsleep = isAsleep
        run.plan(at: run.now + microseconds, on: place) {
            [unowned self, number = turns.plannedCount] in
            if number == turns.plannedCount { take(turns) }
        }
    }

    private func take(_ turns: Turns) {
        setClock()
        if let end = turns === fileTurns ? stepFile() : stepSnapshots() {
            let local = max(0, end.millisecondsSinceBoot * 1_000 - host.clock.local(at: run.now))
            let isAsleep = !exchange(&turns.isSignalled, with: false)
            let pause = isAsleep ? host.clock.trueDuration(of: local) : 0
            plan(turns, after: pause + 10, isAsleep: isAsleep)
        } else {
            let isSlow = !run.isCalm && run.dice.chance(100)
            plan(turns, after: run.dice.skewed(100...(isSlow ? 400_000 : 10_000)), isAsleep: false)
        }
        host.process?.answerBells()
    }

    /// Jobs that leave the disk alone take no time, which keeps an idle node's events few.
    private func stepFile() -> MonotonicTime? {
        // A late snapshot waits for its checkpoint and its scan.
        if let copiedAt, run.now < copiedAt + host.volume.delayMicroseconds {
            return host.clock.monotonic(at: run.now) + StorageLimits.checkMilliseconds
        }
        while true {
            let end = file.step { checker.fail("fails in a checkpoint: \($0)") }
            if end != nil || checkpoints.hasUsedDisk { return end }
        }
    }

    /// The checks for damage take no time either.
    private func stepSnapshots() -> MonotonicTime? {
        while true {
            var isCheck = false
            let end = snapshotWorker.step { job throws(SnapshotError) in
                switch job {
                case .check, .checkLog: isCheck = true
                default: try host.volume.admit(job)
                }
                if job == .flushHistory { copiedAt = run.now }
                return try snapshots.perform(job, by: snapshotWorker)
            }
            if !isCheck { return end }
        }
    }
}

extension BufferUse {
    /// The sizes as if each row stood for `scale` rows. Few of those count as deleted, since
    /// otherwise every delete would start a merge.
    fileprivate func scaled(by scale: Int) -> BufferUse {
        func scaled(_ real: LayerSize) -> LayerSize {
            var size = real
            size.deletedCount *= max(1, scale / 16)
            size.byteCount *= scale
            size.unsavedCount *= scale
            size.unsavedBytes *= scale
            size.savedBytes *= scale
            return size
        }
        var use = self
        (use.active, use.frozen) = (scaled(active), frozen.map(scaled))
        return use
    }
}
