import LMDB
import NodeStore
import RaftStore

/// The simulated disk under the jobs on a process's snapshots. It makes the steps of a copy small,
/// and applies the mutants. The order of the jobs is the driver's alone.
final class ProcessSnapshots {
    private let state: CurrentState
    private let checker: StorageChecker
    private unowned let run: SimulationRun

    init(of state: CurrentState, checker: StorageChecker, in run: SimulationRun) {
        (self.state, self.checker, self.run) = (state, checker, run)
    }

    func perform(_ job: SnapshotJob, by worker: SnapshotWorker) throws(SnapshotError)
        -> SnapshotOutcome
    {
        var job = job
        switch job {
        case .flushHistory where run.mutant == .leavesHistoryUnsynced: return .done
        case .check, .checkLog: if run.mutant == .overlooksDamage { return .complete }
        case .copy:
            if run.mutant == .losesOldRows { _ = worker.copier?.journal.take() }
            job = .copy(bytes: run.dice.number(1...max(1, checker.copiedBytes)))
        default: break
        }
        let outcome = try worker.perform(job) { _ in }
        do { try checker.performed(job, outcome, state: state.environment) } catch {
            checker.fail("cannot read a snapshot: \(error)")
        }
        return outcome
    }
}
