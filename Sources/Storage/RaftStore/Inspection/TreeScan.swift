internal import Bytes
internal import Platform

/// Reads the trees of one commit in key order, page by page without LMDB. An unreadable page is
/// reported with the key range below it, and skipped.
///
/// It makes the checks of `PageWalk`, except that each page is used only once. It terminates
/// nevertheless, because a page's keys must be in the range of its branch.
struct TreeScan: ~Copyable {
    private let meta: MetaPage
    private var file: PageFile

    init(_ path: String, _ meta: MetaPage) throws(Damage) {
        self.meta = meta
        do { file = try PageFile(path) } catch { throw Damage(.page, error.description) }
    }

    init(_ file: consuming PageFile, _ meta: MetaPage) {
        self.meta = meta
        self.file = file
    }

    /// Scans a table from the key `start` until a callback returns false. `record` gets inline
    /// values, `run` the location of values in overflow pages, and `lost` unreadable pages.
    /// - Parameter table: nil for the main one.
    mutating func scan(
        _ table: TreeRecord? = nil,
        from start: [UInt8],
        record: (_ key: RawSpan, _ value: RawSpan) -> Bool,
        run: (_ key: RawSpan, _ offset: Int, _ byteCount: Int) -> Bool,
        lost: (Damage, PageWalk.Bounds) -> Bool
    ) {
        let tree = table ?? meta.main
        guard tree.root != TreeRecord.noPage else { return }
        guard tree.depth >= 1, Int(tree.depth) <= PageWalk.depthMax else {
            _ = lost(
                Damage(.meta, page: UInt64(meta.slot), "depth \(tree.depth)"),
                PageWalk.Bounds()
            )
            return
        }
        _ = scan(
            page: tree.root,
            levels: Int(tree.depth),
            bounds: PageWalk.Bounds(),
            from: start,
            record: record,
            run: run,
            lost: lost
        )
    }

    private mutating func scan(
        page number: UInt64,
        levels: Int,
        bounds: PageWalk.Bounds,
        from start: [UInt8],
        record: (RawSpan, RawSpan) -> Bool,
        run: (RawSpan, Int, Int) -> Bool,
        lost: (Damage, PageWalk.Bounds) -> Bool
    ) -> Bool {
        let page: PageBytes
        let nodes: [PageWalk.Node]
        do throws(Damage) {
            (page, nodes) = try read(page: number, levels: levels, bounds: bounds)
        } catch { return lost(error, bounds) }
        if levels == 1 {
            return visit(
                nodes,
                of: page,
                number: number,
                from: start,
                record: record,
                run: run,
                lost: lost
            )
        }
        for (place, node) in nodes.enumerated() {
            var inner = bounds
            if place > 0 { inner.lower = PageWalk.key(node, page) }
            if place + 1 < nodes.count { inner.upper = PageWalk.key(nodes[place + 1], page) }
            if let upper = inner.upper, !start.lexicographicallyPrecedes(upper) { continue }
            guard
                scan(
                    page: node.child,
                    levels: levels - 1,
                    bounds: inner,
                    from: start,
                    record: record,
                    run: run,
                    lost: lost
                )
            else {
                return false
            }
        }
        return true
    }

    private func visit(
        _ nodes: [PageWalk.Node],
        of page: PageBytes,
        number: UInt64,
        from start: [UInt8],
        record: (RawSpan, RawSpan) -> Bool,
        run: (RawSpan, Int, Int) -> Bool,
        lost: (Damage, PageWalk.Bounds) -> Bool
    ) -> Bool {
        let whole = page.bytes.rawSpan
        for node in nodes {
            let key = PageWalk.key(node, page)
            if key.lexicographicallyPrecedes(start) { continue }
            guard !node.isBig else {
                let first = Int(clamping: page.word64(node.dataStart))
                let offset = first.multipliedReportingOverflow(by: meta.pageBytes)
                guard first <= Int(meta.lastPage), !offset.overflow else {
                    let damage = Damage(.page, page: number, "a value beyond the last page")
                    let bounds = PageWalk.Bounds(lower: key, upper: key + [0])
                    guard lost(damage, bounds) else { return false }
                    continue
                }
                let place = offset.partialValue + PageBytes.headerBytes
                guard run(key.rawSpan, place, node.dataBytes) else { return false }
                continue
            }
            let value = whole.extracting(node.dataStart..<(node.dataStart + node.dataBytes))
            guard record(key.rawSpan, value) else { return false }
        }
        return true
    }

    private mutating func read(
        page number: UInt64,
        levels: Int,
        bounds: PageWalk.Bounds
    ) throws(Damage) -> (PageBytes, [PageWalk.Node]) {
        guard number >= 2, number <= meta.lastPage else {
            throw Damage(.page, page: number, "out of range 2...\(meta.lastPage)")
        }
        let page = try file.pages(number, pageBytes: meta.pageBytes)
        let kind = levels == 1 ? PageBytes.leaf : PageBytes.branch
        guard page.number == number, page.flags == kind else {
            throw Damage(.page, page: number, "number \(page.number), flags \(page.flags)")
        }
        let nodes = try PageWalk.nodes(
            of: page,
            number,
            isLeaf: levels == 1,
            hasTables: true
        )
        try PageWalk.checkOrder(
            nodes,
            of: page,
            number: number,
            bounds: bounds,
            isLeaf: levels == 1,
            isFreeList: false
        )
        return (page, nodes)
    }

    // MARK: Single records

    /// The keys of the main table, in a file that has named tables.
    mutating func tableNames() throws(Damage) -> [String] {
        guard meta.main.flags == 0 else {
            throw Damage(.meta, page: UInt64(meta.slot), "the main table has flags")
        }
        var names: [String] = []
        var damage: Damage?
        scan(from: []) { key, _ in
            names.append(String(decoding: key.copiedBytes(), as: UTF8.self))
            return true
        } run: { _, _, _ in
            damage = Damage(.page, "the main table has a row that is no table")
            return false
        } lost: { found, _ in
            damage = found
            return false
        }
        if let damage { throw damage }
        return names
    }

    /// The tree of a named table; nil if there is none.
    mutating func table(_ name: [UInt8]) throws(Damage) -> TreeRecord? {
        guard let (node, page) = try find(name, in: meta.main), node.isTable,
            node.dataBytes == TreeRecord.byteCount
        else { return nil }
        return TreeRecord(page, at: node.dataStart)
    }

    /// The value of a key; nil if it is missing or in overflow pages.
    mutating func value(_ key: [UInt8], in tree: TreeRecord) throws(Damage) -> [UInt8]? {
        guard let (node, page) = try find(key, in: tree), !node.isBig else { return nil }
        return Array(page.bytes[node.dataStart..<(node.dataStart + node.dataBytes)])
    }

    private mutating func find(
        _ key: [UInt8],
        in tree: TreeRecord
    ) throws(Damage) -> (PageWalk.Node, PageBytes)? {
        guard tree.root != TreeRecord.noPage else { return nil }
        var number = tree.root
        var bounds = PageWalk.Bounds()
        for levels in (1...max(1, min(Int(tree.depth), PageWalk.depthMax))).reversed() {
            let (page, nodes) = try read(page: number, levels: levels, bounds: bounds)
            if levels == 1 {
                return nodes.first { PageWalk.key($0, page) == key }.map { ($0, page) }
            }
            let above = nodes.indices.dropFirst().first {
                key.lexicographicallyPrecedes(PageWalk.key(nodes[$0], page))
            }
            let place = (above ?? nodes.count) - 1
            if place > 0 { bounds.lower = PageWalk.key(nodes[place], page) }
            if let above { bounds.upper = PageWalk.key(nodes[above], page) }
            number = nodes[place].child
        }
        return nil
    }
}
