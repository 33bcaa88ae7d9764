/// Changed rows of all tables as of one moment, which hide the rows of the layers below and of the
/// file. It points into a `RowArena`, which its user must hold.
struct Layer {
    static var none: Layer { Layer() }

    /// The node that holds each table's root; nil until the layer is first changed.
    var top: RowNode?
    var index: KeyIndex?
    /// The tables that this layer has emptied, so that all their rows below it are hidden.
    var emptied = TableSet()
    /// The transaction number of the draft that made this version.
    var transaction: UInt32 = 0
    /// The first transaction whose rows in `index` can be trusted. Rows of earlier ones may have
    /// been rolled back, or their table emptied.
    var firstIndexed: UInt32 = 0

    func root(of table: Table) -> RowNode? { top?[root: table] }

    /// Whether the layer has any effect on the table.
    func concerns(_ table: Table) -> Bool { root(of: table) != nil || emptied.contains(table) }

    /// - Parameter hash: the key's `KeyIndex.hash`.
    func find(_ key: RawSpan, hash: UInt64, in table: Table) -> BufferedRow? {
        guard let root = root(of: table), case .maybe(let last)? = index?[hash] else { return nil }
        if let last, isCurrent(last, for: key, in: table) { return last }
        return root.find(key)
    }

    /// Looks the key up in the index alone, so nil does not prove that the layer lacks the row.
    func newestRow(_ key: RawSpan, hash: UInt64, in table: Table) -> BufferedRow? {
        guard case .maybe(let last?)? = index?[hash] else { return nil }
        return isCurrent(last, for: key, in: table) ? last : nil
    }

    /// - Parameter row: a row that was found in the index.
    @inline(__always)
    private func isCurrent(_ row: BufferedRow, for key: RawSpan, in table: Table) -> Bool {
        row.verifyHead()
        return row.transaction <= transaction && row.transaction >= firstIndexed
            && row.has(key, in: table)
    }

    /// Returns a cursor on the first row whose key is `key` or above.
    func cursor(in table: Table, from key: RawSpan = RawSpan()) -> LayerCursor {
        var cursor = LayerCursor(root: root(of: table))
        cursor.seek(atOrAfter: key)
        return cursor
    }
}

/// Tables whose handles are slots of a layer's top node.
struct TableSet: Equatable {
    private var bits: UInt32 = 0

    static func admits(_ table: Table) -> Bool { table.handle < RowNode.slotCount }

    var isEmpty: Bool { bits == 0 }
    func contains(_ table: Table) -> Bool { bits >> table.handle & 1 == 1 }
    mutating func insert(_ table: Table) { bits |= 1 << table.handle }
}

/// Iterates over one table of a layer, with the marks of deleted rows.
struct LayerCursor {
    private let root: RowNode?
    private var position: (leaf: RowNode, place: Int)?
    /// The leaf's place in its parent, through which the next leaf is found without a search.
    private var parent: (node: RowNode, place: Int)?

    init(root: RowNode?) { self.root = root }

    /// The current row; nil after the last one.
    var row: BufferedRow? {
        guard let (leaf, place) = position else { return nil }
        leaf.verify()
        return leaf[row: place]
    }

    mutating func seek(atOrAfter key: RawSpan) {
        parent = nil
        position = root?.first(from: key, isInclusive: true, parent: &parent)
    }

    mutating func advance() {
        guard let (leaf, place) = position else { return }
        leaf.verify()
        guard place + 1 == leaf.count else { return position = (leaf, place + 1) }
        leave(leaf)
    }

    @inline(never)
    private mutating func leave(_ leaf: RowNode) {
        parent?.node.verify()
        if let (node, place) = parent, place + 1 < node.count {
            (parent, position) = ((node, place + 1), (node[child: place + 1], 0))
            if place + 2 < node.count { node[child: place + 2].prefetch() }
        } else {
            let last = leaf[row: leaf.count - 1]
            position = root?.first(from: last.key, isInclusive: false, parent: &parent)
        }
        position?.leaf.prefetchKeys()
    }
}
