internal import Bytes
internal import LMDB
internal import LogCommands

/// The catalog rows of the current servers and the live agents. They describe machines as they are
/// now, so they survive a restore.
struct LivingNodes {
    static let serverService: ByteString = "consul"

    let nodes: SavedRows<NodeRecord>
    let services: SavedRows<ServiceRecord>
    let checks: SavedRows<CheckRecord>

    init(in view: borrowing StateView, beside environment: Environment) throws(StateError) {
        nodes = SavedRows(beside: environment)
        services = SavedRows(beside: environment)
        checks = SavedRows(beside: environment)
        let memberNames = Set(try view.members.map(\.name.lowercased))
        var all = RowPortions(under: CatalogKey(CatalogKey.node), in: view.tables.catalog)
        while let name = try all.next(NodeRecord.self, in: view)?.definition.name {
            guard try view.isLiving(node: name, memberNames: memberNames) else { continue }
            try nodes.save(under: CatalogKey(CatalogKey.node, name), in: view)
            try services.save(under: CatalogKey(CatalogKey.service, name), in: view)
            try checks.save(under: CatalogKey(CatalogKey.check, name), in: view)
        }
    }
}

extension CheckDefinition {
    /// Whether this check of a node's health belongs to an agent, and not to a server.
    fileprivate var isRenewedByAgent: Bool { ttlMilliseconds > 0 }
}

extension StateView {
    fileprivate func isLiving(node name: ByteString, memberNames: Set<ByteString>)
        throws(StateError) -> Bool
    {
        guard let health = try check(node: name, id: CheckDefinition.ofAgent)?.definition else {
            return false
        }
        let isAlive = health.status != .critical
        // A check with notes comes from an import, and no agent has taken it over.
        if health.isRenewedByAgent { return isAlive && health.notes.bytes.isEmpty }
        let isServer = try service(node: name, id: LivingNodes.serverService) != nil
        return isServer && (isAlive || memberNames.contains(name.lowercased))
    }
}

extension ApplyTransaction {
    /// Writes the living nodes over the snapshot's catalog, and deregisters the snapshot's servers
    /// that are not in this cluster.
    mutating func reinstate(_ living: LivingNodes) throws(StateError) {
        let index = CatalogKey(CatalogKey.serviceName, LivingNodes.serverService)
        var servers = RowPortions(under: index, in: tables.catalog)
        while let suffix = try servers.nextSuffix(in: view) {
            let server: ServiceRecord = try view.row(
                suffix.rawSpan,
                under: CatalogKey(CatalogKey.service)
            )
            guard server.definition.id == LivingNodes.serverService,
                try living.nodes.record(at: CatalogKey(CatalogKey.node, server.node)) == nil
            else { continue }
            try removeService(node: server.node, id: server.definition.id)
            try releaseName(ofNode: server.node)
            // Nothing else would ever end these sessions, or free their locks.
            let health = CatalogKey(CatalogKey.check, server.node, CheckDefinition.ofAgent)
            try endSessions(under: health) { $0.ttlMilliseconds == 0 }
        }
        try living.nodes.forEach(under: CatalogKey(CatalogKey.node)) { node throws(StateError) in
            try reinstate(node.definition, of: living)
        }
    }

    private mutating func reinstate(_ node: NodeDefinition, of living: LivingNodes)
        throws(StateError)
    {
        let name = node.name
        if let other = try view.node(name), other.definition.id != node.id {
            try releaseName(ofNode: name)
        }
        // These writes cannot fail: the rows were in a catalog together, and the name is free.
        _ = try ensureNode(node)
        // An agent knows all its services, so the snapshot's others are dropped. A server's
        // services exist only in the catalog, so a restore brings back the snapshot's too.
        let health = CatalogKey(CatalogKey.check, name, CheckDefinition.ofAgent)
        if try living.checks.record(at: health)?.definition.isRenewedByAgent == true {
            try removeRows(ofNode: name, missingIn: living)
        }
        let services = CatalogKey(CatalogKey.service, name)
        try living.services.forEach(under: services) { service throws(StateError) in
            _ = try ensureService(service.definition, node: name)
        }
        try reinstateChecks(ofNode: name, of: living)
    }

    /// A check that follows a session passes only if the state has that session, or gets it later.
    private mutating func reinstateChecks(ofNode name: ByteString, of living: LivingNodes)
        throws(StateError)
    {
        var hasFollowers = false
        let checks = CatalogKey(CatalogKey.check, name)
        try living.checks.forEach(under: checks) { record throws(StateError) in
            var check = record.definition
            guard summary.level >= .twelve, check.followedSession != nil else {
                _ = try ensureCheck(check)
                return
            }
            hasFollowers = true
            if check.status != .critical { check.output = "Session is not in the snapshot" }
            check.status = .critical
            _ = try storeCheck(check)
        }
        if hasFollowers { try passFollowers(onNode: name) }
    }

    private mutating func removeRows(ofNode name: ByteString, missingIn living: LivingNodes)
        throws(StateError)
    {
        var services = RowPortions(under: CatalogKey(CatalogKey.service, name), in: tables.catalog)
        while let id = try services.next(ServiceRecord.self, in: view)?.definition.id {
            let key = CatalogKey(CatalogKey.service, name, id)
            if try living.services.record(at: key) == nil { try removeService(node: name, id: id) }
        }
        var checks = RowPortions(under: CatalogKey(CatalogKey.check, name), in: tables.catalog)
        while let id = try checks.next(CheckRecord.self, in: view)?.definition.id {
            let key = CatalogKey(CatalogKey.check, name, id)
            if try living.checks.record(at: key) == nil { try removeCheck(node: name, id: id) }
        }
    }
}
