internal import Bytes
internal import Crypto
internal import LMDB
package import LogCommands

/// The last access list of a znode that is gone, if that list was ever changed. From level 15 on
/// the table `meta` has these, so that no restore undoes a narrowing:
///
/// ```
/// "removed" 00 SHA-256 of the znode's key    turn UInt64, index UInt64, the list (`ACLCodec`)
/// "removed" 01 slot UInt32                   index UInt64, SHA-256 of the znode's key
/// "removed" 02                               the number of lists that the ring has taken, UInt64
/// ```
/// A full ring forgets its oldest list. Changing a limit needs a new level.
struct RemovedList: Equatable {
    /// The index of the entry that removed the znode.
    let index: UInt64
    /// Encoded by `ACLCodec`.
    let list: [UInt8]

    static let capacity: UInt64 = 100_000
    /// A longer list loses its last entries, which only narrows it. Znodes share their lists, so
    /// whole copies could take much more room than a deletion frees.
    static let bytesMax = 1_024

    static let tag = Array("removed".utf8)
    fileprivate static let turnKey = tag + [2]

    fileprivate static func hash(_ key: RawSpan) -> [UInt8] {
        Array(SHA256.hash(data: key.copiedBytes()))
    }

    fileprivate static func key(ofHash hash: some Sequence<UInt8>) -> [UInt8] { tag + [0] + hash }

    fileprivate static func key(ofTurn turn: UInt64) -> [UInt8] {
        var writer = ByteWriter(reserving: 16)
        writer.append(tag + [1])
        writer.integer(UInt32(turn % capacity))
        return writer.bytes
    }

    fileprivate static func encoded(_ entries: [ACLEntry]) -> [UInt8] {
        var bytes = 0
        let kept = entries.prefix { entry in
            bytes += entry.identity.scheme.bytes.count + entry.identity.id.bytes.count + 4
            return bytes <= bytesMax
        }
        // An empty list would allow everything.
        let isEmptied = kept.isEmpty && !entries.isEmpty
        return ACLCodec.encode(isEmptied ? [.init(permissions: [], identity: .anyone)] : [] + kept)
    }

    var entries: [ACLEntry] {
        get throws(StateError) {
            let list = list
            do throws(BytesError) { return try ACLCodec.decodeAll(list.rawSpan) } catch {
                throw .damaged(table: "meta", detail: "list of a removed znode: \(error)")
            }
        }
    }
}

extension ZnodeRecord {
    /// Whether the list is remembered when the znode goes. No restore brings back an ephemeral one.
    @inline(__always)
    var hasChangedList: Bool { aversion != 0 && !isEphemeral }
}

extension StateView {
    /// The lists that `ListRule` compares with a saved one: the znode's, and the one with which a
    /// znode of that path was deleted after this index, unless a list has been set there since.
    package func presentLists(of path: RawSpan, after index: UInt64) throws(StateError)
        -> [[ACLEntry]]
    {
        var key = KeyBuffer()
        var scratch = ByteWriter()
        NameKey.append(path: path, to: &key, scratch: &scratch)
        let record = try storedRecord(key.span)
        var lists: [[ACLEntry]] = []
        if let record { lists.append(try aclEntries(record.acl)) }
        if record?.hasChangedList != true, let removed = try removedList(key.span),
            removed.index > index
        {
            lists.append(try removed.entries)
        }
        return lists
    }

    /// Whether a list that was removed after this index may be forgotten.
    package func hasForgottenLists(after index: UInt64) throws(StateError) -> Bool {
        let turn = try removedListCount
        guard turn > RemovedList.capacity else { return false }
        guard let oldest = try words(1, of: RemovedList.key(ofTurn: turn)) else { return true }
        return oldest.rawSpan[word: 0] > index
    }

    /// Whether a changed list may have been removed after this index, but before level 15.
    package func hasUnrecordedLists(after index: UInt64) throws(StateError) -> Bool {
        let summary = try summary
        guard summary.aclNewest > AccessListSweep.countMin else { return false }
        return summary.level < .fifteen
            || summary.restores.clientIndex(ofEntry: summary.digestSince) > index
    }

    func storedRecord(_ key: RawSpan) throws(StateError) -> ZnodeRecord? {
        guard let row = try get(key, in: tables.znodes) else { return nil }
        return try Self.znodeRecord(row)
    }

    /// - Parameter key: the znode's key.
    func removedList(_ key: RawSpan) throws(StateError) -> RemovedList? {
        guard let row = try words(2, of: RemovedList.key(ofHash: RemovedList.hash(key))) else {
            return nil
        }
        return RemovedList(index: row.rawSpan[word: 8], list: Array(row.dropFirst(16)))
    }

    var removedListCount: UInt64 {
        get throws(StateError) {
            guard let row = try words(1, of: RemovedList.turnKey) else { return 0 }
            return row.rawSpan[word: 0]
        }
    }

    /// A row that begins with so many numbers.
    fileprivate func words(_ count: Int, of key: [UInt8]) throws(StateError) -> [UInt8]? {
        guard let row = try metaRow(key) else { return nil }
        guard row.count >= 8 * count else {
            throw .damaged(table: "meta", detail: "lists of removed znodes")
        }
        return row
    }

    /// A list as `RemovedList` keeps it.
    func listToRemember(_ id: ACLID) throws(StateError) -> [UInt8] {
        RemovedList.encoded(try aclEntries(id))
    }
}

extension ApplyTransaction {
    @inline(never)
    mutating func rememberList(of record: ZnodeRecord, key: RawSpan) throws(StateError) {
        guard summary.level >= .fifteen else { return }
        try remember(list: try view.listToRemember(record.acl), of: key)
    }

    /// The key of each znode with a changed list, followed by that list. A restore may remove it.
    func changedLists() throws(StateError) -> SpillList {
        let (view, lists) = (self.view, SpillList(beside: transaction.environment))
        var last: (id: ACLID, list: [UInt8])?
        try view.scan(RawSpan(), in: tables.znodes) { key, row throws(StateError) in
            let record = try StateView.znodeRecord(row)
            guard record.hasChangedList else { return true }
            if last?.id != record.acl { last = (record.acl, try view.listToRemember(record.acl)) }
            try lists.add(key.copiedBytes())
            try lists.add(last?.list ?? [])
            return true
        }
        return lists
    }

    /// Remembers those of the `changedLists` whose znodes would no longer have them remembered.
    mutating func rememberDisplaced(lists: SpillList) throws(StateError) {
        for position in stride(from: 0, to: lists.count, by: 2) {
            let key = lists[position]
            let stored = try row(key.rawSpan, in: tables.znodes)?.copiedBytes() ?? []
            if (try? ZnodeRecord(decoding: stored.rawSpan))?.hasChangedList == true { continue }
            try remember(list: lists[position + 1], of: key.rawSpan)
        }
    }

    mutating func remember(list: [UInt8], of znode: RawSpan) throws(StateError) {
        let turn = try view.removedListCount
        let slot = RemovedList.key(ofTurn: turn)
        if let oldest = try view.words(1, of: slot) {
            let key = RemovedList.key(ofHash: oldest.dropFirst(8))
            // A path that was deleted again has moved to a newer slot.
            if let row = try view.words(2, of: key),
                row.rawSpan[word: 0] == turn &- RemovedList.capacity
            {
                try delete(key.rawSpan, in: tables.meta)
            }
        }
        let hash = RemovedList.hash(znode)
        try put(RemovedList.key(ofHash: hash), [turn, entry.index], list)
        try put(slot, [entry.index], hash)
        try put(RemovedList.turnKey, [turn &+ 1], [])
    }

    private mutating func put(_ key: [UInt8], _ numbers: [UInt64], _ rest: [UInt8])
        throws(StateError)
    {
        var writer = ByteWriter(reserving: 16 + rest.count)
        for number in numbers { writer.integer(number) }
        writer.append(rest)
        try put(key.rawSpan, writer.bytes.rawSpan, in: tables.meta)
    }
}
