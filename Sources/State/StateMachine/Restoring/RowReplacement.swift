internal import Bytes
internal import ChangeRecords
import Invariants
internal import LMDB
internal import LogCommands

/// The last step of a restore, which puts the staged rows in the place of the live ones.
extension ApplyTransaction {
    mutating func replaceRows(by staging: Staging) throws(StateError) {
        invariant(staging.snapshot.level == summary.level, "the rows are of the state's level")
        let scope = staging.scope
        let living =
            scope.hasConsulData ? try LivingNodes(in: view, beside: transaction.environment) : nil
        let lineage = try lineage(of: staging)
        let kept = try survivors(of: staging, lineage)
        let wasBootstrapped = try view.tokenTable.bootstrapIndex > 0
        let (recording, changeCount) = (recorder, changes.count)
        recorder = nil
        raiseIndex(above: staging, lineage)
        invariant(
            entry.index > staging.snapshot.clientIndex,
            "later rows are newer than restored ones"
        )
        var zxids = try raisedZxids(of: staging)
        try deleteLiveRows(in: scope)
        var rowsHash: UInt64 = 0
        for number in 0..<staging.pieceCount {
            try insert(try stagedPiece(number), in: scope, zxids: &zxids, hash: &rowsHash)
        }
        markRestore(staging, rowsHash: rowsHash)
        caches = ApplyCaches()
        adoptTotals(of: staging.snapshot, in: scope)
        try reinstate(kept)
        try dropStaging()
        if let living {
            try touchTokenTable(wasBootstrapped: wasBootstrapped)
            try reinstate(living)
            try reinstateSessions(of: kept)
        }
        try restoreEnsemble()
        if lineage == .foreign {
            try setFirstDelay(in: scope, begins: staging.terms?.delaysLocks == true)
        }
        // No single changes are reported: `RestoreMarks` tells readers that everything has changed.
        changes.removeAll(from: changeCount)
        recorder = recording
        recorder?.open(entry)
        recorder?.writer.loseAll(
            of: ChangeKind.allCases.filter { $0 == .znode ? scope.hasZnodes : scope.hasConsulData }
        )
    }

    func lineage(of staging: Staging) throws(StateError) -> Lineage {
        let origin = staging.terms?.cluster ?? ""
        let isSameCluster = try view.members.clusterID == origin && !origin.bytes.isEmpty
        return Lineage(of: staging.snapshot, to: summary, isSameCluster: isSameCluster)
    }

    /// Gives this entry an index above all of the snapshot's. Another cluster may have given out
    /// fencing numbers after its snapshot, so the index then skips those too.
    private mutating func raiseIndex(above staging: Staging, _ lineage: Lineage) {
        var index = max(entry.index, staging.snapshot.clientIndex + 1)
        if lineage == .foreign {
            index = max(index, staging.terms?.decision?.foreignIndex ?? foreignIndexByClock)
        }
        summary.restores.indexOffset += index - entry.index
        entry.index = index
    }

    private mutating func markRestore(_ staging: Staging, rowsHash: UInt64) {
        if summary.level >= .twelve, staging.scope.hasConsulData {
            summary.restores.adoptRows(hash: rowsHash, of: staging.snapshot.restores)
        }
        summary.restores.id = staging.id
        summary.restores.mark(staging.scope, at: entry.index, level: summary.level)
    }

    private mutating func deleteLiveRows(in scope: RestoreScope) throws(StateError) {
        if !RestoredTable.blobs.isWhole(in: scope) { try deleteBlobs(ofZnodes: scope.hasZnodes) }
        let level = summary.level
        try deleteRows(withPrefix: [], in: tables.meta) {
            RestoredTable.meta.takes($0, in: scope) && !Self.isRevocation($0, at: level)
        }
        for table in RestoredTable.allCases where table.isWhole(in: scope) {
            try deleteAll(in: table.table(in: tables))
        }
        if scope.hasConsulData { try deleteAll(in: tables.tombstones) }
    }

    static func rows(ofStaged piece: [UInt8]) throws(StateError) -> [RestoredRow] {
        guard let rows = RestoredRow.all(in: piece) else {
            throw .damaged(table: "meta", detail: "restore: a staged piece is malformed")
        }
        return rows
    }

    private mutating func insert(
        _ piece: [UInt8],
        in scope: RestoreScope,
        zxids: inout RaisedZxids,
        hash: inout UInt64
    ) throws(StateError) {
        for row in try Self.rows(ofStaged: piece) {
            if row.table == .meta,
                Self.isRevocation(piece.rawSpan.extracting(row.key), at: summary.level)
            {
                try mergeRevocation(key: Array(piece[row.key]), value: Array(piece[row.value]))
                continue
            }
            let key = piece.rawSpan.extracting(row.key)
            let value = piece.rawSpan.extracting(row.value)
            if row.table == .znodes, let raised = try zxids.next(replacing: value) {
                try put(key, raised.rawSpan, in: tables.znodes, append: true)
                continue
            }
            if row.takesConditions(in: piece) {
                hash = XXH64.hash(value, seed: XXH64.hash(key, seed: hash))
            }
            try put(
                key,
                value,
                in: row.table.table(in: tables),
                append: row.table.isWhole(in: scope)
            )
        }
    }

    private mutating func adoptTotals(of snapshot: StateSummary, in scope: RestoreScope) {
        if scope.hasConsulData {
            summary.keyCount = snapshot.keyCount
            summary.indexes = TableIndexes(all: entry.index)
        }
        guard scope.hasZnodes else { return }
        summary.znodeCount = snapshot.znodeCount
        summary.ephemeralCount = snapshot.ephemeralCount
        summary.znodeBytes = snapshot.znodeBytes
        summary.aclCount = snapshot.aclCount
        // From level 15 on it also tells whether the cluster has ever had lists.
        let own = summary.level >= .fifteen ? summary.aclNewest : 0
        summary.aclNewest = max(snapshot.aclNewest, own)
        summary.zooKeeperSessionCount = snapshot.zooKeeperSessionCount
    }

    /// Raises the indexes of ACLs, so that every `RightsCache` is invalidated. The snapshot's
    /// indexes might equal the cached ones by chance.
    private mutating func touchTokenTable(wasBootstrapped: Bool) throws(StateError) {
        var table = try view.tokenTable
        // Bootstrapping needs no token, so neither 0 nor a used reset index may be restored.
        if wasBootstrapped || table.bootstrapIndex > 0 { table.bootstrapIndex = entry.index }
        table.modifyIndex = entry.index
        for kind in ACLObjectKind.allCases { table[kind].index = entry.index }
        var writer = ByteWriter(reserving: 128)
        table.encode(into: &writer)
        let key = TokenKey.table
        try put(key.rawSpan, writer.bytes.rawSpan, in: tables.meta)
    }

    /// Rewrites /zookeeper/config, so that its watchers do not move to the snapshot's servers.
    private mutating func restoreEnsemble() throws(StateError) {
        let path: ByteString = "/zookeeper/config"
        // A snapshot that lacks this znode must not stop the members.
        guard try view.znode(path.bytes.rawSpan) != nil else { return }
        try publishEnsemble()
    }

    // MARK: Deleting in steps

    /// Deletes the blobs of all znodes, or those of all keys.
    private mutating func deleteBlobs(ofZnodes: Bool) throws(StateError) {
        var rows = RowPortions(withPrefix: [], in: ofZnodes ? tables.znodes : tables.keys)
        while let row = try rows.next(in: view)?.value {
            let blob =
                try ofZnodes
                ? StateView.znodeRecord(row.rawSpan).blob : StateView.keyRow(row.rawSpan).blob
            try removePieces(of: blob)
        }
    }

    mutating func deleteRows(
        withPrefix prefix: [UInt8],
        in table: Table,
        where isDeleted: (_ key: RawSpan) -> Bool
    ) throws(StateError) {
        var rows = RowPortions(withPrefix: prefix, in: table)
        while let key = try rows.next(in: view)?.key {
            if isDeleted(key.rawSpan) { try delete(key.rawSpan, in: table) }
        }
    }
}
