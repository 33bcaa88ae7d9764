internal import Bytes

/// Walks all pages of one commit and checks what LMDB assumes: each page has its own number and the
/// right kind, its nodes do not overlap, keys ascend within the range given by the branches above,
/// counts match the meta page, and every page up to the last is used exactly once, by a tree or by
/// the free list.
///
/// Terminates because a page that is reached twice is an error.
struct PageWalk: ~Copyable {
    /// Pages and records found below a tree's root.
    private struct Counts {
        var branch: UInt64 = 0
        var leaf: UInt64 = 0
        var overflow: UInt64 = 0
        var entries: UInt64 = 0
    }

    /// The key range of a subtree: from `lower` (nil: any) to below `upper`.
    struct Bounds {
        var lower: [UInt8]?
        var upper: [UInt8]?
    }

    /// One node of a page.
    struct Node {
        var keyStart: Int
        var keyBytes: Int
        var dataBytes: Int
        /// The value is in overflow pages.
        var isBig: Bool
        /// The value describes a named table.
        var isTable: Bool
        var child: UInt64
        var end: Int

        var dataStart: Int { keyStart + keyBytes }
    }

    static let depthMax = 16
    static let bigFlag: UInt16 = 1
    static let tableFlag: UInt16 = 2

    let meta: MetaPage
    /// If false, a table's values in overflow pages are not visited.
    var readsLongValues = true
    private(set) var file: PageFile
    private var seen: [Bool]
    private(set) var freePages = 0
    private var tables: [(name: String, tree: TreeRecord)] = []

    init(_ file: consuming PageFile, _ meta: MetaPage) {
        self.file = file
        self.meta = meta
        seen = [Bool](repeating: false, count: Int(meta.lastPage) + 1)
    }

    /// Checks all pages, and passes the records of the main table and of its named tables to
    /// `visit`, table by table in key order.
    /// - Parameter beginTable: called before the records of each named table.
    mutating func run(
        beginTable: (String) -> Void = { _ in },
        visit: (RawSpan, RawSpan) throws(Damage) -> Void
    ) throws(Damage) {
        seen[0] = true
        seen[1] = true
        guard meta.main.flags == 0 else {
            throw Damage(.meta, page: UInt64(meta.slot), "the main table has flags")
        }
        try walk(meta.main, name: "main table", isFreeList: false) { key, value, _ throws(Damage) in
            try visit(key, value)
        }
        for (name, tree) in tables {
            guard tree.flags == 0 else { throw Damage(.page, "table \(name) has flags") }
            beginTable(name)
            try walk(tree, name: "table \(name)", isFreeList: false) {
                key,
                value,
                _ throws(Damage) in
                try visit(key, value)
            }
        }
        var free: [(transaction: UInt64, pages: [UInt64])] = []
        try walk(meta.free, name: "free list", isFreeList: true) { key, value, page in
            free.append((LittleEndian.word(key, 0), PageWalk.pageList(value)))
        }
        for record in free { try markFree(record.pages, of: record.transaction) }
        for (number, isSeen) in seen.enumerated() where !isSeen {
            throw Damage(.freeList, page: UInt64(number), "neither used nor free")
        }
    }

    private mutating func markFree(_ pages: [UInt64], of transaction: UInt64) throws(Damage) {
        guard transaction <= meta.transaction else {
            throw Damage(.freeList, "freed by transaction \(transaction), which is in the future")
        }
        for page in pages {
            try mark(page, .freeList)
            freePages += 1
        }
    }

    private static func pageList(_ value: RawSpan) -> [UInt64] {
        let count = min(LittleEndian.word(value, 0), UInt64(value.byteCount / 8 - 1))
        var pages: [UInt64] = []
        for place in 0..<Int(count) { pages.append(LittleEndian.word(value, 8 + place * 8)) }
        return pages
    }

    private mutating func mark(_ page: UInt64, _ kind: Damage.Kind) throws(Damage) {
        guard page >= 2, page <= meta.lastPage else {
            throw Damage(kind, page: page, "out of range 2...\(meta.lastPage)")
        }
        guard !seen[Int(page)] else { throw Damage(kind, page: page, "used twice") }
        seen[Int(page)] = true
    }

    // MARK: Trees

    private mutating func walk(
        _ tree: TreeRecord,
        name: String,
        isFreeList: Bool,
        visit: (RawSpan, RawSpan, UInt64) throws(Damage) -> Void
    ) throws(Damage) {
        var counts = Counts()
        if tree.root == TreeRecord.noPage {
            guard tree.depth == 0 else { throw Damage(.meta, "\(name): depth without a root") }
        } else {
            guard tree.depth >= 1, Int(tree.depth) <= Self.depthMax else {
                throw Damage(.meta, "\(name): depth \(tree.depth)")
            }
            try walk(
                page: tree.root,
                levels: Int(tree.depth),
                bounds: Bounds(),
                counts: &counts,
                isFreeList: isFreeList,
                visit: visit
            )
        }
        guard counts.branch == tree.branchPages, counts.leaf == tree.leafPages,
            counts.overflow == tree.overflowPages, counts.entries == tree.entries
        else {
            throw Damage(.page, "\(name): \(counts.entries) records, \(tree.entries) expected")
        }
    }

    private mutating func walk(
        page number: UInt64,
        levels: Int,
        bounds: Bounds,
        counts: inout Counts,
        isFreeList: Bool,
        visit: (RawSpan, RawSpan, UInt64) throws(Damage) -> Void
    ) throws(Damage) {
        try mark(number, .page)
        let page = try file.pages(number, pageBytes: meta.pageBytes)
        let kind = levels == 1 ? PageBytes.leaf : PageBytes.branch
        guard page.number == number, page.flags == kind else {
            throw Damage(.page, page: number, "number \(page.number), flags \(page.flags)")
        }
        let nodes = try Self.nodes(
            of: page,
            number,
            isLeaf: levels == 1,
            hasTables: !isFreeList
        )
        try Self.checkOrder(
            nodes,
            of: page,
            number: number,
            bounds: bounds,
            isLeaf: levels == 1,
            isFreeList: isFreeList
        )
        if levels == 1 {
            counts.leaf += 1
            counts.entries += UInt64(nodes.count)
            for node in nodes {
                try visitLeaf(
                    node,
                    of: page,
                    number: number,
                    counts: &counts,
                    isFreeList: isFreeList,
                    visit: visit
                )
            }
            return
        }
        counts.branch += 1
        for (place, node) in nodes.enumerated() {
            var inner = bounds
            if place > 0 { inner.lower = Self.key(node, page) }
            if place + 1 < nodes.count { inner.upper = Self.key(nodes[place + 1], page) }
            try walk(
                page: node.child,
                levels: levels - 1,
                bounds: inner,
                counts: &counts,
                isFreeList: isFreeList,
                visit: visit
            )
        }
    }

    private mutating func visitLeaf(
        _ node: Node,
        of page: PageBytes,
        number: UInt64,
        counts: inout Counts,
        isFreeList: Bool,
        visit: (RawSpan, RawSpan, UInt64) throws(Damage) -> Void
    ) throws(Damage) {
        let whole = page.bytes.rawSpan
        let key = whole.extracting(node.keyStart..<node.dataStart)
        if node.isTable { return try record(tableAt: node, page, number) }
        guard node.isBig else {
            let value = whole.extracting(node.dataStart..<(node.dataStart + node.dataBytes))
            guard !isFreeList || Self.isPageList(value) else {
                throw Damage(.freeList, page: number, "malformed list")
            }
            try visit(key, value, number)
            return
        }
        let first = page.word64(node.dataStart)
        let count = (PageBytes.headerBytes - 1 + node.dataBytes) / meta.pageBytes + 1
        guard first >= 2, first <= meta.lastPage, UInt64(count) <= meta.lastPage else {
            throw Damage(.page, page: first, "overflow run out of range")
        }
        let isRead = isFreeList || readsLongValues
        let run = try file.pages(first, count: isRead ? count : 1, pageBytes: meta.pageBytes)
        // LMDB keeps a run's pages if its value gets shorter within one transaction.
        guard run.number == first, run.flags == PageBytes.overflow,
            run.overflowPages >= UInt64(count)
        else { throw Damage(.page, page: first, "not an overflow run of \(count)") }
        for place in 0..<run.overflowPages { try mark(first + place, .page) }
        counts.overflow += run.overflowPages
        guard isRead else { return }
        let value = run.bytes.rawSpan.extracting(
            PageBytes.headerBytes..<(PageBytes.headerBytes + node.dataBytes)
        )
        guard !isFreeList || Self.isPageList(value) else {
            throw Damage(.freeList, page: first, "malformed list")
        }
        try visit(key, value, number)
    }

    private mutating func record(
        tableAt node: Node,
        _ page: PageBytes,
        _ number: UInt64
    ) throws(Damage) {
        guard node.dataBytes == TreeRecord.byteCount else {
            throw Damage(.page, page: number, "a table's record of \(node.dataBytes) bytes")
        }
        let name = String(decoding: Self.key(node, page), as: UTF8.self)
        tables.append((name, TreeRecord(page, at: node.dataStart)))
    }

    private static func isPageList(_ value: RawSpan) -> Bool {
        guard value.byteCount >= 8, value.byteCount % 8 == 0 else { return false }
        return LittleEndian.word(value, 0) <= UInt64(value.byteCount / 8 - 1)
    }

    // MARK: Pages

    /// The nodes of a branch or leaf page in key order.
    ///
    ///     node: | low 2, high 2, flags 2: child page or data size | key size 2 | key | data |
    static func nodes(
        of page: PageBytes,
        _ number: UInt64,
        isLeaf: Bool,
        hasTables: Bool = false
    ) throws(Damage) -> [Node] {
        let size = page.bytes.count
        guard page.lower >= PageBytes.headerBytes, page.lower % 2 == 0, page.lower <= page.upper,
            page.upper <= size
        else { throw Damage(.page, page: number, "bounds \(page.lower), \(page.upper)") }
        let known = hasTables ? bigFlag | tableFlag : bigFlag
        var nodes: [Node] = []
        nodes.reserveCapacity((page.lower - PageBytes.headerBytes) / 2)
        var total = 0
        for place in 0..<((page.lower - PageBytes.headerBytes) / 2) {
            let start = Int(page.word16(PageBytes.headerBytes + place * 2))
            guard start >= page.upper, start % 2 == 0, start + 8 <= size else {
                throw Damage(.page, page: number, "node \(place) at \(start)")
            }
            let node = node(in: page, at: start, isLeaf: isLeaf)
            guard node.end <= size else {
                throw Damage(.page, page: number, "node \(place) ends at \(node.end)")
            }
            guard !isLeaf || page.word16(start + 4) & ~known == 0 else {
                throw Damage(.page, page: number, "node \(place) has flags")
            }
            total += (node.end - start + 1) & ~1
            nodes.append(node)
        }
        guard !nodes.isEmpty, total == size - page.upper, areDisjoint(nodes) else {
            throw Damage(.page, page: number, "\(nodes.count) nodes of \(total) bytes")
        }
        return nodes
    }

    private static func node(in page: PageBytes, at start: Int, isLeaf: Bool) -> Node {
        let low = page.word32(start)
        let flags = page.word16(start + 4)
        let keyBytes = Int(page.word16(start + 6))
        let isBig = isLeaf && flags & bigFlag != 0
        let stored = isLeaf ? (isBig ? 8 : Int(low)) : 0
        return Node(
            keyStart: start + 8,
            keyBytes: keyBytes,
            dataBytes: isLeaf ? Int(low) : 0,
            isBig: isBig,
            isTable: isLeaf && flags & tableFlag != 0,
            child: isLeaf ? 0 : UInt64(low) | UInt64(flags) << 32,
            end: start + 8 + keyBytes + stored
        )
    }

    private static func areDisjoint(_ nodes: [Node]) -> Bool {
        let sorted = nodes.sorted { $0.keyStart < $1.keyStart }
        for (left, right) in zip(sorted, sorted.dropFirst()) where left.end > right.keyStart - 8 {
            return false
        }
        return true
    }

    static func key(_ node: Node, _ page: PageBytes) -> [UInt8] {
        Array(page.bytes[node.keyStart..<node.dataStart])
    }

    static func checkOrder(
        _ nodes: [Node],
        of page: PageBytes,
        number: UInt64,
        bounds: Bounds,
        isLeaf: Bool,
        isFreeList: Bool
    ) throws(Damage) {
        // LMDB ignores the first key of a branch; it may be empty or outdated.
        var before = bounds.lower
        for (place, node) in nodes.enumerated() where isLeaf || place > 0 {
            let key = key(node, page)
            guard isFreeList ? key.count == 8 : key.count >= 1 && key.count <= 511 else {
                throw Damage(.page, page: number, "a key of \(key.count) bytes")
            }
            if let before {
                let isAbove = precedes(before, key, isFreeList: isFreeList)
                let isFirst = isLeaf && place == 0
                guard isAbove || (isFirst && before == key) else {
                    throw Damage(.page, page: number, "keys out of order at node \(place)")
                }
            }
            before = key
        }
        if let last = before, let upper = bounds.upper,
            !precedes(last, upper, isFreeList: isFreeList)
        {
            throw Damage(.page, page: number, "keys overlap the next page")
        }
    }

    private static func precedes(_ left: [UInt8], _ right: [UInt8], isFreeList: Bool) -> Bool {
        guard isFreeList else { return left.rawSpan.precedes(right.rawSpan) }
        return LittleEndian.word(left.rawSpan, 0) < LittleEndian.word(right.rawSpan, 0)
    }
}

enum LittleEndian {
    static func word(_ span: RawSpan, _ offset: Int) -> UInt64 {
        var word: UInt64 = 0
        for place in 0..<8 { word |= UInt64(span[byte: offset + place]) << (8 * UInt64(place)) }
        return word
    }
}
