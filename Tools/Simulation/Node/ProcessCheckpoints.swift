import HistoryStore
import LMDB
import Raft
import RaftStore

/// The turns of a process's checkpoint thread: runs, merges and the scan, in steps of random size
/// between its other events. A power cut may therefore come between any two steps.
final class ProcessCheckpoints {
    private let state: ProcessState
    private let history: History
    private let host: Host
    private let place: Schedule.Place
    private unowned let run: SimulationRun
    /// The checkpoint that is not durable yet: its commit, and the rows as of that.
    private var pending: (id: UInt64, rows: StateRows)?
    private var scan: StateScan?
    private var generation: Int
    private var isPlanned = false

    init(of state: ProcessState, _ history: History, on host: Host, in run: SimulationRun) {
        self.state = state
        self.history = history
        self.host = host
        self.run = run
        place = host.place
        generation = state.generation
    }

    private var directory: StateDirectory { state.current.directory }
    private var checkpointer: Checkpointer { directory.checkpointer }

    /// Call after entries were applied.
    func beginNowAndThen() {
        guard run.dice.chance(run.mutant?.concernsCheckpoints == true ? 200 : 25) else { return }
        failing {
            let isBusy = checkpointer.isSaving || checkpointer.isMerging
            // As on a full disk, a merge may take the place of one that is under way.
            let merges = run.dice.chance(isBusy ? 100 : 500)
            guard merges || !checkpointer.isSaving else { return }
            try begin(merges: merges)
            if merges, isBusy, run.dice.chance(500) { try checkpointer.mergeAtOnce() }
            noteDurable()
        }
        planStep()
    }

    /// Begins a run unless that commit is durable, or another run must end first.
    /// - Returns: whether it is durable.
    func requestCheckpoint(through id: UInt64) -> Bool {
        guard checkpointer.durableID < id else { return true }
        if !checkpointer.isSaving { failing { try begin(merges: false) } }
        planStep()
        return false
    }

    private func begin(merges: Bool) throws {
        pending = (directory.environment.bufferUse.id, try StateRows(directory.environment))
        try merges ? checkpointer.beginMerge() : checkpointer.beginRun()
        if run.mutant != .checkpointsBeforeHistory, run.mutant != .leavesHistoryUnsynced {
            history.upkeep.flush()
        }
    }

    /// Also finishes the merge that a start has found.
    func planStep() {
        guard !isPlanned, checkpointer.hasWork || scan != nil else { return }
        isPlanned = true
        run.plan(at: run.now + run.dice.skewed(100...200_000), kind: 9, on: place) {
            [unowned self] in
            isPlanned = false
            if !host.isStateFull { failing(step) }
            planStep()
        }
    }

    private func step() throws {
        let wasMerging = checkpointer.isMerging
        // A page is 4,096 bytes, so the steps of a merge change one to four.
        try checkpointer.advance(
            bytesMax: run.dice.number(1...(checkpointer.isSaving ? 5_000 : 16_000))
        )
        try checkpointer.releaseMemory()
        noteDurable()
        if wasMerging, !checkpointer.isMerging {
            run.tally.merges += 1
            try run.mutant?.spoilFile(checkpointer.file)
        }
        if scan == nil, run.dice.chance(50) { scan = StateScan(of: directory) }
        try scan?.advance(bytesMax: run.dice.number(1...8_000), in: directory)
        if scan?.isComplete == true { scan = nil }
    }

    private func noteDurable() {
        guard let (id, rows) = pending, checkpointer.durableID >= id, !checkpointer.isSaving else {
            return
        }
        host.home.durableRows = rows
        pending = nil
    }

    /// The process ends.
    /// - Parameter isClean: as when it is told to stop.
    func end(isClean: Bool) {
        if checkpointer.isSaving || checkpointer.isMerging { run.tally.checkpointsCut += 1 }
        guard isClean else { return }
        failing {
            history.upkeep.flush(isLast: true)
            host.home.durableRows = try StateRows(directory.environment)
            try directory.close { run.dice.chance(900) }
        }
    }

    private func failing(_ body: () throws -> Void) {
        if generation != state.generation {
            (generation, pending, scan) = (state.generation, nil, nil)
        }
        do { try body() } catch {
            run.invariants.fail("node \(host.id.rawValue) fails in a checkpoint: \(error)")
        }
    }
}
