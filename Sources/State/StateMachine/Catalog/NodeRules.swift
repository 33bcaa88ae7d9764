internal import Bytes
internal import LogCommands

/// Rules for catalog nodes (agent/consul/state/catalog.go: ensureNodeTxn, deleteNodeTxn).
extension ApplyTransaction {
    /// Writes the node if it changed. A known UUID under a new name renames the node.
    mutating func ensureNode(_ node: NodeDefinition) throws(StateError) -> ConsulError? {
        var old: NodeRecord?
        if !node.id.bytes.isEmpty {
            old = try view.node(id: node.id)
            let isRename = old.map { !$0.definition.name.equalsIgnoringCase(node.name) }
            if isRename ?? true {
                if let taken = try reservation(node, isNew: old == nil) { return taken }
            }
            if let old, isRename == true { try removeNode(old.definition.name) }
        }
        if old == nil { old = try view.node(node.name) }
        let existing = old
        var record = NodeRecord(
            definition: node,
            createIndex: existing?.createIndex ?? entry.index,
            modifyIndex: existing?.modifyIndex ?? entry.index
        )
        if let existing, existing == record { return nil }
        record.modifyIndex = entry.index
        if let known = existing?.definition.id, !known.bytes.isEmpty, known != node.id {
            let stale = CatalogKey(CatalogKey.nodeID, known)
            try delete(stale.span, in: tables.catalog)
        }
        // After a rename, the row under this name differs from `existing`.
        let replaced = try view.node(node.name)
        recorder?.catalog.touch(node: node.name, was: replaced)
        try put(record, CatalogKey(CatalogKey.node, node.name), in: tables.catalog)
        try reindex(from: replaced, to: record)
        if !node.id.bytes.isEmpty {
            let key = CatalogKey(CatalogKey.nodeID, node.id)
            try put(key.span, node.name.bytes.rawSpan, in: tables.catalog)
        }
        summary.indexes.nodes = entry.index
        try touchNode(node.name)
        try report(.node(node.name))
        try touchServices(ofNode: node.name)
        return nil
    }

    /// An error if another node has the name and its agent is alive. A new node may take the name
    /// of one without a UUID.
    private func reservation(
        _ node: NodeDefinition,
        isNew: Bool
    ) throws(StateError) -> ConsulError? {
        guard let other = try view.node(node.name), other.definition.id != node.id else {
            return nil
        }
        if other.definition.id.bytes.isEmpty && isNew { return nil }
        let serf = try view.check(node: other.definition.name, id: CheckDefinition.ofAgent)
        guard let serf, serf.definition.status != .critical else { return nil }
        return .nodeNameReserved(
            name: node.name,
            id: node.id,
            byID: other.definition.id,
            byName: other.definition.name,
            byAddress: other.definition.address
        )
    }

    /// Lets a new node take the name, and marks the old one as not alive. Its services and the
    /// sessions that depend on its health stay.
    mutating func releaseName(ofNode name: ByteString) throws(StateError) {
        guard var node = try view.node(name) else { return }
        if !node.definition.id.bytes.isEmpty {
            let id = CatalogKey(CatalogKey.nodeID, node.definition.id)
            try delete(id.span, in: tables.catalog)
            node.definition.id = ""
            try put(node, CatalogKey(CatalogKey.node, name), in: tables.catalog)
        }
        guard let old = try view.check(node: name, id: CheckDefinition.ofAgent) else { return }
        var check = old
        check.definition.status = .critical
        check.definition.output = "Agent not live or unreachable"
        let key = CatalogKey(CatalogKey.check, name, CheckDefinition.ofAgent)
        try put(check, key, in: tables.catalog)
        try reindex(from: old, to: check)
    }

    private mutating func removeServicesAndChecks(ofNode name: ByteString) throws(StateError) {
        var services = RowPortions(under: CatalogKey(CatalogKey.service, name), in: tables.catalog)
        var serviceChecks = try CheckPortions(node: name, in: view)
        var lostCount = 0
        while let service = try services.next(ServiceRecord.self, in: view) {
            if try rememberLoss(of: service) { lostCount += 1 }
            try remove(service, node: name, checks: &serviceChecks)
        }
        // A search for each service would pass the deletion marks of all earlier searches.
        try forgetDeregistrations(count: lostCount * Deregistered.reapedMax)
        // No service is left to touch, and each search for one would pass all their deletion marks.
        let touchesOnce = entry.touchedNodes != nil
        if !touchesOnce { entry.touchedNodes = [] }
        var checks = RowPortions(under: CatalogKey(CatalogKey.check, name), in: tables.catalog)
        while let check = try checks.next(CheckRecord.self, in: view) {
            try removeCheck(node: name, id: check.definition.id)
        }
        if !touchesOnce { entry.touchedNodes = nil }
    }

    /// Removes a node with its services, checks and sessions.
    mutating func removeNode(_ name: ByteString) throws(StateError) {
        guard let node = try view.node(name) else { return }
        recorder?.catalog.touch(node: name, was: node)
        try removeServicesAndChecks(ofNode: name)
        try endSessions(under: CatalogKey(CatalogKey.node, name))
        let key = CatalogKey(CatalogKey.node, name)
        try delete(key.span, in: tables.catalog)
        try reindex(from: node, to: nil)
        if !node.definition.id.bytes.isEmpty {
            let id = CatalogKey(CatalogKey.nodeID, node.definition.id)
            try delete(id.span, in: tables.catalog)
        }
        let index = CatalogKey(CatalogKey.nodeIndex, name)
        try delete(index.span, in: tables.catalog)
        summary.indexes.nodes = entry.index
        summary.indexes.nodeExtinction = entry.index
        try report(.node(node.definition.name))
    }
}
