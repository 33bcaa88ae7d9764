internal import Bytes
internal import LMDB
internal import LogCommands

/// The changed access lists of a later state's znodes. A restore may remove such a znode, and a
/// second one could bring it back with an earlier list, so the first leaves a `RemovedList`.
struct DisplacedLists {
    /// For each znode: the position of its list as UInt64, then its key.
    fileprivate let znodes: SpillList
    /// Each list once.
    fileprivate let lists: SpillList

    /// A malformed row is skipped, since an error would stop every member.
    init(of later: borrowing StateView, beside environment: Environment) throws(StateError) {
        let (znodes, lists) = (SpillList(beside: environment), SpillList(beside: environment))
        var positions: [ACLID: Int] = [:]
        try later.scan(RawSpan(), in: later.tables.znodes) { key, row throws(StateError) in
            guard let record = try? ZnodeRecord(decoding: row), record.hasChangedList else {
                return true
            }
            let position = positions[record.acl] ?? lists.count
            if position == lists.count {
                guard let list = try later.listToRemember(record.acl) else { return true }
                positions[record.acl] = position
                try lists.add(list)
            }
            var writer = ByteWriter(reserving: 8 + key.byteCount)
            writer.integer(UInt64(position))
            writer.append(key)
            try znodes.add(writer.bytes)
            return true
        }
        (self.znodes, self.lists) = (znodes, lists)
    }
}

extension ApplyTransaction {
    /// Remembers the lists whose znodes would no longer have them remembered.
    mutating func remember(_ displaced: DisplacedLists) throws(StateError) {
        for element in displaced.znodes {
            let key = Array(element.dropFirst(8))
            let stored = try row(key.rawSpan, in: tables.znodes)?.copiedBytes() ?? []
            if (try? ZnodeRecord(decoding: stored.rawSpan))?.hasChangedList == true { continue }
            let list = displaced.lists[Int(element.rawSpan[word: 0])]
            try remember(RemovedList(index: entry.index, list: list), at: RemovedList.hash(key))
        }
    }
}
