internal import Bytes
internal import LMDB
internal import LogCommands

/// What a restore merges instead of replacing, from level 12 on: the deleted secrets and the
/// revoked certificates. The running cluster keeps its own, and adds those of the snapshot. From
/// level 13 on, the snapshot's tokens that the cluster has deleted are deleted again.
extension ApplyTransaction {
    private static let certificatePrefix = ObjectKey.object(.revokedCertificate, "")
    private static let certificateTable = ObjectKey.table(.revokedCertificate)

    /// Whether the row of `meta` with this key is merged.
    static func isRevocation(_ key: RawSpan, at level: ClusterLevel) -> Bool {
        guard level >= .twelve else { return false }
        return DeletedSecretKey.isOne(key) || key.hasPrefix(certificatePrefix.rawSpan)
            || key.hasPrefix(certificateTable.rawSpan)
    }

    /// A malformed row is skipped, since an error would stop every member.
    mutating func mergeRevocation(key: [UInt8], value: [UInt8]) throws(StateError) {
        guard key.starts(with: Self.certificatePrefix) else {
            return try mergeDeletedSecret(key: key, value: value)
        }
        guard let saved = try? ObjectRecord(decoding: value.rawSpan).object,
            try view.object(.revokedCertificate, name: saved.name) == nil
        else { return }
        let object = StoredObject(.revokedCertificate, name: saved.name, value: saved.value)
        _ = try store(ObjectRecord(object, createIndex: entry.index, modifyIndex: entry.index))
    }

    /// Adds the revoked certificates and the memory of deletions that a later state has.
    mutating func mergeRevocations(of later: borrowing StateView) throws(StateError) {
        // Objects exist from level 4 on, and the memory of secrets from level 12 on.
        let merged = [
            (Self.certificatePrefix, ClusterLevel.four),
            (DeletedSecretKey.goneTag, ClusterLevel.twelve),
        ]
        for (prefix, level) in merged where summary.level >= level {
            var rows = RowPortions(withPrefix: prefix, in: later.tables.meta)
            while let (key, value) = try rows.next(in: later) {
                try mergeRevocation(key: key, value: value)
            }
        }
    }

    /// The accessors of the staged tokens that the running cluster has revoked.
    func revokedTokens(in staging: Staging, _ lineage: Lineage) throws(StateError) -> SpillList {
        let accessors = SpillList(beside: transaction.environment)
        for number in 0..<staging.pieceCount {
            let piece = try stagedPiece(number)
            for row in try Self.rows(ofStaged: piece) {
                guard row.table == .meta else { return accessors }
                guard piece[row.key].starts(with: TokenKey.tag),
                    let token = try? TokenRecord(decoding: piece.rawSpan.extracting(row.value)),
                    try view.hasRevoked(token.definition, Descent(lineage))
                else { continue }
                try accessors.add(token.definition.accessor.bytes)
            }
        }
        return accessors
    }
}

extension StateView {
    /// Whether a snapshot's token counts as deleted by the time of this state.
    func hasRevoked(_ token: TokenDefinition, _ descent: Descent) throws(StateError) -> Bool {
        guard token.accessor != TokenDefinition.anonymous else { return false }
        guard descent.deletes(token) else { return try isDeleted(secret: token.secret) }
        return try tokenHolder(of: token.secret) == nil
    }
}
