internal import Bytes
internal import LMDB
internal import LogCommands

/// The access lists that a later state has given to a snapshot's znodes. Any change may be a
/// revocation, so at level 14 a znode that both have keeps the later list. Logs and backups hold
/// such restores, so this rule never changes; `ListRule` has its place.
///
/// The open list revokes nothing. It stays only if it was set on that very znode: a new cluster's
/// root, or a znode that was created again, must not expose the snapshot's data.
struct LaterLists {
    private let lineage: Lineage
    /// For each znode: the position of its list and its aversion as UInt64, then its key.
    fileprivate let znodes: SpillList
    /// Each list once, after a byte that is 1 if the world may read. The open list is empty.
    fileprivate let lists: SpillList
    private var positions: [ACLID: Int] = [:]

    fileprivate static let keyOffset = 16

    init(_ lineage: Lineage, beside environment: Environment) {
        self.lineage = lineage
        (znodes, lists) = (SpillList(beside: environment), SpillList(beside: environment))
    }

    /// Compares a row of a snapshot's `znodes`. A malformed one is skipped, since an error would
    /// stop every member.
    mutating func compare(_ key: RawSpan, _ row: RawSpan, with later: borrowing StateView)
        throws(StateError)
    {
        guard let laterRow = try later.get(key, in: later.tables.znodes),
            let present = try? ZnodeRecord(decoding: laterRow),
            let saved = try? ZnodeRecord(decoding: row)
        else { return }
        let isSame =
            present.czxid == saved.czxid && present.ctimeMilliseconds == saved.ctimeMilliseconds
        if present.acl == .open {
            guard saved.acl != .open, lineage != .foreign, isSame, present.aversion > saved.aversion
            else { return }
        } else if lineage == .direct, present.acl == saved.acl, present.aversion == saved.aversion {
            // The IDs of lists are comparable only if no restore lies between the states.
            return
        }
        let position = positions[present.acl] ?? lists.count
        if position == lists.count {
            positions[present.acl] = position
            let mark: [UInt8] = [present.acl.isWorldReadable ? 1 : 0]
            let list = try later.encodedList(present.acl).copiedBytes()
            try lists.add(mark + list)
        }
        var writer = ByteWriter(reserving: Self.keyOffset + key.byteCount)
        writer.integer(UInt64(position))
        writer.integer(UInt64(UInt32(bitPattern: present.aversion)))
        writer.append(key)
        try znodes.add(writer.bytes)
    }
}

extension ApplyTransaction {
    /// Compares the staged znodes with those of the running cluster.
    func laterLists(than staging: Staging, _ lineage: Lineage) throws(StateError) -> LaterLists {
        var later = LaterLists(lineage, beside: transaction.environment)
        for number in 0..<staging.pieceCount {
            let piece = try stagedPiece(number)
            for row in try Self.rows(ofStaged: piece) where row.table != .meta {
                guard row.table == .znodes else { return later }
                let key = piece.rawSpan.extracting(row.key)
                try later.compare(key, piece.rawSpan.extracting(row.value), with: view)
            }
        }
        return later
    }

    /// Writes the later lists into the snapshot's rows.
    mutating func reinstate(_ later: LaterLists) throws(StateError) {
        var ids: [ACLID] = []
        for saved in later.lists {
            let list = Array(saved.dropFirst())
            var id = ACLID.open
            if !list.isEmpty { id = try intern(list.rawSpan, worldReads: saved[0] == 1) }
            ids.append(id)
        }
        for znode in later.znodes {
            let id = ids[Int(znode.rawSpan[word: 0])]
            let key = Array(znode.dropFirst(LaterLists.keyOffset))
            guard var record = try znodeRecord(key.rawSpan), record.acl != id else { continue }
            try markUsed(id)
            record.acl = id
            record.aversion = Int32(truncatingIfNeeded: znode.rawSpan[word: 8])
            try rewrite(record, key: key.rawSpan)
        }
    }
}
