import LMDB
import NodeStore
import Raft
import RaftStore
import Replica
import StateMachine

/// Judges what the storage driver's jobs leave on one process's disk. It knows nothing of the
/// driver's stages, only what must hold if the power fails after a job.
final class StorageChecker {
    /// The state at one moment.
    private struct CommittedState {
        let commitID: UInt64
        let index: LogIndex
        let rows: StateRows
    }

    /// How far the state's file has been scanned since the snapshot's copy got its last row.
    private enum Scan {
        case copying, notBegun, begun, complete
    }

    /// The last entry that the state has applied.
    var applied: LogIndex { didSet { host.volume.applied = applied } }
    /// The last entries that a power cut leaves in the state's file, and in the history.
    private var durable: LogIndex
    private var historyFlushed: LogIndex
    /// What was durable when the scan's present pass began, and when the last whole one did.
    private var scanning = LogIndex.zero
    private var scanned = LogIndex.zero
    /// The checkpoint that is not durable yet.
    private var checkpoint: CommittedState?
    /// What the snapshot that is under way must show; nil if the state has been replaced since.
    private var copy: CommittedState?
    private var scan = Scan.copying
    private let host: Host
    private unowned let run: SimulationRun

    init(applied: LogIndex, on host: Host, in run: SimulationRun) {
        (self.applied, durable, historyFlushed) = (applied, applied, applied)
        (self.host, self.run) = (host, run)
        host.volume.applied = applied
    }

    var copiedBytes: Int { copy?.rows.byteCount ?? 0 }

    func fail(_ text: String) {
        run.invariants.fail("node \(host.id.rawValue) \(text)", breaking: .crashRecovery)
    }

    private func moment(of environment: Environment) throws -> CommittedState {
        CommittedState(
            commitID: environment.bufferUse.id,
            index: applied,
            rows: try StateRows(environment)
        )
    }

    func performed(
        _ job: FileJob,
        _ outcome: FileOutcome,
        before old: StateDirectory,
        after state: StateDirectory
    ) throws {
        switch job {
        case .begin: checkpoint = try moment(of: state.environment)
        case .flushHistory: historyFlushed = applied
        case .advance, .mergeAtOnce:
            guard let checkpoint, !state.checkpointer.isSaving,
                state.checkpointer.durableID >= checkpoint.commitID
            else { return }
            becameDurable(checkpoint)
        case .close: becameDurable(try moment(of: state.environment))
        case .scan(_, let beginsPass):
            if beginsPass { scanning = durable }
            if outcome == .complete { scanned = scanning }
            if beginsPass, scan == .notBegun { scan = .begun }
            if outcome == .complete, scan == .begun { scan = .complete }
        case .install(let manifest), .move(let manifest):
            // Peers supply the history that the snapshot skips.
            (applied, historyFlushed, copy) = (manifest.index, manifest.index, nil)
            becameDurable(try moment(of: state.environment))
        case .finishShrinking where state !== old:
            run.tally.moved += 1
            guard try StateRows(state.environment) != StateRows(old.environment) else { return }
            fail("has other rows in its smaller file")
        default: break
        }
    }

    private func becameDurable(_ moment: CommittedState) {
        (host.home.durableRows, durable, checkpoint) = (moment.rows, moment.index, nil)
        // `leavesHistoryUnsynced` is let through, to show that stream clients notice the loss too.
        guard historyFlushed < durable, run.mutant != .leavesHistoryUnsynced else { return }
        fail("has a checkpoint of entry \(durable.rawValue) before its history is on the disk")
    }

    func performed(_ job: SnapshotJob, _ outcome: SnapshotOutcome, state: Environment) throws {
        switch job {
        case .beginCopy: (copy, scan) = (try moment(of: state), .copying)
        case .copy where outcome == .complete: scan = .notBegun
        case .publish(let manifest):
            if let flaw = try flaw(of: manifest) {
                return fail("publishes snapshot \(manifest.index.rawValue), which \(flaw)")
            }
            run.tally.snapshots += 1
            if applied > manifest.index { run.tally.busySnapshots += 1 }
        default: break
        }
    }

    private func flaw(of manifest: SnapshotManifest) throws -> String? {
        guard let copy else { return "is of a state that was replaced" }
        guard !host.home.isMarkedCorrupt else { return "is of a corrupt state" }
        guard manifest.index <= durable else { return "is ahead of the state's file" }
        guard scan == .complete else { return "no scan for damage has followed" }
        guard !manifest.membership.membership.isEmpty else { return "names no members" }
        let opened = try SnapshotStore.open(host.home.snapshots.path(of: manifest))
        _ = try StateTables.open(opened, create: false)
        let isExact = try StateRows(opened) == copy.rows && manifest.index == copy.index
        return isExact ? nil : "is not exact"
    }

    func noticed(_ notice: StorageNotice) {
        switch notice {
        case .room(isFull: true): host.meets(.stateDiskFull, in: run)
        case .room, .shrunk, .snapshotTaken, .snapshotLost, .closedWithoutCheckpoint: break
        // A full disk ends a verification.
        case .snapshotFailed(.unverified, _): break
        case .snapshotFailed(let error, _) where host.volume.size != nil:
            run.trace("a snapshot of node \(host.id.rawValue) fails: \(error)")
            if case .noRoom = error { host.volume.counts.shortages += 1 }
        case .pace(let pace):
            run.trace("node \(host.id.rawValue) asks for the pace \(pace)")
            if pace != .unlimited { host.volume.counts.slowdowns += 1 }
        case .droppingLog(let index):
            run.trace("node \(host.id.rawValue) drops its log through \(index.rawValue)")
            host.volume.counts.rescues += 1
            if index > scanned { fail("drops entries that no scanned checkpoint covers") }
        case .droppingSnapshots(let index):
            run.trace("node \(host.id.rawValue) deletes its snapshots through \(index.rawValue)")
            host.volume.counts.refills += 1
            if index > scanned { fail("deletes snapshots that no scanned checkpoint covers") }
        case .movedSnapshot(let manifest):
            run.trace(
                "node \(host.id.rawValue) makes snapshot \(manifest.index.rawValue) its state"
            )
            host.volume.counts.moves += 1
        case .repairing(let file, let reason):
            run.trace("node \(host.id.rawValue) repairs its \(file): \(reason)")
            host.meets(.flippedBit, in: run)
        case .snapshotFailed, .shrinkingFailed, .scanFailed, .markingFailed, .checkingFailed,
            .pruningFailed, .keepingRoomFailed:
            fail("reports \(notice)")
        }
    }
}
