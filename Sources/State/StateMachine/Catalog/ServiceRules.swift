internal import Bytes
internal import LogCommands

/// Rules for services (Consul's ensureServiceTxn, deleteServiceTxn).
extension ApplyTransaction {
    /// Writes the service if it changed. The node must exist.
    /// - Parameter raisesIndex: whether an unchanged service is written too.
    mutating func ensureService(
        _ service: ServiceDefinition,
        node: ByteString,
        raisesIndex: Bool = false
    ) throws(StateError) -> ConsulError? {
        guard let owner = try view.node(node) else { return .missingNode }
        let name = owner.definition.name
        let old = try view.service(node: name, id: service.id)
        var record = ServiceRecord(
            node: name,
            definition: summary.level >= .ten && service.keepsUnlistedFields
                ? service.keepingUnlistedFields(of: old?.definition) : service,
            createIndex: old?.createIndex ?? entry.index,
            modifyIndex: old?.modifyIndex ?? entry.index
        )
        if let old, old == record, !raisesIndex { return nil }
        record.modifyIndex = entry.index
        recorder?.catalog.touch(instance: service.id, node: name, was: old)
        if let old, !old.definition.name.equalsIgnoringCase(service.name) {
            try removeInstance(old)
        }
        try put(record, CatalogKey(CatalogKey.service, name, service.id), in: tables.catalog)
        try reindex(from: old, to: record)
        let instance = CatalogKey(CatalogKey.serviceName, service.name, name, service.id)
        try put(instance.span, RawSpan(), in: tables.catalog)
        summary.indexes.services = entry.index
        try touchService(service.name)
        try touchNode(name)
        try report(.service(name: service.name, node: name))
        return nil
    }

    /// Removes a service and its checks.
    mutating func removeService(node: ByteString, id: ByteString) throws(StateError) {
        guard let service = try view.service(node: node, id: id) else { return }
        var checks = try CheckPortions(node: node, services: [id], in: view)
        try remove(service, node: node, checks: &checks)
    }

    mutating func remove(
        _ service: ServiceRecord,
        node: ByteString,
        checks: inout CheckPortions
    ) throws(StateError) {
        recorder?.catalog.touch(instance: service.definition.id, node: node, was: service)
        checks.begin(service: service.definition.id, in: tables)
        while let check = try checks.next(in: view) {
            let id = check.definition.id
            try removeCheck(node: node, id: id, touchesOwner: summary.level < .thirteen)
        }
        if summary.level >= .thirteen {
            let stamp = CatalogKey(CatalogKey.registration, node, service.definition.id)
            try delete(stamp.span, in: tables.catalog)
        }
        let key = CatalogKey(CatalogKey.service, node, service.definition.id)
        try delete(key.span, in: tables.catalog)
        try reindex(from: service, to: nil)
        try removeInstance(service)
        summary.indexes.services = entry.index
        try touchNode(node)
    }

    /// Removes an instance from its service's list. With the last one, the service's own index is
    /// deleted, and `serviceExtinction` takes its place.
    private mutating func removeInstance(_ service: ServiceRecord) throws(StateError) {
        let name = service.definition.name
        let instance = CatalogKey(
            CatalogKey.serviceName,
            name,
            service.node,
            service.definition.id
        )
        try delete(instance.span, in: tables.catalog)
        if try view.hasInstances(of: name) {
            try touchService(name)
        } else {
            let index = CatalogKey(CatalogKey.serviceIndex, name)
            try delete(index.span, in: tables.catalog)
            summary.indexes.serviceExtinction = entry.index
        }
        try report(.service(name: name, node: service.node))
    }
}
