import HistoryStore
import LMDB
import Raft
import RaftStore
import Replica
import StateMachine

/// The snapshots of a process: copied in small steps between its applied batches, and compared with
/// the state as it was at their beginning.
final class ProcessSnapshots {
    private struct Copy {
        let copier: SnapshotCopier
        let coverage: SnapshotCoverage
        let rows: StateRows
        let generation: Int
        /// The state's commit at the beginning.
        let commitID: UInt64
        var hasAllRows = false
    }

    private let state: ProcessState
    private let checkpoints: ProcessCheckpoints
    private let history: History
    private let sharedStatus: SharedStatus
    private let host: Host
    private let place: Schedule.Place
    private unowned let run: SimulationRun
    private var lastIndex: LogIndex
    private var underWay: Copy?
    private var isRequested = false

    init(
        of state: ProcessState,
        _ checkpoints: ProcessCheckpoints,
        _ history: History,
        _ sharedStatus: SharedStatus,
        on host: Host,
        in run: SimulationRun
    ) {
        self.state = state
        self.checkpoints = checkpoints
        self.history = history
        self.sharedStatus = sharedStatus
        self.host = host
        self.run = run
        place = host.place
        lastIndex = host.log.manifests.last?.index ?? .zero
    }

    func takeIfDue() {
        let applied = LogIndex(state.summary.appliedIndex)
        guard applied.count(after: lastIndex) >= run.settings.entriesPerSnapshot, underWay == nil
        else { return }
        take()
    }

    func take() {
        guard underWay == nil else { return isRequested = true }
        isRequested = false
        let applied = LogIndex(state.summary.appliedIndex)
        guard sharedStatus.current.divergence == nil,
            let membership = host.log.membership(at: applied), !membership.membership.isEmpty
        else { return }
        lastIndex = applied
        let coverage = SnapshotCoverage(
            index: applied,
            term: Term(state.summary.appliedTerm),
            membership: membership,
            formatVersion: state.summary.format
        )
        let environment = state.current.environment
        failing {
            underWay = Copy(
                copier: try SnapshotCopier(environment, to: host.home.snapshots.copyPath),
                coverage: coverage,
                rows: try StateRows(environment),
                generation: state.generation,
                commitID: environment.bufferUse.id
            )
            planStep()
        }
    }

    /// The process has ended; the next one uses the same file.
    func end() {
        failing { try underWay?.copier.discard() }
        underWay = nil
    }

    private func planStep() {
        run.plan(at: run.now + run.dice.skewed(100...100_000), kind: 9, on: place) {
            [unowned self] in failing(step)
        }
    }

    private func step() throws {
        guard let copy = underWay else { return }
        if run.mutant == .losesOldRows { _ = copy.copier.journal.take() }
        let bytesMax = run.dice.number(1...max(1, copy.rows.byteCount))
        guard try copy.hasAllRows || copy.copier.advance(bytesMax: bytesMax) else {
            return planStep()
        }
        underWay?.hasAllRows = true
        // As in a server, no snapshot is ahead of the state's file. A start would otherwise delete
        // the history between the two, on which a later start from that snapshot relies.
        guard
            copy.generation != state.generation
                || checkpoints.requestCheckpoint(through: copy.commitID)
        else { return planStep() }
        underWay = nil
        try finish(copy)
        if isRequested { take() }
    }

    private func finish(_ copy: Copy) throws {
        let snapshots = host.home.snapshots
        guard copy.generation == state.generation, sharedStatus.current.divergence == nil else {
            return try copy.copier.discard()
        }
        if run.mutant != .leavesHistoryUnsynced { history.upkeep.flush() }
        let manifest = try copy.copier.finish(describe: { _ in copy.coverage }, pace: { _ in })
        let opened = try SnapshotStore.open(snapshots.copyPath)
        _ = try StateTables.open(opened, create: false)
        guard try StateRows(opened) == copy.rows else {
            let index = manifest.index.rawValue
            return run.invariants.fail("node \(host.id.rawValue): snapshot \(index) is not exact")
        }
        try snapshots.adopt(snapshots.copyPath, as: manifest)
        try snapshots.prune(onRecord: host.log.manifests)
        run.tally.snapshots += 1
        if state.summary.appliedIndex > manifest.index.rawValue { run.tally.busySnapshots += 1 }
        run.plan(at: run.now + run.dice.skewed(1_000...2_000_000), kind: 9, on: place) {
            [unowned self] in host.process?.receive(.snapshotTaken(manifest))
        }
    }

    private func failing(_ body: () throws -> Void) {
        do { try body() } catch {
            run.invariants.fail("node \(host.id.rawValue) takes no snapshot: \(error)")
        }
    }
}
