internal import Bytes
internal import Crypto
internal import LMDB
package import LogCommands

/// The last access list of a znode that is gone, if that list was ever changed. From level 15 on
/// the table `meta` has these, so that no restore undoes a narrowing:
///
/// ```
/// "removed" 00 hash of the znode's key    turn UInt64, index UInt64, hash of the list
/// "removed" 01 slot UInt32                index UInt64, hash of the znode's key
/// "removed" 02                            the number of lists that the ring has taken, UInt64
/// "removed" 03 hash of a list             the number of its users UInt64, the list
/// ```
/// A hash is the first half of a SHA-256. A full ring forgets its oldest list. Changing a limit
/// needs a new level.
struct RemovedList: Equatable {
    /// The index of the entry that removed the znode.
    let index: UInt64
    /// Encoded by `ACLCodec`, and followed by a zero byte if it was cut.
    let list: [UInt8]

    static let capacity: UInt64 = 100_000
    /// A longer list loses its last entries, which only narrows it. This limits the work and the
    /// room that a deletion takes.
    static let bytesMax = 4_000

    static let tag = Array("removed".utf8)
    fileprivate static let turnKey = tag + [2]

    fileprivate static let pathTag = tag + [0]

    static func hash(_ bytes: [UInt8]) -> [UInt8] { Array(SHA256.hash(data: bytes).prefix(16)) }

    /// - Parameter row: a path's.
    fileprivate static func key(ofListIn row: [UInt8]) -> [UInt8] { tag + [3] + row.dropFirst(16) }

    fileprivate static func key(ofTurn turn: UInt64) -> [UInt8] {
        var writer = ByteWriter(reserving: 16)
        writer.append(tag + [1])
        writer.integer(UInt32(turn % capacity))
        return writer.bytes
    }

    /// Reads no more of a list than it keeps.
    fileprivate static func kept(of list: RawSpan) throws(BytesError) -> [UInt8] {
        guard list.byteCount > bytesMax else {
            _ = try ACLCodec.decodeAll(list)
            return list.copiedBytes()
        }
        var reader = SpanReader(list)
        _ = try reader.varint()
        let start = reader.offset
        var (count, end) = (UInt64(0), start)
        while true {
            _ = try reader.signedVarint()
            for _ in 0..<2 { _ = try reader.varBytes().byteCount }
            if reader.offset > bytesMax { break }
            (count, end) = (count + 1, reader.offset)
        }
        // An empty list would allow everything.
        if count == 0 { return ACLCodec.encode([.init(permissions: [], identity: .anyone)]) + [0] }
        var writer = ByteWriter(reserving: bytesMax + 1)
        writer.varint(count)
        writer.append(list.extracting(start..<end))
        return writer.bytes + [0]
    }

    /// The entries, and whether the znode had more.
    var contents: (entries: [ACLEntry], isCut: Bool) {
        get throws(StateError) {
            let list = list
            var reader = SpanReader(list.rawSpan)
            do throws(BytesError) {
                let entries = try ACLCodec.decode(&reader)
                return (entries, !reader.isAtEnd)
            } catch { throw .damaged(table: "meta", detail: "list of a removed znode: \(error)") }
        }
    }
}

extension ZnodeRecord {
    /// Whether the list is remembered when the znode goes. An ephemeral one goes for good.
    @inline(__always)
    var hasChangedList: Bool { aversion != 0 && !isEphemeral }
}

extension StateView {
    /// The lists that `ListRule` compares with a saved one: the znode's, and the one with which a
    /// znode of that path was deleted after this index, unless a list has been set there since.
    /// `isCut` says that only a part of that last one is remembered.
    package func presentLists(of path: RawSpan, after index: UInt64) throws(StateError)
        -> (lists: [[ACLEntry]], isCut: Bool)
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
            let (entries, isCut) = try removed.contents
            return (lists + [entries], isCut)
        }
        return (lists, false)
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
        let name = RemovedList.pathTag + RemovedList.hash(key.copiedBytes())
        guard let row = try words(2, of: name) else { return nil }
        return try removedList(in: row)
    }

    fileprivate func removedList(in row: [UInt8]) throws(StateError) -> RemovedList {
        guard let shared = try words(1, of: RemovedList.key(ofListIn: row)) else {
            throw .damaged(table: "meta", detail: "list of a removed znode is missing")
        }
        return RemovedList(index: row.rawSpan[word: 8], list: Array(shared.dropFirst(8)))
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

    /// A list as `RemovedList` keeps it; nil if a restored snapshot has left it missing or
    /// malformed, since an error would stop every member.
    func listToRemember(_ id: ACLID) throws(StateError) -> [UInt8]? {
        if id == .open { return ACLCodec.open }
        do throws(StateError) {
            let list = try encodedList(id)
            return try? RemovedList.kept(of: list)
        } catch .damaged { return nil }
    }
}

extension ApplyTransaction {
    @inline(never)
    mutating func rememberList(of record: ZnodeRecord, key: RawSpan) throws(StateError) {
        guard summary.level >= .fifteen, let list = try view.listToRemember(record.acl) else {
            return
        }
        let path = RemovedList.hash(key.copiedBytes())
        try remember(RemovedList(index: entry.index, list: list), at: path)
    }

    /// An undo, a rewind or an import sets the list of a znode that it brings back. That list takes
    /// the place of a remembered one, if that one would have let the client change it.
    @inline(never)
    mutating func replaceRemovedList(by record: ZnodeRecord, key: RawSpan, _ identities: RawSpan)
        throws(StateError)
    {
        guard summary.level >= .fifteen, try view.removedListCount > 0,
            let removed = try view.removedList(key),
            try removed.list != view.listToRemember(record.acl),
            try accessCheck(identities).rules.allow(.admin, by: try removed.contents.entries)
        else { return }
        try rememberList(of: record, key: key)
    }

    /// Adds what a later state of the cluster has remembered since this one.
    mutating func mergeRemovedLists(of later: borrowing StateView) throws(StateError) {
        var rows = RowPortions(withPrefix: RemovedList.pathTag, in: later.tables.meta)
        while let (key, row) = try rows.next(in: later) {
            guard row.count >= 16, row.rawSpan[word: 8] > summary.clientIndex else { continue }
            let path = Array(key.dropFirst(RemovedList.pathTag.count))
            try remember(try later.removedList(in: row), at: path)
        }
    }

    /// - Parameter path: the hash of the znode's key.
    mutating func remember(_ removed: RemovedList, at path: [UInt8]) throws(StateError) {
        let turn = try view.removedListCount
        let slot = RemovedList.key(ofTurn: turn)
        if let oldest = try view.words(1, of: slot) {
            let key = RemovedList.pathTag + oldest.dropFirst(8)
            // A path that was deleted again has moved to a newer slot.
            if let row = try view.words(2, of: key),
                row.rawSpan[word: 0] == turn &- RemovedList.capacity
            {
                try releaseList(in: row)
                try delete(key.rawSpan, in: tables.meta)
            }
        }
        if let former = try view.words(2, of: RemovedList.pathTag + path) {
            try releaseList(in: former)
        }
        let row = Self.row([turn, removed.index], RemovedList.hash(removed.list))
        let shared = RemovedList.key(ofListIn: row)
        let users = try view.words(1, of: shared) ?? Self.row([0], [])
        try put(shared, Self.row([users.rawSpan[word: 0] &+ 1], removed.list))
        try put(RemovedList.pathTag + path, row)
        try put(slot, Self.row([removed.index], path))
        try put(RemovedList.turnKey, Self.row([turn &+ 1], []))
    }

    private mutating func releaseList(in row: [UInt8]) throws(StateError) {
        let key = RemovedList.key(ofListIn: row)
        guard let shared = try view.words(1, of: key) else { return }
        let users = shared.rawSpan[word: 0]
        if users > 1 { return try put(key, Self.row([users - 1], Array(shared.dropFirst(8)))) }
        try delete(key.rawSpan, in: tables.meta)
    }

    private mutating func put(_ key: [UInt8], _ row: [UInt8]) throws(StateError) {
        try put(key.rawSpan, row.rawSpan, in: tables.meta)
    }

    private static func row(_ numbers: [UInt64], _ rest: [UInt8]) -> [UInt8] {
        var writer = ByteWriter(reserving: 16 + rest.count)
        for number in numbers { writer.integer(number) }
        writer.append(rest)
        return writer.bytes
    }
}
