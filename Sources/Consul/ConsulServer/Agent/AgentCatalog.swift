import AgentAPI
import Bytes
import ConsulProtocol
import Discovery
import GoFormats
import LogCommands
import Replica
import StateMachine

/// A server's store of /v1/agent/, as one client sees it.
///
/// Consul's agent keeps services and checks in files and copies them to the catalog. Here the
/// catalog's entries of this node are the only copy, so nothing has to be synchronized. The
/// server's own service and check are left out. An ID can also mean what another server's node has,
/// see `AgentPlacement`.
struct AgentCatalog: AgentStore {
    typealias Failure = StateError

    let client: ClientAddress
    let loop: ConsulLoop

    var node: ByteString { loop.place.node }
    var datacenter: ByteString { ByteString(loop.settings.datacenter) }
    var limits: ConsulLimits { loop.limits }
    var allowsScripts: Bool { loop.settings.allowsScripts }
    var wallTime: Int64 { loop.replica.clock.wall() }
    var process: ProcessParts { loop.services.process }

    func identity() throws(StateError) -> AgentIdentity {
        let (settings, status) = (loop.settings, loop.status)
        var entry = SelfRegistration.node(settings)
        entry.id = settings.catalogNodeID
        var identity = AgentIdentity(node: entry)
        identity.peerPort = settings.peerPort
        identity.coordinate = settings.coordinates[entry.name] ?? Coordinate()
        identity.hasACLs = settings.tokens.isEnabled
        identity.hasOneServer = status.isAlone
        identity.httpPort = settings.httpPort
        identity.httpsPort = settings.httpsPort
        identity.dnsAddresses = settings.dnsAddresses
        identity.statistics["consul"] = [
            "bootstrap": "\(status.isAlone)", "known_datacenters": "1",
            "leader": "\(status.isLeader)", "leader_addr": status.leaderAddress,
        ]
        let facts = loop.services.facts()
        identity.statistics["raft"] = try raftTable(facts)
        identity.statistics["serf_lan"] = try loop.memberCounter.counts(on: loop)?.table ?? [:]
        identity.statistics["serf_lan"]?["encrypted"] = "\(facts.hasPeerKey)"
        return identity
    }

    /// The versions are those that hashicorp/raft reports.
    private func raftTable(_ facts: NodeFacts) throws(StateError) -> [String: String] {
        let status = loop.status
        let contact = GoDuration(milliseconds: status.lastContactMilliseconds).description
        return [
            "applied_index": "\(status.applied)", "commit_index": "\(status.commit)",
            "last_contact": status.isLeader ? "0" : contact,
            "fsm_pending": "\(status.commit - min(status.commit, status.applied))",
            "last_log_term": "\(facts.lastLogTerm)",
            "last_snapshot_index": "\(facts.snapshotIndex)",
            "last_snapshot_term": "\(facts.snapshotTerm)",
            "latest_configuration": try AgentMembers.raftConfiguration(on: loop),
            "latest_configuration_index": "\(facts.membershipIndex)",
            "protocol_version_min": "0", "protocol_version_max": "3",
            "snapshot_version_min": "0", "snapshot_version_max": "1",
            "last_log_index": "\(max(status.last, status.commit))",
            "num_peers": "\(status.isVoter ? max(0, status.peerAddresses.count - 1) : 0)",
            "protocol_version": "3",
            "state": Self.raftState(status), "term": "\(status.term)",
        ]
    }

    /// A voter without a leader is reported as Candidate; hashicorp/raft has no other state for it.
    private static func raftState(_ status: ReplicaStatus) -> String {
        if status.isLeader { return "Leader" }
        return status.knowsLeader || !status.isVoter ? "Follower" : "Candidate"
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
        return all.map(\.definition).filter { $0.id != AgentHandler.ownCheck }
            .map { ListedCheck($0, probe: $0.decodedProbe) }
    }

    func service(_ id: ByteString) throws(StateError) -> ServiceRecord? {
        try AgentPlacement.service(id, for: client, on: loop)
    }

    func check(_ id: ByteString) throws(StateError) -> CheckDefinition? {
        if id.equalsIgnoringCase(AgentHandler.ownCheck) { return nil }
        return try AgentPlacement.check(id, for: client, on: loop)?.definition
    }

    func checks(on place: ByteString, of services: [ByteString]) throws(StateError)
        -> [CheckDefinition]
    {
        let all = try loop.replica.read { view throws(StateError) in
            try view.checks(node: place, services: services)
        }
        return (all.ofNode + services.flatMap { all.of(service: $0) }).map(\.definition)
            .filter { $0.id != AgentHandler.ownCheck }
    }

    /// The catalog compares IDs without regard to case.
    func replaced(by service: ServiceBody) throws(StateError) -> ReplacedEntries {
        let target = try AgentPlacement.target(for: service, client: client, on: loop)
        let id = service.definition().id
        var replaced = ReplacedEntries()
        for place in Set([target.oldNode, target.server.node]).sorted() {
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

    /// A check of one server's node.
    func storedCheck(_ id: ByteString, on place: ByteString) throws(StateError) -> CheckDefinition?
    {
        try loop.replica.read { view throws(StateError) in
            try view.check(node: place, id: id)?.definition
        }
    }
}
