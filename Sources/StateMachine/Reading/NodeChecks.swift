public import Bytes
public import Commands
internal import LMDB

/// The checks of a node by their services. No index leads from a service's ID to its checks, so
/// work on many services of one node reads them once, as this.
public struct NodeChecks: Sendable {
    /// By the service's ID in lower case.
    fileprivate var groups: [ByteString: [CheckRecord]] = [:]

    /// Those without a service, sorted by ID.
    public var ofNode: [CheckRecord] { of(service: "") }

    /// Sorted by ID.
    public func of(service id: ByteString) -> [CheckRecord] { groups[id.lowercased] ?? [] }

    /// Those that decide a service's health: its own and its node's, sorted by ID.
    public func concerning(service id: ByteString) -> [CheckRecord] {
        if id.bytes.isEmpty { return ofNode }
        return (ofNode + of(service: id)).sorted {
            $0.definition.id.lowercased < $1.definition.id.lowercased
        }
    }
}

extension StateView {
    /// The checks of a node itself and of some of its services. Others are not decoded.
    public func checks(
        node: ByteString,
        services ids: [ByteString]
    ) throws(StateError) -> NodeChecks {
        let prefix = CatalogKey(CatalogKey.check, node)
        let wanted = Set(ids.lazy.map(\.lowercased))
        let only = wanted.count == 1 ? wanted.first : nil
        var checks = NodeChecks()
        try scan(prefix.span, in: tables.catalog) { _, row throws(StateError) in
            let found: RawSpan
            do throws(BytesError) { found = try CheckRecord.serviceID(in: row) } catch {
                throw .damaged(table: CheckRecord.table, detail: "\(error)")
            }
            // The usual case allocates nothing for another service's check.
            if let only, found.byteCount > 0, !Self.lowercased(found, is: only) { return true }
            let id = ByteString(copying: found).lowercased
            if id.bytes.isEmpty || wanted.contains(id) {
                checks.groups[id, default: []].append(try Self.decoded(row))
            }
            return true
        }
        return checks
    }

    /// The checks of one service, sorted by ID.
    public func checks(of service: ServiceRecord) throws(StateError) -> [CheckRecord] {
        let id = service.definition.id
        return try checks(node: service.node, services: [id]).of(service: id)
    }

    /// The checks that concern these instances, by their nodes.
    public func checks(
        concerning services: [ServiceRecord]
    ) throws(StateError) -> [ByteString: NodeChecks] {
        var ids: [ByteString: [ByteString]] = [:]
        for service in services { ids[service.node, default: []].append(service.definition.id) }
        var byNode: [ByteString: NodeChecks] = [:]
        for node in services.lazy.map(\.node) {
            guard let wanted = ids.removeValue(forKey: node) else { continue }
            byNode[node] = try checks(node: node, services: wanted)
        }
        return byNode
    }

    private static func lowercased(_ text: RawSpan, is other: ByteString) -> Bool {
        guard text.byteCount == other.bytes.count else { return false }
        // IDs of one node tend to differ at their ends.
        for place in other.bytes.indices.reversed()
        where text[byte: place].lowercased != other.bytes[place] {
            return false
        }
        return true
    }
}
