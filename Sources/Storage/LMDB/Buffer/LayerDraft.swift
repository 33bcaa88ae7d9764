/// How much a layer holds.
package struct LayerSize: Equatable, Sendable {
    /// The number of rows, including the marks of deleted ones.
    package var rowCount = 0
    package var deletedCount = 0
    /// The estimated size of the rows in the file's pages.
    package var byteCount = 0
    /// The part of `byteCount` that is marks of deleted rows.
    package var deletedBytes = 0
    /// Rows that changed since the last run began.
    package var unsavedCount = 0
    package var unsavedBytes = 0
    /// The bytes that the layer's runs take in the file.
    package var savedBytes = 0
    /// The bytes used in the arena, including rows that have since been replaced.
    package var memoryBytes = 0
    package var hasEmptiedTable = false

    package init() {}

    package var isEmpty: Bool { memoryBytes == 0 }
    package var hasDeletes: Bool { deletedCount > 0 || hasEmptiedTable }
    package var writtenBytes: Int { byteCount - deletedBytes }

    @inline(__always)
    fileprivate mutating func add(_ row: BufferedRow, sign: Int, run: UInt32) {
        rowCount += sign
        byteCount += sign * row.byteCount
        if row.isDeleted {
            deletedCount += sign
            deletedBytes += sign * row.byteCount
        }
        guard row.run == run else { return }
        unsavedCount += sign
        unsavedBytes += sign * row.byteCount
    }
}

/// A layer with its memory, and what a checkpoint needs to know of it.
struct OwnedLayer {
    let arena: RowArena
    var layer = Layer()
    var size = LayerSize()
    /// The run that will save the rows which change now.
    var run: UInt32 = 0
    var emptiedInRun = TableSet()
    /// The sum of `BufferedRow.givenSum` over the layer's rows, which a checkpoint must arrive at.
    private(set) var givenSum: UInt64 = 0

    init(_ options: BufferOptions, rowCount: Int = 0) throws(LMDBError) {
        arena = try RowArena(options, rowCount: rowCount)
        layer.index = arena.index
    }

    /// - Parameter sign: 1 for a row that enters the layer, and -1 for one that leaves it.
    @inline(__always)
    fileprivate mutating func count(_ row: BufferedRow, sign: Int) {
        size.add(row, sign: sign, run: run)
        if row.isInFile { givenSum &+= UInt64(truncatingIfNeeded: sign) &* row.givenSum }
    }

    mutating func beginNextRun() {
        run += 1
        emptiedInRun = TableSet()
        size.savedBytes += size.unsavedBytes
        (size.unsavedCount, size.unsavedBytes) = (0, 0)
    }
}

/// The next version of a layer. It copies the nodes that it changes, so readers of earlier versions
/// are not disturbed, and dropping it rolls it back.
struct LayerDraft {
    private(set) var owned: OwnedLayer
    /// Nodes of earlier versions that this one does not have.
    var retired: [RowNode] = []
    /// The number that the draft began with. Each savepoint gives it a new one.
    private let firstTransaction: UInt32

    init(_ before: OwnedLayer) {
        owned = before
        owned.layer.transaction = before.arena.beginTransaction()
        firstTransaction = owned.layer.transaction
        // If a dropped draft left rows in the arena, the index may point to them: distrust it.
        if before.arena.byteCount != before.size.memoryBytes {
            owned.layer.firstIndexed = transaction
        }
    }

    var layer: Layer { owned.layer }
    /// Marks the nodes and rows that are this draft's own.
    private var transaction: UInt32 { owned.layer.transaction }

    /// - Parameter value: nil puts the mark of a deleted row.
    mutating func put(_ key: RawSpan, _ value: RawSpan?, in table: Table) throws(LMDBError) {
        let hash = KeyIndex.hash(key, in: table)
        let newest = owned.layer.newestRow(key, hash: hash, in: table)
        // No reader sees this draft's rows, so they can change in place. That saves a walk down the
        // tree when a batch updates one parent for many children.
        if let value, let newest, newest.transaction == transaction, newest.overwrite(with: value) {
            return
        }
        let leaf = try leafWithRoom(for: key, in: table)
        let (place, isFound) = newest.flatMap(leaf.place).map { ($0, true) } ?? leaf.search(key)
        let old = isFound ? leaf[row: place] : nil
        if let old { owned.count(old, sign: -1) }
        let row = try BufferedRow(
            key: key,
            value: value,
            in: table,
            replacing: old,
            transaction: owned.layer.transaction,
            run: owned.run,
            arena: owned.arena
        )
        if isFound { leaf[row: place] = row } else { leaf.insert(row, child: nil, at: place) }
        layer.index?.set(row, for: hash)
        owned.count(row, sign: 1)
        owned.size.memoryBytes = owned.arena.byteCount
    }

    /// Takes out a row that the layer has, and leaves no mark.
    mutating func forget(_ row: BufferedRow, key: RawSpan, in table: Table) throws(LMDBError) {
        row.verifyHead()
        owned.count(row, sign: -1)
        let top = try ownTop()
        guard let root = top[root: table] else { preconditionFailure("the layer has the row") }
        top[root: table] = try removing(key, from: root)
        layer.index?.set(nil, for: KeyIndex.hash(key, in: table))
        owned.size.memoryBytes = owned.arena.byteCount
    }

    mutating func empty(_ table: Table) throws(LMDBError) {
        var cursor = layer.cursor(in: table)
        while let row = cursor.row {
            owned.count(row, sign: -1)
            cursor.advance()
        }
        try ownTop()[root: table] = nil
        owned.layer.emptied.insert(table)
        owned.layer.firstIndexed = transaction + 1
        owned.emptiedInRun.insert(table)
        owned.size.hasEmptiedTable = true
        owned.size.memoryBytes = owned.arena.byteCount
    }

    /// Copies the rows of a table from the layer below, except those that this layer hides, so that
    /// this layer can replace both.
    mutating func absorb(_ table: Table, of below: Layer) throws(LMDBError) {
        guard !layer.emptied.contains(table) else { return }
        if below.emptied.contains(table) {
            owned.layer.emptied.insert(table)
            owned.size.hasEmptiedTable = true
        }
        var cursor = below.cursor(in: table)
        while let row = cursor.row {
            if layer.root(of: table)?.find(row.key) == nil {
                try put(row.key, row.value, in: table)
            }
            cursor.advance()
        }
    }

    // MARK: Savepoints

    struct Savepoint {
        fileprivate let owned: OwnedLayer
        fileprivate let retiredCount: Int
    }

    /// Continues under a new transaction number. Later changes then copy the draft's earlier nodes
    /// like those of a commit, so the savepoint needs no copy of any row.
    mutating func beginSavepoint() -> Savepoint {
        defer { owned.layer.transaction = owned.arena.beginTransaction() }
        return Savepoint(owned: owned, retiredCount: retired.count)
    }

    /// Keeps the changes, and frees the nodes that only the savepoint could reach.
    mutating func release(_ savepoint: Savepoint) {
        let first = firstTransaction
        var end = savepoint.retiredCount
        for place in end..<retired.count where retired[place].transaction < first {
            retired.swapAt(place, end)
            end += 1
        }
        owned.arena.reuse(retired[end...])
        retired.removeSubrange(end...)
    }

    mutating func rollBack(to savepoint: Savepoint) {
        // Every change begins by copying the top node.
        let hasChanged = layer.top?.transaction == transaction
        owned = savepoint.owned
        guard hasChanged else { return }
        retired.removeSubrange(savepoint.retiredCount...)
        owned.size.memoryBytes = owned.arena.byteCount
        // The index may point to rows that were rolled back.
        owned.layer.transaction = owned.arena.beginTransaction()
        owned.layer.firstIndexed = transaction
    }

    // MARK: The tree

    /// Splits full nodes on the way down, so that a parent always has room for another child.
    private mutating func leafWithRoom(
        for key: RawSpan,
        in table: Table
    ) throws(LMDBError) -> RowNode {
        let top = try ownTop()
        var node: RowNode
        if let root = top[root: table], root.transaction == transaction {
            node = root
        } else {
            node = try newRoot(of: table, in: top)
        }
        if node.isFull {
            let first = node[row: 0]
            let parent = try makeNode(isLeaf: false)
            parent.insert(first, child: node, at: 0)
            top[root: table] = parent
            node = parent
        }
        while !node.isLeaf {
            let place = node.childPlace(for: key)
            var child = node[child: place]
            child.prefetch()
            if child.transaction != transaction {
                child = try replace(child)
                node[child: place] = child
            }
            if child.isFull {
                let right = try makeNode(isLeaf: child.isLeaf)
                child.split(into: right)
                node.insert(right[row: 0], child: right, at: place + 1)
                if right[row: 0].order(against: key) <= 0 { child = right }
            }
            node = child
        }
        return node
    }

    private mutating func newRoot(of table: Table, in top: RowNode) throws(LMDBError) -> RowNode {
        let root: RowNode
        if let shared = top[root: table] {
            root = try replace(shared)
        } else {
            root = try makeNode(isLeaf: true)
        }
        top[root: table] = root
        return root
    }

    /// Nodes are not joined, since the layer lives only until its merge.
    /// - Returns: the node without the row; nil if that was its last.
    private mutating func removing(
        _ key: RawSpan,
        from shared: RowNode
    ) throws(LMDBError) -> RowNode? {
        let node = try own(shared)
        if node.isLeaf {
            let (place, isFound) = node.search(key)
            precondition(isFound, "the layer has the row")
            node.remove(at: place)
        } else {
            let place = node.childPlace(for: key)
            if let child = try removing(key, from: node[child: place]) {
                node[child: place] = child
            } else {
                node.remove(at: place)
            }
        }
        guard node.count == 0 else { return node }
        retired.append(node)
        return nil
    }

    private mutating func ownTop() throws(LMDBError) -> RowNode {
        let top: RowNode
        if let shared = layer.top {
            top = try own(shared)
        } else {
            top = try makeNode(isLeaf: true)
        }
        owned.layer.top = top
        return top
    }

    private mutating func own(_ node: RowNode) throws(LMDBError) -> RowNode {
        node.transaction == transaction ? node : try replace(node)
    }

    /// Returns this draft's own copy of a node of an earlier version.
    private mutating func replace(_ node: RowNode) throws(LMDBError) -> RowNode {
        let copy = try owned.arena.makeNode()
        copy.copy(from: node, for: transaction)
        retired.append(node)
        return copy
    }

    private func makeNode(isLeaf: Bool) throws(LMDBError) -> RowNode {
        let node = try owned.arena.makeNode()
        node.makeEmpty(isLeaf: isLeaf, for: transaction)
        return node
    }
}
