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
    private var lastList: (id: ACLID, hash: [UInt8], shortHash: UInt64)?
    /// The XXH64 of each staged list.
    private var stagedLists: [ACLID: UInt64] = [.open: XXH64.hash(ACLCodec.open)]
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

    /// Call it for all pieces before `add`, since the lists follow their znodes.
    /// - Returns: whether a later piece can matter.
    mutating func learnLists(in piece: [UInt8]) throws(StateError) -> Bool {
        for row in try ApplyTransaction.rows(ofStaged: piece) {
            guard row.table.rawValue <= RestoredTable.acls.rawValue else { return false }
            guard row.table == .acls, let id = ACLID(listKey: piece.rawSpan.extracting(row.key))
            else { continue }
            stagedLists[id] = XXH64.hash(piece.rawSpan.extracting(row.value))
        }
        return true
    }

    /// - Returns: whether a later piece can matter.
    mutating func add(_ piece: [UInt8], in live: borrowing StateView) throws(StateError) -> Bool {
        for row in try ApplyTransaction.rows(ofStaged: piece) {
            let key = Array(piece[row.key])
            switch row.table {
            case .meta: try add(key, piece.rawSpan.extracting(row.value), in: live)
            case .znodes: try add(znode: key, piece.rawSpan.extracting(row.value), in: live)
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

    /// Adds the last list that was set at a path, whether its znode still exists or not, and the
    /// list with which the present znode was created, if that may be narrower than the staged one.
    private mutating func add(znode key: [UInt8], _ row: RawSpan, in live: borrowing StateView)
        throws(StateError)
    {
        var present: ZnodeRecord?
        if let stored = try live.get(key.rawSpan, in: live.tables.znodes) {
            present = try? ZnodeRecord(decoding: stored)
        }
        if present?.hasChangedList != true, hasRemovedLists,
            let list = try live.removedList(key.rawSpan)?.list
        {
            add(key, Array(SHA256.hash(data: list)))
        }
        guard let present, !present.isEphemeral, present.hasChangedList || present.acl != .open
        else { return }
        if lastList?.id != present.acl {
            var list: [UInt8] = []
            do { list = ACLCodec.encode(try live.aclEntries(present.acl)) } catch .damaged {
                return
            }
            lastList = (present.acl, Array(SHA256.hash(data: list)), XXH64.hash(list))
        }
        guard let list = lastList else { return }
        let staged = (try? ZnodeRecord(decoding: row)).flatMap { stagedLists[$0.acl] }
        if present.hasChangedList || staged != list.shortHash { add(key, list.hash) }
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
            guard try condition.learnLists(in: try stagedPiece(number)) else { break }
        }
        for number in 0..<staging.pieceCount {
            guard try condition.add(try stagedPiece(number), in: view) else { break }
        }
        return condition.digest == wanted
    }
}
