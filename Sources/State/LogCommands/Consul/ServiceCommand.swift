public import Bytes

/// Changes or moves what a program has registered at a server. From level 13 on.
///
/// A service can move to another server's node at any time. So the command names the service by its
/// ID and its machine, and the applier finds the node and decides the rights to what it finds.
///
/// ```
/// server count varint, for each: node, machine: byte strings; member 0/1
/// owner's machine, node, address: byte strings
/// acceptedAt zig-zag varint; delayed 0/1
/// action UInt8 (1 to 6, in the order of `Action`), then the case's values
/// ```
public struct ChangeService: Equatable, Sendable {
    public static let kind = CommandKind.changeService

    public enum Action: Equatable, Sendable {
        /// Chooses the service's node, and moves the owner's instance there if it is elsewhere.
        case register(ServiceRegistration)
        /// Succeeds without a change if the owner has no such service.
        case deregister(ByteString)
        /// Adds a check to the service that its `serviceID` names.
        case setCheck(CheckDefinition, ExistingCheck)
        /// Succeeds without a change if the owner has no such check.
        case removeCheck(ByteString)
        /// A heartbeat, of which only the ID, status, output and renewal count. It also moves the
        /// check's service away from a dead server.
        case updateCheck(CheckDefinition)
        /// Moves services from the first server to the others. One that cannot move stays.
        case rescue([StrandedService])
    }

    /// The server that accepted the change, or that a rescue empties.
    public var origin: ServicePlace
    /// The other servers, in the order in which they are searched and offered a service.
    public var others: [ServicePlace]
    public var owner: ServiceOwner
    /// When `origin` accepted the change, in milliseconds since 1970 by its clock.
    public var acceptedAtMilliseconds: Int64
    /// Whether the change has waited for a leader, and so gives way to a later registration or
    /// deregistration at another server.
    public var isDelayed: Bool
    public var action: Action

    public init(
        _ action: Action,
        of owner: ServiceOwner,
        at origin: ServicePlace,
        others: [ServicePlace],
        acceptedAtMilliseconds: Int64 = 0,
        isDelayed: Bool = false
    ) {
        self.action = action
        self.owner = owner
        self.origin = origin
        self.others = others
        self.acceptedAtMilliseconds = acceptedAtMilliseconds
        self.isDelayed = isDelayed
    }

    public var servers: [ServicePlace] { [origin] + others }
}

/// A server's node, as a place for services.
public struct ServicePlace: Equatable, Sendable {
    public var node: ByteString
    /// The server's machine: an address (its length in bytes, then the bytes), or a host name.
    public var machine: ByteString
    /// A server that has left Raft's membership may still have services, but gets no more.
    public var isMember: Bool

    public init(node: ByteString, machine: ByteString, isMember: Bool = true) {
        self.node = node
        self.machine = machine
        self.isMember = isMember
    }

    /// The form in which this node's services store a machine. The server's own machine is the
    /// usual case, and is stored as nil.
    public func storedMachine(_ machine: ByteString) -> ByteString? {
        machine == self.machine ? nil : machine
    }

    /// The machine that a service of this node stores as `stored`.
    public func machine(storedAs stored: ByteString?) -> ByteString { stored ?? machine }
}

/// Tells the instances with one ID apart.
public struct ServiceOwner: Equatable, Sendable {
    /// The machine that has registered the service.
    public var machine: ByteString
    /// The node on which the service was last seen, if any. It is searched first.
    public var node: ByteString
    /// The service's address, if it is known. Behind a proxy, all services have the same machine.
    public var address: ByteString

    public init(machine: ByteString, node: ByteString = "", address: ByteString = "") {
        self.machine = machine
        self.node = node
        self.address = address
    }
}

/// What becomes of a stored check when one with its ID is written.
public enum ExistingCheck: UInt8, Sendable {
    /// Only its status and output stay.
    case keepsResult = 1
    case stays = 2
    case isReplaced = 3
}

/// ```
/// node, service, check count varint, checks, ExistingCheck UInt8, replaces checks 0/1
/// ```
public struct ServiceRegistration: Equatable, Sendable {
    /// The node of the server that accepted the registration, in case the catalog lacks it.
    public var node: NodeDefinition
    public var service: ServiceDefinition
    public var checks: [CheckDefinition]
    public var existing: ExistingCheck
    /// Whether the service loses its other checks.
    public var replacesChecks: Bool

    public init(
        node: NodeDefinition,
        service: ServiceDefinition,
        checks: [CheckDefinition] = [],
        existing: ExistingCheck = .keepsResult,
        replacesChecks: Bool = false
    ) {
        self.node = node
        self.service = service
        self.checks = checks
        self.existing = existing
        self.replacesChecks = replacesChecks
    }
}

/// A service of a dead server. It stays if another machine has taken its ID meanwhile.
public struct StrandedService: Equatable, Sendable {
    public var id: ByteString
    public var machine: ByteString

    public init(id: ByteString, machine: ByteString) {
        self.id = id
        self.machine = machine
    }
}

extension ServiceDefinition {
    /// Field 20: the machine that registered the service; see `ServicePlace.storedMachine`.
    public var machine: ByteString? {
        get { optional[20] }
        set { optional[20] = newValue }
    }

    /// The definition for another server's node.
    public func moved(from old: ServicePlace, to new: ServicePlace) -> ServiceDefinition {
        var moved = self
        moved.machine = new.storedMachine(old.machine(storedAs: machine))
        return moved
    }
}

extension CheckDefinition {
    /// Field 20: the machine that registered the check; see `ServicePlace.storedMachine`.
    public var machine: ByteString? {
        get { optional[20] }
        set { optional[20] = newValue }
    }

    /// Field 24, from level 13 on: present if the result depends on the machine that runs the
    /// check. The rules need it because they do not read a check's `probe`.
    public var isBoundToMachine: Bool {
        get { optional[24] != nil }
        set { optional[24] = newValue ? "1" : nil }
    }

    /// The definition for another server's node.
    public func moved(from old: ServicePlace, to new: ServicePlace) -> CheckDefinition {
        var moved = self
        moved.node = new.node
        moved.machine = new.storedMachine(old.machine(storedAs: machine))
        return moved
    }
}
