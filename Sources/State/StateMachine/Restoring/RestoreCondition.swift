internal import Bytes
internal import Crypto
internal import LMDB
internal import LogCommands

/// The condition of a restore's last step, from level 15 on: a hash of what the running cluster has
/// in the place of the staged rights. The proposer computes it as it decides, and the last step
/// again, so a revocation between them makes the proposer decide anew.
///
/// Ordinary load leaves it as it is: logins, logouts, and creating or deleting znodes. The last
/// step itself deletes the staged tokens whose deletion is remembered.
struct RestoreCondition {
    private var hash = SHA256()
    private var lastList: (id: ACLID, hash: [UInt8])?
    private let hasRemovedLists: Bool

    private static let queryTag = ObjectKey.object(.preparedQuery, "")

    /// - Parameter summary: the running cluster's.
    init(_ lineage: Lineage, _ summary: StateSummary, in live: borrowing StateView)
        throws(StateError)
    {
        hasRemovedLists = try live.removedListCount > 0
        var writer = ByteWriter()
        writer.integer(lineage.rawValue)
        writer.integer(summary.restores.index)
        hash.update(data: writer.bytes)
    }

    var digest: [UInt8] { Array(hash.finalize()) }

    /// - Returns: whether a later piece can matter.
    mutating func add(_ piece: [UInt8], in live: borrowing StateView) throws(StateError) -> Bool {
        for row in try ApplyTransaction.rows(ofStaged: piece) {
            let key = Array(piece[row.key])
            switch row.table {
            case .meta: try add(key, piece.rawSpan.extracting(row.value), in: live)
            case .znodes: if let list = try lastSetList(key, in: live) { add(key, list) }
            default: return false
            }
        }
        return true
    }

    /// A malformed row is skipped, since an error would stop every member.
    private mutating func add(_ key: [UInt8], _ row: RawSpan, in live: borrowing StateView)
        throws(StateError)
    {
        if key.starts(with: ACLKey.tag) || key.starts(with: Self.queryTag) {
            return add(key, try live.metaRow(key) ?? [])
        }
        guard key.starts(with: TokenKey.tag),
            let token = (try? TokenRecord(decoding: row))?.definition
        else { return }
        guard let present = try live.token(secret: token.secret) else {
            if try !live.hasDeleted(secret: token.secret) { add(key, []) }
            return
        }
        guard present.definition != token else { return }
        var writer = ByteWriter(reserving: 256)
        present.encode(into: &writer)
        add(key, writer.bytes)
    }

    /// The hash of the last list that was set at a path, whether its znode still exists or not.
    private mutating func lastSetList(_ key: [UInt8], in live: borrowing StateView)
        throws(StateError) -> [UInt8]?
    {
        guard let record = try live.storedRecord(key.rawSpan), record.hasChangedList else {
            guard hasRemovedLists, let list = try live.removedList(key.rawSpan)?.list else {
                return nil
            }
            return Array(SHA256.hash(data: list))
        }
        if lastList?.id != record.acl {
            let list = ACLCodec.encode(try live.aclEntries(record.acl))
            lastList = (record.acl, Array(SHA256.hash(data: list)))
        }
        return lastList?.hash
    }

    private mutating func add(_ key: [UInt8], _ present: [UInt8]) {
        var writer = ByteWriter(reserving: key.count + present.count + 16)
        writer.varBytes(key)
        writer.varBytes(present)
        hash.update(data: writer.bytes)
    }
}

extension ApplyTransaction {
    func meetsCondition(of staging: Staging) throws(StateError) -> Bool {
        guard let wanted = staging.terms?.decision?.condition, !wanted.isEmpty else { return true }
        var condition = try RestoreCondition(try lineage(of: staging), summary, in: view)
        for number in 0..<staging.pieceCount {
            guard try condition.add(try stagedPiece(number), in: view) else { break }
        }
        return condition.digest == wanted
    }
}
