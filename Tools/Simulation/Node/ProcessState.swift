import LMDB
import Raft
import RaftStore
import Replica
import StateMachine

/// The state that a process has open; checked after each task.
final class ProcessState: ApplySurroundings {
    private(set) var current: NodeStorage.State
    /// Counts the snapshots that were installed.
    private(set) var generation = 0
    private let host: Host
    private unowned let run: SimulationRun

    init(_ state: NodeStorage.State, of host: Host, in run: SimulationRun) {
        current = state
        self.host = host
        self.run = run
    }

    var summary: StateSummary { current.machine.summary }

    func prepare(_ task: ApplyTask) -> Bool { !host.isStateFull }

    func performed(_ task: ApplyTask) throws(ReplicaError) {
        run.invariants.applied(summary, on: host)
        guard case .apply(let batch) = task, let last = batch.entries.last else { return }
        do { try current.marker.advance(to: last.index, term: last.term) { _ in } } catch {
            throw .log(error)
        }
    }

    func install(
        _ manifest: SnapshotManifest
    ) throws(ReplicaError) -> (machine: Machine, tables: StateTables, environment: Environment) {
        run.tally.installed += 1
        generation += 1
        if run.mutant != .installsNothing {
            do { current = try host.home.install(manifest, host.levelMax) } catch {
                throw .log(.database("\(error)"))
            }
        }
        return (current.machine, current.tables, current.environment)
    }

    var isShrinking: Bool { current.directory.isShrinking }

    /// Now and then writes the state's file anew, a step at each call.
    /// - Returns: the state in its new file, after the last step.
    func shrink() -> OpenState? {
        let directory = current.directory
        do {
            if !isShrinking, run.dice.chance(run.mutant == .losesMovedRows ? 100 : 2) {
                try directory.beginShrinking()
            }
            if run.mutant == .losesMovedRows { _ = directory.shrinkingJournal?.take() }
            // Checkpoints go on between the last step and the change of files.
            guard try directory.continueShrinking(), run.dice.chance(300),
                let smaller = try directory.finishShrinking()
            else { return nil }
            return try move(to: smaller)
        } catch {
            run.invariants.fail("node \(host.id.rawValue) cannot move its state: \(error)")
            return nil
        }
    }

    private func move(to smaller: StateDirectory) throws -> OpenState? {
        let moved = try host.home.open(smaller, host.levelMax)
        guard try StateRows(moved.environment) == StateRows(current.environment) else {
            run.invariants.fail("node \(host.id.rawValue): the moved state differs")
            return nil
        }
        current = moved
        run.tally.moved += 1
        return (moved.machine, moved.tables, moved.environment)
    }

    func keepOnly(_ manifest: SnapshotManifest) throws(ReplicaError) {
        do { try host.home.snapshots.keepOnly(manifest) } catch {
            throw .log(.database("\(error)"))
        }
    }
}
