import AgentAPI
import Bytes
import Clocks
import ConsulProtocol
import LogCommands
import Replica
import StateMachine

/// A server's store of /v1/agent/, as one client sees it.
///
/// Consul's agent keeps services and checks in files and copies them to the catalog. Here the
/// catalog's entries of this node are the only copy, apart from `PendingChanges`. The server's own
/// service and check are left out. An ID may also refer to an entry on another server's node; see
/// `AgentPlacement`.
struct AgentCatalog: AgentStore {
    typealias Failure = StateError

    let client: ClientAddress
    let loop: ConsulLoop
    /// See `Request.owner`.
    var owner: ByteString?

    var node: ByteString { loop.place.node }
    var datacenter: ByteString { ByteString(loop.settings.datacenter) }
    var limits: ConsulLimits { loop.limits }
    var allowsScripts: Bool { loop.settings.allowsScripts }
    var wallTime: WallTime { loop.replica.clock.wall() }
    var process: ProcessParts { loop.services.process }

    func identity() throws(StateError) -> AgentIdentity {
        AgentIdentity(
            of: loop.settings,
            status: loop.status,
            facts: loop.services.facts(),
            configuration: try AgentMembers.raftConfiguration(on: loop),
            members: try loop.memberCounter.counts(on: loop)
        )
    }

    func services() throws(StateError) -> [ServiceDefinition] {
        let all = try loop.replica.read { view throws(StateError) in try view.services(node: node) }
        return all.map(\.definition).filter { $0.id != AgentHandler.ownService }
    }

    func services(named name: ByteString) throws(StateError) -> [ServiceDefinition] {
        let all = try loop.replica.read { view throws(StateError) in
            try view.services(named: name, on: node)
        }
        return all.map(\.definition).filter { $0.name == name && $0.id != AgentHandler.ownService }
    }

    func checks() throws(StateError) -> [ListedCheck] {
        let all = try loop.replica.read { view throws(StateError) in try view.checks(node: node) }
        let outputs = loop.services.outputs
        return all.compactMap { record in
            guard record.definition.id != AgentHandler.ownCheck else { return nil }
            let check = outputs.newest(record)
            return ListedCheck(check, probe: check.decodedProbe)
        }
    }

    func service(_ id: ByteString) throws(StateError) -> ServiceRecord? {
        try AgentPlacement.service(id, for: client, onlyOf: owner, on: loop)
    }

    func check(_ id: ByteString) throws(StateError) -> CheckDefinition? {
        if id.equalsIgnoringCase(AgentHandler.ownCheck) { return nil }
        return try AgentPlacement.check(id, for: client, onlyOf: owner, on: loop)?.definition
    }

    func checks(on place: ByteString, of services: [ByteString]) throws(StateError)
        -> [CheckDefinition]
    {
        let all = try loop.replica.read { view throws(StateError) in
            try view.checks(node: place, services: services)
        }
        return (all.ofNode + services.flatMap { all.of(service: $0) }).map(
            loop.services.outputs.newest
        )
        .filter { $0.id != AgentHandler.ownCheck }
    }

    /// The entries that the registration would overwrite. The catalog ignores the case of IDs.
    func replaced(by service: ServiceBody) throws(StateError) -> ReplacedEntries {
        let target = try AgentPlacement.target(for: service, client: client, on: loop)
        let id = service.definition().id
        var replaced = ReplacedEntries()
        for place in [target.source?.place.node, target.place.node].compactMap(\.self) {
            let old = try loop.replica.read { view throws(StateError) in
                try view.service(node: place, id: id)
            }
            if let old { replaced.services.append(old.definition) }
            for named in service.namedChecks(of: id) {
                if let old = try storedCheck(named.id, on: place) { replaced.checks.append(old) }
            }
        }
        return replaced
    }

    func replaced(by body: CheckBody) throws(StateError) -> [CheckDefinition] {
        if body.serviceID.bytes.isEmpty {
            return [try check(body.id), try storedCheck(body.id, on: node)].compactMap { $0 }
        }
        guard let place = try service(body.serviceID)?.node,
            let old = try storedCheck(body.id, on: place)
        else { return [] }
        return [old]
    }

    /// Looks up a check on the node of one particular server.
    func storedCheck(_ id: ByteString, on place: ByteString) throws(StateError) -> CheckDefinition?
    {
        try loop.replica.read { view throws(StateError) in
            try view.check(node: place, id: id)?.definition
        }
    }
}
