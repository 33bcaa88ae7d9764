import Bytes
import Commands
import ConsulProtocol

/// A request that brings the catalog closer to the local state.
struct CatalogWrite: Equatable {
    enum Subject: Equatable {
        case node
        case service(ByteString)
        case check(ByteString)
        case removedService(ByteString)
        case removedCheck(ByteString)
    }

    var subject: Subject
    var path = "/v1/catalog/register"
    var body: [UInt8]
    /// The secret of whoever registered it; "": the default.
    var token: ByteString = ""
    /// What the catalog has when this is done, by the revision that was sent.
    var service: (id: ByteString, revision: Int)?
    var checks: [ByteString: Int] = [:]

    static func == (left: CatalogWrite, right: CatalogWrite) -> Bool {
        left.subject == right.subject && left.body == right.body && left.token == right.token
    }

    /// For the log.
    var text: String {
        switch subject {
        case .node: "node"
        case .service(let id): "service \(id)"
        case .check(let id): "check \(id)"
        case .removedService(let id): "removal of service \(id)"
        case .removedCheck(let id): "removal of check \(id)"
        }
    }
}

extension LocalState {
    /// The next difference that is known: the node first, then removals, services with their
    /// checks, and the other checks. Nil: there is none.
    func nextWrite(_ own: NodeDefinition) -> CatalogWrite? {
        if !isNodeInSync { return write(own) }
        if let id = removedServices.keys.min() {
            return removal(.removedService(id), "ServiceID", id, removedServices[id])
        }
        if let id = removedChecks.keys.min() {
            return removal(.removedCheck(id), "CheckID", id, removedChecks[id])
        }
        if let service = services.firstUnsynced { return write(service, own) }
        return checks.firstUnsynced.map { write($0, own) }
    }

    private func write(_ own: NodeDefinition) -> CatalogWrite {
        let check = Self.liveness(of: node, limits)
        let body = RegistrationBody(node: own, updatesNode: true, checks: [check])
        return CatalogWrite(subject: .node, body: body.json)
    }

    /// The check by which the servers' leader notices that this node is silent: its TTL is renewed
    /// by heartbeats, and after a long silence the node is deregistered.
    static func liveness(of node: ByteString, _ limits: AgentLimits) -> CheckDefinition {
        var probe = CheckProbe()
        probe.ttl = GoDuration(milliseconds: limits.livenessMilliseconds)
        probe.deregisterAfter = GoDuration(milliseconds: limits.absenceMilliseconds)
        return CheckDefinition(
            node: node,
            id: CheckDefinition.ofAgent,
            name: "Serf Health Status",
            status: .passing,
            output: "Agent alive and reachable",
            definition: probe.definitionJSON()
        )
    }

    /// A service takes along those of its checks that are written with the same token.
    private func write(_ service: LocalService, _ own: NodeDefinition) -> CatalogWrite {
        let id = service.definition.id
        let due = checks.of(service: id).filter { !$0.isInSync && $0.token == service.token }
        let body = RegistrationBody(
            node: own,
            service: service.definition,
            checks: due.map(\.definition)
        )
        var write = CatalogWrite(subject: .service(id), body: body.json, token: service.token)
        write.service = (id, service.revision)
        for check in due { write.checks[check.definition.id] = check.revision }
        return write
    }

    private func write(_ check: LocalCheck, _ own: NodeDefinition) -> CatalogWrite {
        let body = RegistrationBody(node: own, checks: [check.definition])
        let id = check.definition.id
        var write = CatalogWrite(subject: .check(id), body: body.json, token: check.token)
        write.checks[id] = check.revision
        return write
    }

    private func removal(
        _ subject: CatalogWrite.Subject,
        _ field: String,
        _ id: ByteString,
        _ token: ByteString?
    ) -> CatalogWrite {
        var json = JSONWriter()
        json.beginObject()
        json.member("Node", node)
        json.member(field, id)
        json.endObject()
        return CatalogWrite(
            subject: subject,
            path: "/v1/catalog/deregister",
            body: json.bytes,
            token: token ?? ""
        )
    }

    /// The catalog has what was written, or refuses it for good, so that it is not tried again
    /// before the next comparison. What changed meanwhile is still due.
    mutating func settle(_ write: CatalogWrite) {
        switch write.subject {
        case .node: isNodeInSync = true
        case .removedService(let id): removedServices[id] = nil
        case .removedCheck(let id): removedChecks[id] = nil
        case .service, .check: break
        }
        if let (id, revision) = write.service, services[id]?.revision == revision {
            services[id]?.isInSync = true
        }
        for (id, revision) in write.checks where checks[id]?.revision == revision {
            checks[id]?.isInSync = true
            checks[id]?.outputDueAt = nil
        }
    }
}

/// The body of /v1/catalog/register.
struct RegistrationBody {
    var node: NodeDefinition
    /// Otherwise the node is only written if the catalog lacks it.
    var updatesNode = false
    var service: ServiceDefinition?
    var checks: [CheckDefinition] = []

    var json: [UInt8] {
        var json = JSONWriter(reserving: 1_024)
        json.beginObject()
        json.member("Datacenter", node.datacenter)
        json.member("ID", node.id)
        json.member("Node", node.name)
        json.member("Address", node.address)
        Self.pairs(
            "TaggedAddresses",
            (node.taggedAddresses ?? []).map { ($0.name, $0.address) },
            &json
        )
        Self.pairs("NodeMeta", (node.metadata ?? []).map { ($0.key, $0.value) }, &json)
        json.member("SkipNodeUpdate", !updatesNode)
        if let service {
            json.name("Service")
            json.service(
                ServiceRecord(
                    node: node.name,
                    definition: service,
                    createIndex: 0,
                    modifyIndex: 0
                )
            )
        }
        if !checks.isEmpty {
            json.name("Checks")
            json.beginArray()
            for check in checks {
                json.check(CheckRecord(definition: check, createIndex: 0, modifyIndex: 0))
            }
            json.endArray()
        }
        json.endObject()
        return json.bytes
    }

    private static func pairs(
        _ name: String,
        _ pairs: [(ByteString, ByteString)],
        _ json: inout JSONWriter
    ) {
        json.name(name)
        json.beginObject()
        for (key, value) in pairs {
            json.name(escaping: key)
            json.string(value)
        }
        json.endObject()
    }
}
