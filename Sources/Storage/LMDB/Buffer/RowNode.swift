internal import CLMDB
import Invariants

/// A node of a layer's B+tree, in a `RowArena`. Only the transaction that made it changes it.
///
///     | transaction 4 | count 4 | home 4 | is leaf 4 | 30 slots of 8 |
///     leaf    rows in key order
///     branch  15 lowest keys, as rows, and then 15 children; the first key is not used
///     top     the root of each table, by its handle
///
/// Nodes are small because a transaction copies one on each level for a row that it changes.
///
/// A node may be in an `OverflowFile`. Call `verify` before reading `isLeaf`, `count` or a slot, or
/// before searching one node; all other members verify by themselves.
@safe
struct RowNode {
    static let byteCount = 256
    static let slotCount = 30
    private static let childrenMax = slotCount / 2
    private static let cacheLineBytes = 64

    private struct Header {
        var transaction: UInt32
        var count: Int32
        var home: UInt32
        var isLeaf: Bool
    }

    /// Where a node is. Any other value, such as that of a lost page, means that it is in a file.
    private enum Home {
        /// The node and all its rows are in memory.
        static let memory: UInt32 = 0x5D1C_93A7
        /// The node is in memory, and its rows may be in files.
        static let mixed: UInt32 = 0x36E8_B54D
    }

    let start: UnsafeMutableRawPointer

    init(at start: UnsafeMutableRawPointer) { unsafe self.start = start }

    /// A new node in memory, whose content is undefined.
    init(inMemoryAt start: UnsafeMutableRawPointer) {
        unsafe self.start = start
        unsafe header.pointee.home = Home.memory
    }

    private var header: UnsafeMutablePointer<Header> {
        unsafe start.assumingMemoryBound(to: Header.self)
    }

    private var slots: UnsafeMutablePointer<UnsafeMutableRawPointer?> {
        unsafe (start + 16).assumingMemoryBound(to: UnsafeMutableRawPointer?.self)
    }

    var transaction: UInt32 {
        verify()
        return unsafe header.pointee.transaction
    }

    var isLeaf: Bool { unsafe header.pointee.isLeaf }
    var isFull: Bool { count == (isLeaf ? Self.slotCount : Self.childrenMax) }

    private(set) var count: Int {
        get { Int(unsafe header.pointee.count) }
        nonmutating set { unsafe header.pointee.count = Int32(truncatingIfNeeded: newValue) }
    }

    func makeEmpty(isLeaf: Bool, for transaction: UInt32) {
        change { node in
            let home = unsafe node.header.pointee.home
            let header = Header(transaction: transaction, count: 0, home: home, isLeaf: isLeaf)
            unsafe node.header.initialize(to: header)
            unsafe node.slots.initialize(repeating: nil, count: Self.slotCount)
        }
    }

    func copy(from other: RowNode, for transaction: UInt32) {
        if isAllInMemory, other.isAllInMemory { return fill(from: other, for: transaction) }
        other.withVerifiedCopy { source in
            changeOverflowing { $0.fill(from: source, for: transaction) }
        }
    }

    private func fill(from other: RowNode, for transaction: UInt32) {
        let home = unsafe header.pointee.home
        unsafe start.copyMemory(from: other.start, byteCount: Self.byteCount)
        unsafe header.pointee.transaction = transaction
        unsafe header.pointee.home = home
    }

    // MARK: Slots

    subscript(row place: Int) -> BufferedRow {
        get {
            let row = unverifiedRow(at: place)
            row.verifyHead()
            return row
        }
        nonmutating set {
            guard isAllInMemory, !newValue.isInFile else {
                return changeOverflowing { unsafe $0.slots[$0.checked(place)] = newValue.start }
            }
            unsafe slots[checked(place)] = newValue.start
        }
    }

    subscript(child place: Int) -> RowNode {
        get { unsafe RowNode(at: slots[Self.childrenMax + checked(place)].unsafelyUnwrapped) }
        nonmutating set {
            change { unsafe $0.slots[Self.childrenMax + $0.checked(place)] = newValue.start }
        }
    }

    /// The root of a table, in a top node. `TableSet.admits` keeps the handles within the slots.
    subscript(root table: Table) -> RowNode? {
        get {
            verify()
            return unsafe slots[Int(table.handle)].map { unsafe RowNode(at: $0) }
        }
        nonmutating set { change { unsafe $0.slots[Int(table.handle)] = newValue?.start } }
    }

    private func unverifiedRow(at place: Int) -> BufferedRow {
        unsafe BufferedRow(at: slots[checked(place)].unsafelyUnwrapped)
    }

    private func checked(_ place: Int) -> Int {
        // Even checking whether invariants are enabled costs too much for each step of a search.
        #if DEBUG
            invariant(place >= 0 && place < count, "a slot that is in use")
        #endif
        return place
    }

    /// - Parameter child: nil in a leaf.
    func insert(_ row: BufferedRow, child: RowNode?, at place: Int) {
        if isAllInMemory, !row.isInFile { return add(row, child: child, at: place) }
        changeOverflowing { $0.add(row, child: child, at: place) }
    }

    private func add(_ row: BufferedRow, child: RowNode?, at place: Int) {
        precondition(!isFull && place <= count, "a node with room")
        move(place..<count, to: self, at: place + 1)
        count += 1
        unsafe slots[place] = row.start
        if let child { unsafe slots[Self.childrenMax + place] = child.start }
    }

    func remove(at place: Int) {
        change { node in
            node.move((place + 1)..<node.count, to: node, at: place)
            node.count -= 1
        }
    }

    /// Moves the upper half to an empty node of the same kind.
    func split(into right: RowNode) {
        if isAllInMemory, right.isAllInMemory { return moveUpperHalf(to: right) }
        changeOverflowing { left in right.changeOverflowing { left.moveUpperHalf(to: $0) } }
    }

    private func moveUpperHalf(to right: RowNode) {
        let kept = count / 2
        move(kept..<count, to: right, at: 0)
        (right.count, count) = (count - kept, kept)
    }

    private func move(_ places: Range<Int>, to target: RowNode, at first: Int) {
        unsafe (target.slots + first).update(from: slots + places.lowerBound, count: places.count)
        guard !isLeaf else { return }
        let (from, to) = (Self.childrenMax + places.lowerBound, Self.childrenMax + first)
        unsafe (target.slots + to).update(from: slots + from, count: places.count)
    }

    // MARK: Searching

    /// In a leaf, the place of the first row that is not below the key.
    func search(_ key: RawSpan) -> (place: Int, isFound: Bool) { search(key, from: 0) }

    /// In a leaf, the place of this very row; found without reading any row.
    func place(of row: BufferedRow) -> Int? {
        for place in 0..<count where unsafe slots[place] == row.start { return place }
        return nil
    }

    /// In a branch, the place of the child whose range has the key.
    func childPlace(for key: RawSpan) -> Int {
        let (place, isFound) = search(key, from: 1)
        return isFound ? place : place - 1
    }

    @inline(__always)
    private func search(_ key: RawSpan, from first: Int) -> (place: Int, isFound: Bool) {
        guard isAllInMemory else { return searchVerifying(key, from: first) }
        return search(key, from: first, verifiesRows: false)
    }

    @inline(never)
    private func searchVerifying(_ key: RawSpan, from first: Int) -> (place: Int, isFound: Bool) {
        withVerifiedCopy { $0.search(key, from: first, verifiesRows: true) }
    }

    @inline(__always)
    private func search(
        _ key: RawSpan,
        from first: Int,
        verifiesRows: Bool
    ) -> (place: Int, isFound: Bool) {
        var (low, high) = (first, count)
        while low < high {
            let middle = (low &+ high) >> 1
            // In a large layer most rows miss the cache, so the next step's rows are loaded early.
            unverifiedRow(at: (low &+ middle) >> 1).prefetchKey()
            unverifiedRow(at: (middle &+ high) >> 1).prefetchKey()
            let row = verifiesRows ? self[row: middle] : unverifiedRow(at: middle)
            let order = row.order(against: key)
            if order == 0 { return (middle, true) }
            if order < 0 { low = middle &+ 1 } else { high = middle }
        }
        return (low, false)
    }

    /// The row with this key in the tree below.
    func find(_ key: RawSpan) -> BufferedRow? {
        var node = self
        node.verify()
        while !node.isLeaf {
            node = node[child: node.childPlace(for: key)]
            node.verify()
        }
        let (place, isFound) = node.search(key)
        return isFound ? node[row: place] : nil
    }

    /// The first row of the tree below that is above the key, or equal to it if `isInclusive`.
    /// - Parameter parent: gets the place of the row's leaf, unless that is this node.
    func first(
        from key: RawSpan,
        isInclusive: Bool,
        parent: inout (node: RowNode, place: Int)?
    ) -> (leaf: RowNode, place: Int)? {
        verify()
        guard !isLeaf else {
            let (place, isFound) = search(key)
            let first = isFound && !isInclusive ? place + 1 : place
            return first < count ? (self, first) : nil
        }
        for place in childPlace(for: key)..<count {
            parent = (self, place)
            let child = self[child: place]
            let found = child.first(from: key, isInclusive: isInclusive, parent: &parent)
            if found != nil { return found }
        }
        return nil
    }

    /// Starts to load the whole node into the processor's cache, and does not wait for it.
    @inline(__always)
    func prefetch() {
        for offset in stride(from: 0, through: Self.byteCount, by: Self.cacheLineBytes) {
            unsafe roost_prefetch(start + offset)
        }
    }

    /// Starts to load the keys of the node's rows.
    @inline(__always)
    func prefetchKeys() {
        guard isAllInMemory else { return }
        for place in 0..<count { unverifiedRow(at: place).prefetchKey() }
    }

    /// The last row of the tree below. No node of a tree is empty.
    var last: BufferedRow {
        verify()
        return isLeaf ? self[row: count - 1] : self[child: count - 1].last
    }
}

// MARK: - Nodes in overflow files

extension RowNode {
    @inline(__always)
    private var isAllInMemory: Bool { unsafe header.pointee.home == Home.memory }
    var isInFile: Bool { unsafe !isAllInMemory && header.pointee.home != Home.mixed }
    private var file: OverflowFile { unsafe .holding(start, byteCount: Self.byteCount) }

    var bytes: RawSpan {
        @_lifetime(immortal)
        get {
            let span = unsafe RawSpan(_unsafeStart: start, byteCount: Self.byteCount)
            return unsafe _overrideLifetime(span, borrowing: ())
        }
    }

    /// Ends the process unless the node is as it was last written.
    @inline(__always)
    func verify() { if !isAllInMemory { verifyOverflowing() } }

    @inline(never)
    private func verifyOverflowing() { if isInFile { file.verify(self, content: self) } }

    /// Makes a change that adds no row.
    @inline(__always)
    private func change(_ body: (RowNode) -> Void) {
        if isAllInMemory { body(self) } else { changeOverflowing(body) }
    }

    /// Makes a change to a node that is in a file, or that may get rows which are.
    @inline(never)
    private func changeOverflowing(_ body: (RowNode) -> Void) {
        guard isInFile else {
            unsafe header.pointee.home = Home.mixed
            return body(self)
        }
        withVerifiedCopy { copy in
            body(copy)
            file.store(copy, in: self)
        }
    }

    /// The copy is on the stack, and only its slots and header may be used.
    @inline(never)
    private func withVerifiedCopy<Result>(_ body: (RowNode) -> Result) -> Result {
        guard isInFile else { return body(self) }
        return unsafe withUnsafeTemporaryAllocation(byteCount: Self.byteCount, alignment: 8) {
            guard let place = $0.baseAddress else { preconditionFailure("room for a node") }
            unsafe place.copyMemory(from: start, byteCount: Self.byteCount)
            let copy = unsafe RowNode(at: place)
            file.verify(self, content: copy)
            return body(copy)
        }
    }
}
