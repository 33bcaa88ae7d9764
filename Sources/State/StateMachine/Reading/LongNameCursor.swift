internal import Bytes
internal import LMDB

/// Visits the names in `LongNames` that begin with a prefix, in order. It takes time in proportion
/// to their bytes, whatever other names share a part of the prefix.
struct LongNameCursor {
    /// The unread rows of a node: those whose keys begin with `prefix`, from `start` on.
    private struct Level {
        let prefix: [UInt8]
        var start: [UInt8]
    }

    private let names: LongNames
    /// What the keys of all these names begin with.
    private let shared: [UInt8]
    private var levels: [Level] = []

    /// - Parameters:
    ///   - prefix: has at least `NameKey.sharedBytes`.
    ///   - start: the lowest name to visit.
    init(_ names: LongNames, prefix: [UInt8], from start: [UInt8] = []) {
        self.names = names
        shared = Array(prefix[..<NameKey.sharedBytes])
        let first = prefix.rawSpan.precedes(start.rawSpan) ? start : prefix
        guard first.rawSpan.hasPrefix(prefix.rawSpan) else { return }
        let (depth, rest) = prefix.count.quotientAndRemainder(dividingBy: LongNames.pieceBytes)
        let nodeBytes = names.root.count
        for key in names.rowKeys(of: first)[depth...] {
            let wanted = Array(key[..<(nodeBytes + (levels.isEmpty ? rest : 0))])
            levels.append(Level(prefix: wanted, start: names.isEdge(key) ? key + [0] : key))
        }
    }

    /// The key of the next name's row in its own table.
    mutating func nextKey(in view: borrowing StateView) throws(StateError) -> [UInt8]? {
        let table = names.indexTable(in: view.tables)
        while let level = levels.last {
            let prefix = level.prefix
            let start = level.start
            var cursor = try view.cursor(in: table, prefixBytes: prefix.count)
            guard try view.seek(&cursor, atOrAfter: start.rawSpan, within: prefix.rawSpan) else {
                levels.removeLast()
                continue
            }
            let key = cursor.key.copiedBytes()
            levels[levels.count - 1].start = key + [0]
            guard names.isEdge(key) else { return shared + cursor.value.copiedBytes() }
            let node = names.node(behind: key)
            levels.append(Level(prefix: node, start: node))
        }
        return nil
    }
}

extension StateView {
    /// Visits the rows whose names may begin with `prefix`, until `body` returns false. Below level
    /// 12 these are all that share its first 479 bytes, so the caller compares the full name.
    /// - Parameter start: the lowest key to visit; only for the children of one znode.
    func scan(
        _ names: LongNames,
        near prefix: [UInt8],
        from start: RawSpan = RawSpan(),
        valuedKeyBytesMin: Int = 0,
        _ body: (_ key: RawSpan, _ value: RawSpan) throws(StateError) -> Bool
    ) throws(StateError) {
        let shared = prefix.rawSpan.extracting(first: NameKey.sharedBytes)
        guard prefix.count > NameKey.sharedBytes, try isIndexed(prefix, in: names) else {
            return try scan(
                shared,
                in: names.table(in: tables),
                from: start,
                valuedKeyBytesMin: valuedKeyBytesMin,
                body
            )
        }
        var first = prefix
        if shared.precedes(start) {
            guard start.hasPrefix(shared) else { return }
            first += start.extracting(droppingFirst: NameKey.sharedBytes).copiedBytes()
        }
        var cursor = LongNameCursor(names, prefix: prefix, from: first)
        while let key = try cursor.nextKey(in: self) {
            guard try body(key.rawSpan, try row(key, of: names)) else { return }
        }
    }

    /// Whether the index has the names that begin like this one, which has at least
    /// `NameKey.sharedBytes`. From level 12 on, false means that there are none.
    func isIndexed(_ name: [UInt8], in names: LongNames) throws(StateError) -> Bool {
        try rowCount(behind: names.root + name[..<LongNames.pieceBytes], in: names) > 0
    }

    /// The row with a key that the index has returned.
    @_lifetime(copy self)
    func row(_ key: [UInt8], of names: LongNames) throws(StateError) -> RawSpan {
        guard let value = try get(key.rawSpan, in: names.table(in: tables)) else {
            throw .damaged(table: "\(names)", detail: "an indexed name is missing")
        }
        return value
    }
}
