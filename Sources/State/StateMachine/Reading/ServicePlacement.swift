public import Bytes
public import LogCommands

/// A service on a server's node.
public struct PlacedService: Sendable {
    public let place: ServicePlace
    public let record: ServiceRecord

    public var machine: ByteString { place.machine(storedAs: record.definition.machine) }
}

/// A check on a server's node.
public struct PlacedCheck: Sendable {
    public let place: ServicePlace
    public let record: CheckRecord
    /// Nil for a check of the node itself.
    public let service: PlacedService?
}

/// Where a registration puts its service.
public struct ServiceTarget: Sendable {
    public let place: ServicePlace
    /// The instance that must move there first, if any.
    public var source: PlacedService?
}

/// Finds the services that programs have registered at servers, and chooses their nodes. The rules
/// of `ChangeService` decide by these functions; a front end uses them to check rights early.
extension StateView {
    /// Whether a server is alive, as the leader sees it.
    public func isAlive(server node: ByteString) throws(StateError) -> Bool {
        let check = try check(node: node, id: CheckDefinition.ofAgent)
        return check.map { $0.definition.status != .critical } ?? false
    }

    // MARK: Finding

    /// The owner's service with this ID, wherever it is now.
    public func service(_ id: ByteString, of owner: ServiceOwner, among servers: [ServicePlace])
        throws(StateError) -> PlacedService?
    {
        for place in owner.searchOrder(of: servers) {
            if let found = try service(id, of: owner, at: place) { return found }
        }
        return nil
    }

    /// The check with this ID of one of the owner's services, or else of the node on which it was
    /// last seen. A node's own check never moves.
    public func check(_ id: ByteString, of owner: ServiceOwner, among servers: [ServicePlace])
        throws(StateError) -> PlacedCheck?
    {
        for place in owner.searchOrder(of: servers) {
            guard let found = try check(node: place.node, id: id) else { continue }
            let serviceID = found.definition.serviceID
            if serviceID.bytes.isEmpty {
                guard owner.wasSeen(at: place) else { continue }
                return PlacedCheck(place: place, record: found, service: nil)
            }
            guard let service = try service(serviceID, of: owner, at: place) else { continue }
            return PlacedCheck(place: place, record: found, service: service)
        }
        return nil
    }

    private func service(_ id: ByteString, of owner: ServiceOwner, at place: ServicePlace)
        throws(StateError) -> PlacedService?
    {
        guard let found = try service(node: place.node, id: id),
            found.definition.machine == place.storedMachine(owner.machine)
        else { return nil }
        let address = found.definition.address
        let fits = address.bytes.isEmpty || owner.address.bytes.isEmpty || address == owner.address
        return fits || owner.wasSeen(at: place) ? PlacedService(place: place, record: found) : nil
    }

    // MARK: Choosing

    /// Chooses the node for a registration at `origin`. A service stays where its machine has
    /// registered it, unless that server is dead or the program runs on the machine of `origin`.
    /// - Parameter isBound: whether one of the new checks must run at `origin`.
    public func target(
        for service: ServiceDefinition,
        of machine: ByteString,
        isBound: Bool,
        at origin: ServicePlace,
        others: [ServicePlace]
    ) throws(StateError) -> ServiceTarget {
        let here = ServiceTarget(place: origin)
        guard !others.isEmpty else { return here }
        let taken = try self.service(node: origin.node, id: service.id)?.definition
        if let taken {
            let hasAddress = !taken.address.bytes.isEmpty && taken.address == service.address
            if hasAddress || taken.machine == origin.storedMachine(machine) { return here }
        }
        let owner = ServiceOwner(machine: machine, address: service.address)
        let known = try self.service(service.id, of: owner, among: others)
        let isHome = machine == origin.machine && known?.place.machine != machine
        if let known, !isBound, taken != nil || !isHome, try isAlive(server: known.place.node) {
            return ServiceTarget(place: known.place)
        }
        guard taken != nil else { return ServiceTarget(place: origin, source: known) }
        // Another machine's service has this ID here, so try the other servers. If the ID is taken
        // everywhere, replace that service, as a Consul agent would.
        for place in isBound ? [] : others where try hasRoom(for: service.id, at: place) {
            return ServiceTarget(place: place, source: known)
        }
        return here
    }

    /// The first server that is alive, and has neither the service's ID nor that of one of its
    /// checks.
    public func refuge(for service: ServiceRecord, among servers: [ServicePlace])
        throws(StateError) -> ServicePlace?
    {
        for place in servers where try hasRoom(for: service.definition.id, at: place) {
            if try takenCheck(of: service, at: place) == nil { return place }
        }
        return nil
    }

    private func hasRoom(for id: ByteString, at place: ServicePlace) throws(StateError) -> Bool {
        guard place.isMember, try isAlive(server: place.node) else { return false }
        return try service(node: place.node, id: id) == nil
    }

    /// A check of the service whose ID another node has too.
    func takenCheck(of service: ServiceRecord, at place: ServicePlace) throws(StateError)
        -> CheckRecord?
    {
        try firstCheck(of: service.definition.id, on: service.node) { own throws(StateError) in
            try check(node: place.node, id: own.id) != nil
        }
    }

    /// Searches a service's checks in portions.
    func firstCheck(
        of service: ByteString,
        on node: ByteString,
        where matches: (CheckDefinition) throws(StateError) -> Bool
    ) throws(StateError) -> CheckRecord? {
        var checks = try CheckPortions(node: node, services: [service], in: self)
        checks.begin(service: service, in: tables)
        while let check = try checks.next(in: self) {
            if try matches(check.definition) { return check }
        }
        return nil
    }
}

extension ServiceOwner {
    fileprivate func wasSeen(at place: ServicePlace) -> Bool { place.node.equalsIgnoringCase(node) }

    fileprivate func searchOrder(of servers: [ServicePlace]) -> [ServicePlace] {
        servers.filter(wasSeen) + servers.filter { !wasSeen(at: $0) }
    }
}
