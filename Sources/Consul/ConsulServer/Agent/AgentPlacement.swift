import AgentAPI
package import Bytes
import Clocks
import ConsulProtocol
import IPAddresses
import Listeners
package import LogCommands
package import NIOCore
package import Replica
package import StateMachine

/// Decides which server's node an agent call refers to. Behind a load balancer, the calls of one
/// program can reach any server.
///
/// A service belongs to the node of the server that registered it, and stores the address of the
/// program's machine. A later call with its ID, at any server, refers first to the service from the
/// caller's machine.
///
/// When a server dies, the leader moves each of its services to a living server, together with the
/// checks. If the program ran on the dead server's machine, the service moves only with the
/// program's next heartbeat or registration. The rules of `ChangeService` choose the nodes.
enum AgentPlacement {
    // MARK: Calls with an ID

    /// The service that the client means by this ID, if there is one.
    static func service(
        _ id: ByteString,
        for client: ClientAddress,
        onlyOf owner: ByteString? = nil,
        on loop: ConsulLoop
    ) throws(StateError) -> ServiceRecord? {
        try resolve(for: client, onlyOf: owner, on: loop, machine: \.definition.machine) {
            node throws(StateError) -> ServiceRecord? in
            try loop.replica.read { view throws(StateError) in try service(id, on: node, in: view) }
        }
    }

    /// The service of one server's node. The catalog compares IDs without regard to case, the agent
    /// does not.
    static func service(
        _ id: ByteString,
        on node: ByteString,
        in view: borrowing StateView
    ) throws(StateError) -> ServiceRecord? {
        if id == AgentHandler.ownService { return nil }
        let found = try view.service(node: node, id: id)
        return found?.definition.id == id ? found : nil
    }

    /// The check that the client means by this ID, if there is one.
    static func check(
        _ id: ByteString,
        for client: ClientAddress,
        onlyOf owner: ByteString? = nil,
        on loop: ConsulLoop
    ) throws(StateError) -> CheckRecord? {
        try resolve(for: client, onlyOf: owner, on: loop, machine: \.definition.machine) {
            node throws(StateError) -> CheckRecord? in
            try loop.replica.read { view throws(StateError) in try view.check(node: node, id: id) }
        }
    }

    /// Prefers the record that the client's machine has registered to the one at this server.
    /// - Parameters:
    ///   - owner: the only machine whose record counts, if any; see `Request.owner`.
    ///   - record: looks the ID up on one node.
    private static func resolve<Record>(
        for client: ClientAddress,
        onlyOf owner: ByteString?,
        on loop: ConsulLoop,
        machine stored: (Record) -> ByteString?,
        record: (_ node: ByteString) throws(StateError) -> Record?
    ) throws(StateError) -> Record? {
        let here = try record(loop.place.node)
        let machine = owner ?? loop.machine(of: client)
        if let here, stored(here) == loop.place.storedMachine(machine) { return here }
        for server in try others(on: loop) {
            guard let there = try record(server.node),
                stored(there) == server.storedMachine(machine)
            else {
                continue
            }
            return there
        }
        return owner == nil ? here : nil
    }

    /// The owner of a service that a call has found.
    static func owner(of service: ServiceRecord, on loop: ConsulLoop) throws(StateError)
        -> ServiceOwner
    {
        let machine = try machine(storedAs: service.definition.machine, at: service.node, on: loop)
        let address = service.definition.address
        return ServiceOwner(machine: machine, node: service.node, address: address)
    }

    /// The owner of a check is that of its service, if it has one.
    static func owner(of check: CheckDefinition, on loop: ConsulLoop) throws(StateError)
        -> ServiceOwner
    {
        if let service = try service(of: check, on: loop) {
            return try owner(of: service, on: loop)
        }
        let machine = try machine(storedAs: check.machine, at: check.node, on: loop)
        return ServiceOwner(machine: machine, node: check.node)
    }

    private static func service(of check: CheckDefinition, on loop: ConsulLoop) throws(StateError)
        -> ServiceRecord?
    {
        if check.serviceID.bytes.isEmpty { return nil }
        return try loop.replica.read { view throws(StateError) in
            try view.service(node: check.node, id: check.serviceID)
        }
    }

    private static func machine(
        storedAs stored: ByteString?,
        at node: ByteString,
        on loop: ConsulLoop
    )
        throws(StateError) -> ByteString
    {
        if let stored { return stored }
        if node.equalsIgnoringCase(loop.place.node) { return loop.place.machine }
        return try others(on: loop).first { $0.node.equalsIgnoringCase(node) }?.machine ?? ""
    }

    /// Whether the client's machine has lately lost its service or check, and has now found another
    /// machine's. Other clients may change that one, as operators do.
    static func isStray(_ change: AgentChange, client: ClientAddress, on loop: ConsulLoop)
        throws(StateError) -> Bool
    {
        let (found, items): (ServiceOwner, [Deregistered])
        if case .maintenance(let check, _) = change, check.serviceID.bytes.isEmpty { return false }
        switch change {
        case .deregisterService(let service), .registerCheck(_, let service?, _):
            (found, items) = (try owner(of: service, on: loop), [.service(service.definition.id)])
        case .deregisterCheck(let check), .updateCheck(let check, _, _), .maintenance(let check, _):
            found = try owner(of: check, on: loop)
            items = [.check(check.id), .service(check.serviceID)]
        case .registerService, .registerCheck(_, nil, _): return false
        }
        let machine = loop.machine(of: client)
        guard found.machine != machine, loop.level >= .thirteen else { return false }
        let homes = try ([loop.place.forServices] + others(on: loop)).filter {
            $0.machine == machine
        }
        let names = [machine] + homes.map { Deregistered.machine(ofNode: $0.node) }
        let now = loop.replica.clock.wall().millisecondsSince1970
        return try loop.replica.read { view throws(StateError) -> Bool in
            for item in items {
                for name in names
                where try view.remembers(item, of: name, unlike: found.address, at: now) {
                    return true
                }
            }
            return false
        }
    }

    /// The other servers that may have services. Those of a member that has left Raft's membership
    /// move only afterwards, so it counts too, unless an agent has taken its name.
    static func others(on loop: ConsulLoop) throws(StateError) -> [ServicePlace] {
        try loop.replica.read { view throws(StateError) -> [ServicePlace] in
            var places = loop.otherPlaces.map(\.forServices)
            for member in try view.members where !member.name.bytes.isEmpty {
                guard !member.name.equalsIgnoringCase(loop.place.node),
                    !places.contains(where: { $0.node.equalsIgnoringCase(member.name) }),
                    try AgentMembership.agent(member.name, in: view) == nil
                else { continue }
                var place = ServerPlace(member).forServices
                place.isMember = false
                places.append(place)
            }
            return places
        }
    }

    // MARK: Registrations

    /// Where the registration would put its service, if it were applied to the present state.
    static func target(
        for body: ServiceBody,
        client: ClientAddress,
        on loop: ConsulLoop
    ) throws(StateError) -> ServiceTarget {
        let others = try others(on: loop)
        return try loop.replica.read { view throws(StateError) in
            try view.target(
                for: body.definition(),
                of: loop.machine(of: client),
                isBound: body.checks.contains { $0.probe.looksAtMachine },
                at: loop.place.forServices,
                others: others
            )
        }
    }

    /// Whether the ID is taken here, while a server that could have the service is not in the
    /// catalog yet: a registration might replace another machine's service.
    static func lacksServers(for id: ByteString, on loop: ConsulLoop) throws(StateError) -> Bool {
        guard loop.status.servers.count > 1 else { return false }
        return try loop.replica.read { view throws(StateError) -> Bool in
            guard try view.service(node: loop.place.node, id: id) != nil else { return false }
            for server in loop.otherPlaces
            where try view.check(node: server.node, id: CheckDefinition.ofAgent) == nil {
                return true
            }
            return false
        }
    }

    /// Whether the change concerns this server's node, and a program on this server's machine.
    static func isOfOwnMachine(
        _ change: AgentChange,
        client: ClientAddress,
        on loop: ConsulLoop
    ) throws(StateError) -> Bool {
        let own = loop.place
        guard change.isOf(node: own.node) else { return false }
        switch change {
        case .registerService(let body, _, _):
            let target = try target(for: body, client: client, on: loop)
            guard target.place == own.forServices, target.source == nil,
                own.isOwn(own.storedMachine(loop.machine(of: client)))
            else { return false }
            // A new service could replace another machine's, of which this server has not heard.
            let old = try service(body.definition().id, for: client, on: loop)
            return old?.node == own.node && own.isOwn(old?.definition.machine)
        case .registerCheck(_, nil, _):
            return own.isOwn(own.storedMachine(loop.machine(of: client)))
        case .registerCheck(_, let service?, _), .deregisterService(let service):
            return own.isOwn(service.definition.machine)
        case .deregisterCheck(let check), .updateCheck(let check, _, _):
            return own.isOwn(check.machine)
        case .maintenance(let check, _):
            return own.isOwn(
                try service(check.serviceID, for: client, on: loop)?.definition.machine
            )
        }
    }

    // MARK: Heartbeats

    /// The check's service and its next node, if a heartbeat moves it away from a dead server.
    static func rescue(of check: CheckDefinition, on loop: ConsulLoop) throws(StateError)
        -> (service: MovableService, from: ServicePlace)?
    {
        guard check.node != loop.place.node, !check.serviceID.bytes.isEmpty else { return nil }
        let isAlive = try loop.replica.read { view throws(StateError) in
            try view.isAlive(server: check.node)
        }
        if isAlive { return nil }
        let others = try others(on: loop)
        guard let old = others.first(where: { $0.node == check.node }),
            let service = try service(of: check, on: loop)
        else { return nil }
        let movable = try loop.replica.read { view throws(StateError) -> MovableService? in
            let places = [loop.place.forServices] + others
            guard let refuge = try view.refuge(for: service, among: places) else { return nil }
            return MovableService(
                service: service,
                checks: try view.checks(of: service),
                refuge: refuge
            )
        }
        return movable.map { ($0, old) }
    }
}

/// A service of a dead server that another server can take.
package struct MovableService {
    package let service: ServiceRecord
    package let checks: [CheckRecord]
    let refuge: ServicePlace

    /// Whether its new server has to run checks for it.
    package var hasProbes: Bool { checks.contains { $0.definition.probe != nil } }
}

/// A server, as a place for services.
package struct ServerPlace: Equatable, Sendable {
    /// The name of the server's catalog node.
    package let node: ByteString
    /// The server's machine: an address as in `ClientAddress.machine`, or a host name.
    let machine: ByteString
    /// The machine's addresses, if `machine` is a host name. Services store such an address as it
    /// is, so that every server finds them without a lookup.
    private let addresses: [ByteString]

    package init(_ server: ReplicaStatus.Server) {
        self.init(node: server.name, host: Self.host(in: server.address))
    }

    fileprivate init(_ member: MemberRecord) {
        self.init(node: member.name.text, host: Self.host(in: member.address.text))
    }

    init(node: String, host: String, addresses: [String] = []) {
        self.node = ByteString(node)
        let address = ClientAddress(text: host, port: nil).machine
        machine = address ?? ByteString(host)
        self.addresses =
            address == nil
            ? addresses.compactMap { ClientAddress(text: $0, port: nil).machine } : []
    }

    /// The server's place with the addresses of its host name, or without any if it has none.
    package static func lookingUp(_ server: ReplicaStatus.Server, on loop: any EventLoop) async
        -> ServerPlace
    {
        let host = host(in: server.address)
        let found = try? await RemoteHost.lookUp(host, on: loop).get()
        return ServerPlace(node: server.name, host: host, addresses: found?.addresses ?? [])
    }

    private static func host(in address: String) -> String { HostPort(address)?.host ?? address }

    /// Whether the machine that a service of this node stores is the server's own.
    func isOwn(_ stored: ByteString?) -> Bool { stored.map(addresses.contains) ?? true }

    /// The forms in which programs on the server's machine can be known.
    var ownMachines: [ByteString] { [machine] + addresses }

    package var forServices: ServicePlace { ServicePlace(node: node, machine: machine) }

    func storedMachine(_ machine: ByteString) -> ByteString? { forServices.storedMachine(machine) }

    /// The services that leave this server when it is dead. One whose program ran on its machine
    /// stays, unless another server runs on that machine.
    package func movableServices(to others: [ServicePlace], in view: borrowing StateView)
        throws(StateError) -> [MovableService]
    {
        let isMachineAlive = others.contains { $0.machine == machine }
        var movable: [MovableService] = []
        let services = try view.services(node: node)
        let all = try view.checks(node: node, services: services.map(\.definition.id))
        for service in services where service.definition.id != AgentHandler.ownService {
            let checks = all.of(service: service.definition.id)
            guard isMachineAlive || !isOwn(service.definition.machine),
                !checks.contains(where: \.definition.looksAtMachine),
                let refuge = try view.refuge(for: service, among: others)
            else { continue }
            movable.append(MovableService(service: service, checks: checks, refuge: refuge))
        }
        return movable
    }
}

extension ClientAddress {
    /// The address without its port: its length in bytes, then the bytes; nil for `none`.
    var machine: ByteString? {
        guard let ip else { return nil }
        var writer = ByteWriter(reserving: 17)
        writer.integer(UInt8(ip.bitWidth / 8))
        ip.encode(into: &writer)
        return ByteString(writer.bytes)
    }

    /// Whether this is 127.0.0.1 or ::1, the usual source address of programs on this machine.
    package var isLoopback: Bool {
        ip == .v4(0x7f00_0001) || ip == .v6(high: 0, low: 1)
    }
}
