internal import Bytes
internal import LMDB
internal import LogCommands

/// Deletes the access lists that no znode uses, from level 2 on.
///
/// A pass walks all znodes and marks their lists, then deletes the unmarked lists and the marks. It
/// advances one step whenever the scrubber runs. A create or setACL marks its list at once, so that
/// a pass in progress does not delete the list.
///
/// ```
/// meta "lists": UInt8 0 while it marks, 1 while it deletes; the last key read (empty: none yet)
/// ```
enum AccessListSweep {
    static let key = Array("lists".utf8)
    static let recordsMax = 256
    /// No sweep is needed up to this many lists, since /zookeeper/config always uses one.
    static let countMin: UInt64 = 1

    static func mark(of id: ACLID) -> KeyBuffer {
        var key = KeyBuffer()
        key.append(UInt8(ascii: "u"))
        key.append(integer: id.value)
        return key
    }
}

extension ApplyTransaction {
    mutating func markUsed(_ id: ACLID) throws(StateError) {
        guard summary.level >= .two, id != .open else { return }
        let mark = AccessListSweep.mark(of: id)
        if try view.get(mark.span, in: tables.acls) == nil {
            try put(mark.span, RawSpan(), in: tables.acls)
        }
    }

    /// Does the next part of a pass.
    mutating func sweepAccessLists() throws(StateError) {
        guard summary.level >= .two, summary.aclCount > AccessListSweep.countMin else { return }
        var isDeleting = false
        var last: [UInt8] = []
        let place = AccessListSweep.key
        if let stored = try view.get(place.rawSpan, in: tables.meta), stored.byteCount > 0 {
            isDeleting = stored[byte: 0] == 1
            last = stored.extracting(1..<stored.byteCount).copiedBytes()
        }
        let (next, isAtEnd) =
            isDeleting ? try deleteUnused(after: last) : try markNextUsed(after: last)
        var writer = takeWriter()
        writer.integer(UInt8(isDeleting != isAtEnd ? 1 : 0))
        if !isAtEnd { writer.append(next) }
        try put(place.rawSpan, writer.bytes.rawSpan, in: tables.meta)
        giveBack(writer)
    }

    /// Marks the lists of the next znodes.
    private mutating func markNextUsed(
        after last: [UInt8]
    ) throws(StateError) -> (last: [UInt8], isAtEnd: Bool) {
        var used: [ACLID] = []
        let read = try view.next(
            AccessListSweep.recordsMax,
            after: last,
            in: tables.znodes
        ) { _, value throws(StateError) in
            let acl = try StateView.znodeRecord(value).acl
            if acl != .open, used.last != acl { used.append(acl) }
        }
        for id in used { try markUsed(id) }
        return read
    }

    private mutating func deleteUnused(
        after last: [UInt8]
    ) throws(StateError) -> (last: [UInt8], isAtEnd: Bool) {
        var lists: [ACLID] = []
        var lastRead: [UInt8] = []
        let read = try view.next(
            AccessListSweep.recordsMax,
            after: last.isEmpty ? [UInt8(ascii: "i")] : last,
            in: tables.acls
        ) { key, _ throws(StateError) in
            lastRead = key.copiedBytes()
            guard let id = ACLID(listKey: key) else { return }
            lists.append(id)
        }
        for list in lists {
            let mark = AccessListSweep.mark(of: list)
            if try view.get(mark.span, in: tables.acls) != nil {
                try delete(mark.span, in: tables.acls)
            } else {
                try deleteList(list)
            }
        }
        // The pass ends after the last list: the marks that sort behind it are already handled.
        let isPast = lastRead.first != UInt8(ascii: "i")
        return (read.last, read.isAtEnd || isPast)
    }

    private mutating func deleteList(_ id: ACLID) throws(StateError) {
        let named = Self.key(ofList: try view.encodedList(id))
        var key = KeyBuffer()
        StateView.appendKey(of: id, to: &key)
        try delete(key.span, in: tables.acls)
        try delete(named.span, in: tables.acls)
        summary.aclCount -= 1
    }
}

extension ACLID {
    /// Reads the ID from a key of `acls`; fails if the key is not a list's.
    init?(listKey key: RawSpan) {
        guard key.byteCount == 5, key[byte: 0] == UInt8(ascii: "i") else { return nil }
        var value: UInt32 = 0
        for offset in 1..<5 { value = value << 8 | UInt32(key[byte: offset]) }
        self.init(value)
    }
}

extension StateView {
    /// Visits up to `countMax` records whose keys follow `last`.
    fileprivate func next(
        _ countMax: Int,
        after last: [UInt8],
        in table: Table,
        _ body: (_ key: RawSpan, _ value: RawSpan) throws(StateError) -> Void
    ) throws(StateError) -> (last: [UInt8], isAtEnd: Bool) {
        var cursor = try cursor(in: table)
        let start = last.isEmpty ? [0] : last
        var isPlaced = try self.seek(&cursor, atOrAfter: start.rawSpan)
        if isPlaced, cursor.key.hasSameBytes(as: last.rawSpan) {
            isPlaced = try self.next(&cursor)
        }
        var last = last
        var count = 0
        while isPlaced, count < countMax {
            try body(cursor.key, cursor.value)
            last = cursor.key.copiedBytes()
            count += 1
            isPlaced = try self.next(&cursor)
        }
        return (last, !isPlaced)
    }
}
