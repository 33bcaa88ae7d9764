import Bytes
import Commands
import ConsulProtocol
import StateMachine

/// Reads of /v1/catalog.
enum CatalogEvaluation {
    static func nodes(
        _ selection: StateQuery.Selection,
        for query: StateQuery,
        in view: borrowing StateView
    ) throws(StateError) -> QueryResult {
        var list = FilteredList(query, Schemas.node)
        let nodes = query.sorted(try view.nodes()) { $0.definition.name }
        for node in nodes where selection.admits(node) {
            list.append { $0.node(node) }
        }
        let index = try view.summary.indexes.nodes
        return QueryResult(response: .json(list.finished()), index: index)
    }

    /// Names of services with all tags of their instances.
    static func services(
        _ selection: StateQuery.Selection,
        for query: StateQuery,
        in view: borrowing StateView
    ) throws(StateError) -> QueryResult {
        var tagsByName: [ByteString: Set<ByteString>] = [:]
        let looksAtNodes = !selection.nodeMetadata.isEmpty || !query.filter.isEmpty
        let list = FilteredList(query, Schemas.catalogService)
        var nodes: [ByteString: NodeRecord] = [:]
        for service in try looksAtNodes ? view.allServices() : view.servicesWithDistinctTags() {
            if looksAtNodes {
                if nodes[service.node] == nil { nodes[service.node] = try view.node(service.node) }
                guard let node = nodes[service.node], selection.admits(node) else { continue }
                if !query.filter.isEmpty {
                    var instance = JSONWriter()
                    instance.catalogService(service, on: node)
                    guard list.admits(instance.bytes) else { continue }
                }
            }
            tagsByName[service.definition.name, default: []].formUnion(
                service.definition.tags ?? []
            )
        }
        var json = JSONWriter()
        json.beginObject()
        for name in tagsByName.keys.sorted() {
            json.name(escaping: name)
            json.texts((tagsByName[name] ?? []).sorted())
        }
        json.endObject()
        let indexes = try view.summary.indexes
        let index = looksAtNodes ? max(indexes.services, indexes.nodes) : indexes.services
        return QueryResult(response: .json(json.bytes), index: index)
    }

    static func instances(
        _ name: ByteString,
        selection: StateQuery.Selection,
        for query: StateQuery,
        in view: borrowing StateView
    ) throws(StateError) -> QueryResult {
        var list = FilteredList(query, Schemas.catalogService)
        var index = try view.serviceIndex(name, withChecks: false)
        let services = try view.services(named: name)
        for service in query.sorted(services, by: { $0.node }) {
            guard let node = try view.node(service.node) else { continue }
            index = max(index, node.modifyIndex)
            guard selection.admits(service), selection.admits(node) else { continue }
            list.append { $0.catalogService(service, on: node) }
        }
        return QueryResult(
            response: .json(list.finished()),
            index: index,
            isMissing: services.isEmpty
        )
    }

    static func node(
        _ name: ByteString,
        for query: StateQuery,
        in view: borrowing StateView
    ) throws(StateError) -> QueryResult {
        guard let node = try view.node(name) else {
            let index = try view.nodeIndex(name)
            return QueryResult(response: .json(Array("null".utf8)), index: index, isMissing: true)
        }
        var json = JSONWriter()
        json.beginObject()
        json.name("Node")
        json.node(node)
        json.name("Services")
        json.beginObject()
        for service in try filtered(try view.services(node: name), for: query) {
            json.name(escaping: service.definition.id)
            json.service(service)
        }
        json.endObject()
        json.endObject()
        return QueryResult(response: .json(json.bytes), index: try view.nodeIndex(name))
    }

    static func nodeServices(
        _ name: ByteString,
        for query: StateQuery,
        in view: borrowing StateView
    ) throws(StateError) -> QueryResult {
        var json = JSONWriter()
        json.beginObject()
        guard let node = try view.node(name) else {
            json.name("Node")
            json.null()
            json.name("Services")
            json.null()
            json.endObject()
            let index = try view.nodeIndex(name)
            return QueryResult(response: .json(json.bytes), index: index, isMissing: true)
        }
        let services = try view.services(node: name)
        json.name("Node")
        json.node(node)
        json.name("Services")
        // As in Go: null without services, but a filter makes an empty list.
        if services.isEmpty && query.filter.isEmpty {
            json.null()
        } else {
            json.beginArray()
            for service in try filtered(services, for: query) { json.service(service) }
            json.endArray()
        }
        json.endObject()
        return QueryResult(response: .json(json.bytes), index: try view.nodeIndex(name))
    }

    /// A service as the agent describes it, with a hash of its contents to block on.
    static func agentService(
        _ id: ByteString,
        on node: ByteString,
        in view: borrowing StateView
    ) throws(StateError) -> QueryResult {
        let index = try view.nodeIndex(node)
        guard let service = try AgentPlacement.service(id, on: node, in: view) else {
            return QueryResult(
                response: AgentHandler.notFound(service: id),
                index: index,
                isMissing: true
            )
        }
        var contents = JSONWriter()
        contents.agentService(service.definition)
        let hash = Hexadecimal.text(XXH64.hash(contents.bytes))
        var json = JSONWriter()
        json.agentService(
            service.definition,
            contentHash: hash,
            datacenter: try view.node(node)?.definition.datacenter
        )
        var response = Response.json(json.bytes)
        response.head.extra = .contentHash(hash)
        return QueryResult(response: response, index: index)
    }

    /// /v1/operator/usage, as since Consul 1.14. Its counts of mesh services are those of services
    /// registered with such a kind, or as native.
    static func usage(
        _ datacenter: ByteString,
        in view: borrowing StateView
    ) throws(StateError) -> QueryResult {
        let services = try view.allServices().map(\.definition)
        let plain = services.filter { $0.kind.bytes.isEmpty && $0.name != AgentHandler.ownService }
        var json = JSONWriter(reserving: 512)
        json.beginObject()
        json.name("Usage")
        json.beginObject()
        json.name(escaping: datacenter)
        json.beginObject()
        json.member("Services", Set(services.map(\.name)).count)
        json.member("ServiceInstances", services.count)
        json.name("ConnectServiceInstances")
        json.beginObject()
        json.member("connect-native", services.count { !$0.connect.isEmpty })
        for kind in ["connect-proxy", "ingress-gateway", "mesh-gateway", "terminating-gateway"] {
            json.member(kind, services.count { $0.kind == ByteString(kind) })
        }
        json.endObject()
        json.member("BillableServiceInstances", plain.count)
        json.member("Nodes", try view.catalogCounts.nodes)
        json.endObject()
        json.endObject()
        json.endObject()
        let indexes = try view.summary.indexes
        return QueryResult(
            response: .json(json.bytes),
            index: max(indexes.services, indexes.nodes)
        )
    }

    private static func filtered(
        _ services: [ServiceRecord],
        for query: StateQuery
    ) throws(StateError) -> [ServiceRecord] {
        if query.filter.isEmpty { return services }
        return services.filter { service in
            var list = FilteredList(query, Schemas.service)
            list.append { $0.service(service) }
            return list.count == 1
        }
    }
}

extension StateQuery.Selection {
    /// All requested tags must be present, regardless of case, as in Consul.
    func admits(_ service: ServiceRecord) -> Bool {
        tags.allSatisfy { wanted in
            (service.definition.tags ?? []).contains {
                $0.text.lowercased() == wanted.text.lowercased()
            }
        }
    }

    func admits(_ node: NodeRecord) -> Bool {
        nodeMetadata.allSatisfy { wanted in
            (node.definition.metadata ?? []).contains {
                $0.key == wanted[0] && $0.value == wanted[1]
            }
        }
    }
}
