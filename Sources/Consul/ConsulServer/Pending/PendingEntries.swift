import AgentAPI
import Bytes
import Clocks
import ConsulProtocol
import LogCommands

/// The changes to a server's services and checks that have not reached the catalog. Each table
/// holds the last change for an ID. Its keys are in lower case, because the catalog ignores case.
struct PendingEntries: Equatable, Sendable {
    struct Entry<Value: Equatable & Sendable>: Equatable, Sendable {
        let id: ByteString
        /// The service or check; nil if it was deregistered.
        var value: Value?
        /// The secret of the client's token. Its rights are checked again once there is a cluster.
        let secret: ByteString
        /// When a service was registered or deregistered, or a check deregistered; 0 if unknown.
        var acceptedAt = WallTime.zero
    }

    /// The last heartbeat of a TTL check.
    struct Heartbeat: Equatable, Sendable {
        let status: CheckStatus
        let output: ByteString
        /// When the TTL expires, in milliseconds since 1970.
        let expiresAt: WallTime

        func result(at now: WallTime) -> (status: CheckStatus, output: ByteString) {
            now < expiresAt ? (status, output) : (.critical, "TTL expired")
        }
    }

    /// Who makes a change.
    struct Author {
        let secret: ByteString
        /// See `ServicePlace.storedMachine`.
        let machine: ByteString?
    }

    var services: [ByteString: Entry<ServiceDefinition>] = [:]
    var checks: [ByteString: Entry<CheckDefinition>] = [:]
    var heartbeats: [ByteString: Entry<Heartbeat>] = [:]

    var isEmpty: Bool { services.isEmpty && checks.isEmpty && heartbeats.isEmpty }

    /// Whether the change affects a pending service or check, and so must not overtake its entry.
    func concern(_ change: AgentChange) -> Bool {
        let (service, named) = change.subjects
        let key = service.lowercased
        if services[key] != nil { return true }
        if !key.bytes.isEmpty, checks.values.contains(where: { $0.value?.serviceID == service }) {
            return true
        }
        return named.contains { checks[$0.lowercased] != nil || heartbeats[$0.lowercased] != nil }
    }

    /// Drops the entries that are still the same as in `earlier`.
    mutating func subtract(_ earlier: PendingEntries) {
        services = services.filter { earlier.services[$0.key] != $0.value }
        checks = checks.filter { earlier.checks[$0.key] != $0.value }
        heartbeats = heartbeats.filter { earlier.heartbeats[$0.key] != $0.value }
    }

    // MARK: Changes

    /// - Parameter store: the catalog with these entries applied to it.
    mutating func apply<Store: AgentStore>(
        _ change: AgentChange,
        by author: Author,
        in store: Store
    ) throws(Store.Failure) {
        switch change {
        case .registerService(let body, let replacesChecks, _):
            var service = body.definition().withTaggedAddresses
            service.machine = author.machine
            let named = body.namedChecks(of: service.id)
            if replacesChecks { try removeChecks(of: service.id, by: author, in: store) }
            set(service, id: service.id, by: author, at: store.wallTime)
            for check in named { try register(check, of: service, by: author, in: store) }
        case .registerCheck(let body, let service, _):
            try register(body, of: service?.definition, by: author, in: store)
        case .deregisterService(let service):
            try removeChecks(of: service.definition.id, by: author, in: store)
            set(nil, id: service.definition.id, by: author, at: store.wallTime)
        case .deregisterCheck(let check): remove(check: check.id, by: author, at: store.wallTime)
        case .updateCheck(var check, let status, let output):
            (check.status, check.output) = (status, output)
            renew(check, by: author, now: store.wallTime)
        case .maintenance(let check, let isEnabled):
            guard try isEnabled != (store.check(check.id)?.node == store.node) else { return }
            guard isEnabled else { return remove(check: check.id, by: author, at: store.wallTime) }
            checks[check.id.lowercased] = Entry(id: check.id, value: check, secret: author.secret)
        }
    }

    private mutating func set(
        _ service: ServiceDefinition?,
        id: ByteString,
        by author: Author,
        at now: WallTime
    ) {
        services[id.lowercased] = Entry(
            id: id,
            value: service,
            secret: author.secret,
            acceptedAt: now
        )
    }

    private mutating func register<Store: AgentStore>(
        _ body: CheckBody,
        of service: ServiceDefinition?,
        by author: Author,
        in store: Store
    ) throws(Store.Failure) {
        let old = try store.check(body.id)
        var check = AgentCheckDefinition.make(body, on: store.node, old: old, limits: store.limits)
        check.machine = service.map(\.machine) ?? author.machine
        checks[check.id.lowercased] = Entry(id: check.id, value: check, secret: author.secret)
        heartbeats[check.id.lowercased] = nil
        if check.ttlMilliseconds > 0 { renew(check, by: author, now: store.wallTime) }
    }

    private mutating func renew(_ check: CheckDefinition, by author: Author, now: WallTime) {
        let heartbeat = Heartbeat(
            status: check.status,
            output: check.output,
            expiresAt: now + Milliseconds(check.ttlMilliseconds)
        )
        heartbeats[check.id.lowercased] = Entry(
            id: check.id,
            value: heartbeat,
            secret: author.secret
        )
    }

    private mutating func remove(check id: ByteString, by author: Author, at now: WallTime) {
        checks[id.lowercased] = Entry(id: id, value: nil, secret: author.secret, acceptedAt: now)
        heartbeats[id.lowercased] = nil
    }

    private mutating func removeChecks<Store: AgentStore>(
        of service: ByteString,
        by author: Author,
        in store: Store
    ) throws(Store.Failure) {
        for check in try store.checks(on: store.node, of: [service])
        where check.serviceID == service {
            remove(check: check.id, by: author, at: store.wallTime)
        }
    }

    /// The check with its last heartbeat.
    func current(_ check: CheckDefinition, at now: WallTime) -> CheckDefinition {
        guard !heartbeats.isEmpty, let heartbeat = heartbeats[check.id.lowercased]?.value else {
            return check
        }
        var check = check
        (check.status, check.output) = heartbeat.result(at: now)
        return check
    }
}

extension AgentChange {
    /// The IDs of the affected service and checks. The service's ID is empty for a node's check.
    fileprivate var subjects: (service: ByteString, checks: [ByteString]) {
        switch self {
        case .registerService(let body, _, _):
            let id = body.definition().id
            return (id, body.namedChecks(of: id).map(\.id))
        case .registerCheck(let body, _, _): return (body.serviceID, [body.id])
        case .deregisterService(let service): return (service.definition.id, [])
        case .deregisterCheck(let check), .updateCheck(let check, _, _), .maintenance(let check, _):
            return (check.serviceID, [check.id])
        }
    }

    /// Whether the change concerns this node, and not a service or check of another server.
    func isOf(node: ByteString) -> Bool {
        switch self {
        case .registerService, .registerCheck(_, nil, _): true
        case .registerCheck(_, let service?, _), .deregisterService(let service):
            service.node == node
        case .deregisterCheck(let check), .updateCheck(let check, _, _), .maintenance(let check, _):
            check.node == node
        }
    }
}
