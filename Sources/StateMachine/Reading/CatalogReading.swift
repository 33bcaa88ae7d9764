public import Bytes
public import Commands
internal import LMDB

/// Reads nodes, services, checks and Consul's sessions. Lists are sorted by name.
extension StateView {
    public func node(_ name: ByteString) throws(StateError) -> NodeRecord? {
        let key = CatalogKey(CatalogKey.node, name)
        return try row(key, in: tables.catalog)
    }

    /// The node with this UUID.
    public func node(id: ByteString) throws(StateError) -> NodeRecord? {
        let key = CatalogKey(CatalogKey.nodeID, id)
        guard let name = try get(key.span, in: tables.catalog) else { return nil }
        return try node(ByteString(copying: name))
    }

    public func nodes() throws(StateError) -> [NodeRecord] {
        let key = CatalogKey(CatalogKey.node)
        return try rows(under: key, in: tables.catalog)
    }

    public func service(
        node: ByteString,
        id: ByteString
    ) throws(StateError) -> ServiceRecord? {
        let key = CatalogKey(CatalogKey.service, node, id)
        return try row(key, in: tables.catalog)
    }

    public func services(node: ByteString) throws(StateError) -> [ServiceRecord] {
        let key = CatalogKey(CatalogKey.service, node)
        return try rows(under: key, in: tables.catalog)
    }

    /// The instances of a service, sorted by node and ID.
    public func services(named name: ByteString) throws(StateError) -> [ServiceRecord] {
        let prefix = CatalogKey(CatalogKey.serviceName, name)
        return try referenced(under: prefix, tag: CatalogKey.service)
    }

    /// The instances of all services, sorted by node and ID.
    public func allServices() throws(StateError) -> [ServiceRecord] {
        let key = CatalogKey(CatalogKey.service)
        return try rows(under: key, in: tables.catalog)
    }

    /// Of instances with equal names and tags only the first. Decodes no others: most are alike.
    public func servicesWithDistinctTags() throws(StateError) -> [ServiceRecord] {
        let prefix = CatalogKey(CatalogKey.service)
        var services: [ServiceRecord] = []
        var seen: Set<ByteString> = []
        var current = ByteWriter()
        try scan(prefix.span, in: tables.catalog) { _, row throws(StateError) in
            current.bytes.removeAll(keepingCapacity: true)
            do throws(BytesError) { current.append(try ServiceRecord.nameAndTags(in: row)) } catch {
                throw .damaged(table: ServiceRecord.table, detail: "\(error)")
            }
            if seen.insert(ByteString(current.bytes)).inserted {
                services.append(try Self.decoded(row))
            }
            return true
        }
        return services
    }

    public func check(node: ByteString, id: ByteString) throws(StateError) -> CheckRecord? {
        let key = CatalogKey(CatalogKey.check, node, id)
        return try row(key, in: tables.catalog)
    }

    /// The checks of a node and of its services.
    public func checks(node: ByteString) throws(StateError) -> [CheckRecord] {
        let key = CatalogKey(CatalogKey.check, node)
        return try rows(under: key, in: tables.catalog)
    }

    /// The checks of a service's instances, sorted by node and ID.
    public func checks(service name: ByteString) throws(StateError) -> [CheckRecord] {
        let prefix = CatalogKey(CatalogKey.checkService, name)
        return try referenced(under: prefix, tag: CatalogKey.check)
    }

    public func allChecks() throws(StateError) -> [CheckRecord] {
        let key = CatalogKey(CatalogKey.check)
        return try rows(under: key, in: tables.catalog)
    }

    /// Decodes no others: of a large catalog few are critical.
    public func allChecks(status: CheckStatus) throws(StateError) -> [CheckRecord] {
        let prefix = CatalogKey(CatalogKey.check)
        let wanted = status.text.bytes
        var checks: [CheckRecord] = []
        try scan(prefix.span, in: tables.catalog) { _, row throws(StateError) in
            let found: RawSpan
            do throws(BytesError) { found = try CheckRecord.status(in: row) } catch {
                throw .damaged(table: CheckRecord.table, detail: "\(error)")
            }
            if found.hasSameBytes(as: wanted.rawSpan) { checks.append(try Self.decoded(row)) }
            return true
        }
        return checks
    }

    public func consulSession(_ id: ByteString) throws(StateError) -> SessionRecord? {
        if id.bytes.isEmpty { return nil }
        let key = CatalogKey(CatalogKey.session, id)
        return try row(key, in: tables.leases)
    }

    public func consulSessions() throws(StateError) -> [SessionRecord] {
        let key = CatalogKey(CatalogKey.session)
        return try rows(under: key, in: tables.leases)
    }

    public func consulSessions(node: ByteString) throws(StateError) -> [SessionRecord] {
        try sessions(under: CatalogKey(CatalogKey.node, node))
    }

    /// The sessions that end when this check becomes critical or is removed.
    func consulSessions(
        node: ByteString,
        check: ByteString
    ) throws(StateError) -> [SessionRecord] {
        try sessions(under: CatalogKey(CatalogKey.check, node, check))
    }

    private func sessions(under prefix: consuming CatalogKey) throws(StateError) -> [SessionRecord]
    {
        var found: [SessionRecord] = []
        try scan(prefix.span, in: tables.leases) { _, value throws(StateError) in
            if let session = try consulSession(ByteString(copying: value)) { found.append(session) }
            return true
        }
        return found
    }

    // MARK: - Counts

    /// Reads keys only.
    public var catalogCounts: CatalogCounts {
        get throws(StateError) {
            CatalogCounts(
                nodes: try count(CatalogKey.node, in: tables.catalog),
                services: try count(CatalogKey.service, in: tables.catalog),
                checks: try count(CatalogKey.check, in: tables.catalog),
                sessions: try count(CatalogKey.session, in: tables.leases)
            )
        }
    }

    private func count(_ tag: UInt8, in table: Table) throws(StateError) -> UInt64 {
        var count: UInt64 = 0
        try scan(CatalogKey(tag).span, in: table) { _, _ throws(StateError) in
            count += 1
            return true
        }
        return count
    }

    // MARK: - Indexes

    /// Consul's index for queries about one service: that of its newest change; without instances,
    /// that of the last time any service lost its last one; else that of the tables.
    /// - Parameter withChecks: true for health queries.
    public func serviceIndex(
        _ name: ByteString,
        withChecks: Bool
    ) throws(StateError) -> UInt64 {
        let key = CatalogKey(CatalogKey.serviceIndex, name)
        if let index = try storedIndex(key) { return index }
        let indexes = try summary.indexes
        if indexes.serviceExtinction > 0 { return indexes.serviceExtinction }
        let catalog = max(1, indexes.nodes, indexes.services)
        return withChecks ? max(catalog, indexes.checks) : catalog
    }

    /// Consul's index for queries about one node: that of the newest change to it, its services or
    /// its checks; for a missing node, that of the last removal of any node. It never goes back.
    public func nodeIndex(_ name: ByteString) throws(StateError) -> UInt64 {
        let key = CatalogKey(CatalogKey.nodeIndex, name)
        if let index = try storedIndex(key) { return index }
        let indexes = try summary.indexes
        return max(1, indexes.nodeExtinction)
    }

    private func storedIndex(_ key: borrowing CatalogKey) throws(StateError) -> UInt64? {
        guard let span = try get(key.span, in: tables.catalog) else { return nil }
        do throws(BytesError) {
            var reader = SpanReader(span)
            return try reader.varint()
        } catch {
            throw .damaged(table: "catalog", detail: "index: \(error)")
        }
    }

    // MARK: - Rows

    func row<Row: CatalogRow>(
        _ key: borrowing CatalogKey,
        in table: Table
    ) throws(StateError) -> Row? {
        guard let span = try get(key.span, in: table) else { return nil }
        return try Self.decoded(span)
    }

    private func rows<Row: CatalogRow>(
        under prefix: borrowing CatalogKey,
        in table: Table
    ) throws(StateError) -> [Row] {
        var rows: [Row] = []
        try scan(prefix.span, in: table) { _, value throws(StateError) in
            rows.append(try Self.decoded(value))
            return true
        }
        return rows
    }

    /// The rows that the index records under `prefix` refer to. What follows `prefix` in such a
    /// record's key is the row's key without its tag.
    private func referenced<Row: CatalogRow>(
        under prefix: borrowing CatalogKey,
        tag: UInt8
    ) throws(StateError) -> [Row] {
        var rows: [Row] = []
        let prefixBytes = prefix.span.byteCount
        try scan(prefix.span, in: tables.catalog) { key, _ throws(StateError) in
            var target = CatalogKey(tag)
            target.buffer.append(key.extracting(prefixBytes..<key.byteCount))
            guard let row: Row = try row(target, in: tables.catalog) else {
                throw .damaged(table: Row.table, detail: "referenced row is missing")
            }
            rows.append(row)
            return true
        }
        return rows
    }

    static func decoded<Row: CatalogRow>(_ span: RawSpan) throws(StateError) -> Row {
        do throws(BytesError) {
            var reader = SpanReader(span)
            return try Row(from: &reader)
        } catch {
            throw .damaged(table: Row.table, detail: "\(error)")
        }
    }
}

/// Numbers of catalog rows.
public struct CatalogCounts: Equatable, Sendable {
    public var nodes: UInt64
    public var services: UInt64
    public var checks: UInt64
    /// Consul's sessions.
    public var sessions: UInt64
}
