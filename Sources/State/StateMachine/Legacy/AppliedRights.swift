internal import Bytes
internal import LMDB
internal import LogCommands

/// What the last step of a restore decides by itself at levels 13 and 14. Logs and backups hold
/// such steps, so these rules never change. From level 15 on, `Reconciliation` has their place.
extension ApplyTransaction {
    /// Whether the cluster is at the one level that has `LaterLists` and `laterRights`.
    var appliesLaterRights: Bool { summary.level == .fourteen }

    /// Compares the staged objects with those of the running cluster.
    func laterRights(than staging: Staging, _ lineage: Lineage) throws(StateError) -> LaterRights {
        var rights = LaterRights(Descent(lineage), beside: transaction.environment)
        for number in 0..<staging.pieceCount {
            let piece = try stagedPiece(number)
            for row in try Self.rows(ofStaged: piece) {
                guard row.table == .meta else { return rights }
                try rights.compare(Array(piece[row.key]), Array(piece[row.value]), with: view)
            }
        }
        return rights
    }

    /// The lowest index after another cluster's snapshot: at level 14, the clock's microseconds.
    var foreignIndexByClock: UInt64 {
        guard summary.level == .fourteen else { return 0 }
        return min(UInt64(max(entry.timeMilliseconds, 0)), RestoreLimits.indexMax / 1_000) * 1_000
    }
}
