import Foundation
import Platform
import Raft
import RaftStore
import Replica

/// Sends a snapshot to a follower. This takes long, and fails when a process stops or the network
/// separates them. The sender keeps the file open, so it may be pruned meanwhile.
enum SnapshotTransit {
    static func begin(
        _ transfer: SnapshotTransfer,
        from sender: Schedule.Place,
        in run: SimulationRun
    ) {
        let source = sender.host
        let target = run.host(transfer.to)
        let targetPlace = target.place
        let held = hold(transfer, source, run)
        if target.volume.size != nil, let held {
            return MeteredTransit(transfer, of: held, from: sender, in: run).offer()
        }
        let duration = run.dice.skewed(5_000...longest(in: run))
        run.plan(at: run.now + duration, on: sender) { [unowned run] in
            let isOpen =
                targetPlace.isCurrent && !run.network.isCut(source.id, target.id)
                && target.pausedUntil <= run.now
            end(transfer, from: source, arriving: isOpen ? held : nil, in: run)
        }
    }

    /// - Parameter held: nil if the transfer has failed.
    static func end(
        _ transfer: SnapshotTransfer,
        from source: Host,
        arriving held: Held?,
        in run: SimulationRun
    ) {
        let target = run.host(transfer.to)
        let manifest = held.flatMap { Self.adopt($0, target, run) }
        run.trace(
            "snapshot \(transfer.snapshot.index.rawValue) from \(source.id.rawValue) to "
                + "\(target.id.rawValue): \(manifest != nil ? "arrived" : "failed")"
        )
        run.process(source.id)?.receive(.snapshotSent(to: target.id, succeeded: manifest != nil))
        guard let manifest else { return run.tally.transfersBroken += 1 }
        run.tally.transfers += 1
        run.process(target.id)?.receive(
            .snapshotReceived(manifest, from: source.id, term: transfer.term)
        )
    }

    /// The longest time for a transfer. It is short after the faults, so that the log's compaction
    /// does not overtake the snapshots forever.
    private static func longest(in run: SimulationRun) -> Int64 {
        run.isCalm ? 20_000 : run.settings.snapshotMicrosecondsMax
    }

    struct Held {
        var manifest: SnapshotManifest
        var path: String
        /// False if a fault has damaged the file, which the follower then refuses.
        var isIntact = true
    }

    /// Keeps the snapshot's file readable; nil if the sender no longer has the snapshot.
    private static func hold(
        _ transfer: SnapshotTransfer,
        _ source: Host,
        _ run: SimulationRun
    ) -> Held? {
        do {
            let all = try source.home.snapshots.list()
            guard let manifest = all.first(where: { $0.descriptor == transfer.snapshot }) else {
                return nil
            }
            var held = Held(manifest: manifest, path: try source.home.hold(manifest))
            if source.hasDamagedSnapshot { held.isIntact = source.isIntact(manifest) }
            return held
        } catch {
            run.invariants.fail("a snapshot of node \(source.id.rawValue): \(error)")
            return nil
        }
    }

    private static func adopt(_ held: Held, _ target: Host, _ run: SimulationRun)
        -> SnapshotManifest?
    {
        do {
            guard held.isIntact else {
                try FileManager.default.removeItem(atPath: held.path)
                return nil
            }
            let snapshots = target.home.snapshots
            let incoming = snapshots.incomingPath
            try FileSystem.remove(incoming)
            try FileManager.default.copyItem(atPath: held.path, toPath: incoming)
            try FileManager.default.removeItem(atPath: held.path)
            try snapshots.adopt(incoming, as: held.manifest)
            try snapshots.verify(held.manifest)
            return held.manifest
        } catch {
            run.invariants.fail("snapshot to node \(target.id.rawValue): \(error)")
            return nil
        }
    }
}
