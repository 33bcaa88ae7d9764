import Backup
import NodeStore
import Platform
import Raft
import RaftStore
import StateMachine

extension Storage {
    /// Opens the log, and repairs it first if it is damaged.
    /// - Throws: the damage, with the reason why it cannot be repaired.
    static func openLog(
        in directory: DataDirectory,
        applied: inout AppliedPosition?,
        repairs: RepairReports
    ) throws(StoreError) -> (log: WriteAheadLog, isRepaired: Bool) {
        do { return (try WriteAheadLog.open(directory.logPath, applied: applied), false) } catch {
            guard case .damaged(let path, let damage) = error else { throw error }
            let reason = damage.map(\.description).joined(separator: "; ")
            do throws(StoreError) {
                let lacksEntries = try repairLog(in: directory, applied: applied) {
                    repairs.add(.log, reason: reason)
                }
                if lacksEntries { applied = nil }
            } catch {
                // Damage to the log's table is found a second time.
                if case .damaged(_, damage) = error { throw error }
                throw .damaged(
                    path: path,
                    damage + [Damage(.record, "no repair is possible: \(error)")]
                )
            }
        }
        let log = try WriteAheadLog.open(directory.logPath, applied: applied)
        if log.manifests.isEmpty { try recordNewestSnapshot(of: directory, in: log) }
        return (log, true)
    }

    /// The records of the snapshots are lost with the log's table. Without one, no snapshot could
    /// be sent to a follower, or give its room to the next.
    private static func recordNewestSnapshot(of directory: DataDirectory, in log: WriteAheadLog)
        throws(StoreError)
    {
        guard try DivergenceMarker(directory: directory.statePath).read() == nil else { return }
        let newest: SnapshotManifest?
        do throws(SnapshotError) {
            newest = try SnapshotStore(directory: directory.snapshotsPath).newestVerified()
        } catch {
            guard case .noneVerifies = error else { throw StoreError(error) }
            return
        }
        guard let newest, let last = try? log.lastIndex(), newest.index <= last else { return }
        try log.record(newest)
    }

    /// A crash at any step leaves a log that is repaired, or that the next start repairs.
    /// - Parameter report: is called before the log changes, so that no crash hides the repair.
    /// - Returns: whether the new log lacks entries, which the other members must send.
    private static func repairLog(
        in directory: DataDirectory,
        applied: AppliedPosition?,
        report: () -> Void
    ) throws(StoreError) -> Bool {
        let log = try DamagedLog(in: directory.logPath, applied: applied)
        var settings = StateSettings.ofStateMachine
        settings.owner = log.identity.clusterID
        let repair = try log.repair(
            behindStateIn: directory.statePath,
            snapshots: directory.snapshotsPath,
            settings: settings
        )
        let isKept: Bool
        do {
            isKept = try DamagedLogCopy(directory: directory.logPath).write(
                leaving: repair.entryBytes
            )
        } catch {
            throw .system("\(error)")
        }
        // The other members may have lost the entries too.
        guard isKept || repair.forgotten == nil else {
            throw .system("the disk has no room for a copy of the log")
        }
        report()
        guard var forgotten = repair.forgotten else {
            try log.perform(repair, in: directory.logPath)
            return false
        }
        let marker = ForgottenMarker(directory: directory.path)
        if case .position(let earlier) = try marker.read() { forgotten = max(forgotten, earlier) }
        try marker.write(forgotten)
        try AppliedMarker.remove(directory: directory.statePath)
        try log.perform(repair, in: directory.logPath)
        return true
    }
}
