import Bytes
import Commands
import ConsulProtocol

/// The time in milliseconds.
struct Moment: Equatable, Sendable {
    /// Continues while the machine sleeps.
    var monotonic: Int64
    /// Since 1970.
    var wall: Int64
}

/// A service of this machine.
struct LocalService: LocalEntry, Equatable {
    var definition: ServiceDefinition
    /// The secret that its catalog entries are written with; "": the agent's default.
    var token: ByteString = ""
    /// From the configuration, and therefore not stored.
    var isConfigured = false
    /// Whether the catalog has it as it is.
    var isInSync = false
    /// Grows with each change.
    var revision = 0
}

/// A health check of this machine.
struct LocalCheck: LocalEntry, Equatable {
    /// Its status and output are the current ones.
    var definition: CheckDefinition
    var probe: CheckProbe
    var token: ByteString = ""
    var isConfigured = false
    var isInSync = false
    var revision = 0
    /// When a TTL check becomes critical; monotonic, as all times here.
    var expiresAt: Int64?
    var criticalSince: Int64?
    /// When a changed output is written to the catalog, if the status does not change before.
    var outputDueAt: Int64?
    /// Until when the stored state of a TTL check counts.
    var storedUntil: Int64 = 0
}

/// Services and checks that this machine's programs registered: what the catalog has to say of this
/// node. Decides nothing about files, servers or timers; every change returns the files to write.
struct LocalState {
    let node: ByteString
    let limits: AgentLimits
    /// The kernel's random ID of this boot.
    let boot: String
    let random: () -> UInt64

    var services = EntryTable<LocalService>()
    var checks: CheckTable
    /// What the catalog may still have, with the token to remove it.
    var removedServices: [ByteString: ByteString] = [:]
    var removedChecks: [ByteString: ByteString] = [:]
    /// Nil until the first comparison, if no earlier process has stored them.
    var owned: OwnedEntries? { didSet { isOwnedStored = false } }
    private var isOwnedStored = true
    /// Whether the catalog has the node itself, alive.
    var isNodeInSync = false
    /// Whether a stored file could not be read. What the catalog has beyond this state may then be
    /// right, and is left alone.
    var isIncomplete = false
    /// Checks that came, went or were defined anew since `takeRedefinedChecks`.
    private var redefinedChecks: Set<ByteString> = []
    private var revision = 0
    /// Results from before the agent's start, until their checks are there.
    private var memories: [ByteString: CheckMemory] = [:]

    init(
        node: ByteString,
        limits: AgentLimits = AgentLimits(),
        boot: String = "",
        random: @escaping () -> UInt64 = { 0 }
    ) {
        self.node = node
        self.limits = limits
        self.boot = boot
        self.random = random
        checks = CheckTable(node: node)
    }

    mutating func nextRevision() -> Int {
        revision += 1
        return revision
    }

    /// The file of `owned`, once after each change.
    mutating func takeOwnedChange() -> [FileChange] {
        guard !isOwnedStored, let owned else { return [] }
        isOwnedStored = true
        return [FileChange(owned)]
    }

    mutating func takeRedefinedChecks() -> Set<ByteString> {
        defer { redefinedChecks = [] }
        return redefinedChecks
    }

    /// Sorted by ID.
    var sortedServices: [LocalService] { services.sorted(services.all.keys) }

    // MARK: Services

    /// - Parameter replacesChecks: removes the service's checks that are not among `given`.
    mutating func register(
        _ service: LocalService,
        _ given: [LocalCheck] = [],
        replacesChecks: Bool = false,
        now: Moment
    ) -> [FileChange] {
        let id = service.definition.id
        var service = service
        service.revision = nextRevision()
        if let old = services[id], old.definition == service.definition {
            service.isInSync = old.isInSync
        }
        services[id] = service
        checks.touch(id)
        removedServices[id] = nil
        if service.isConfigured { owned?.services.insert(id) }
        var changes: [FileChange] = [
            service.isConfigured ? .removed(service: id) : FileChange(service)
        ]
        if replacesChecks {
            let kept = Set(given.map(\.definition.id))
            for check in checks.of(service: id) where !kept.contains(check.definition.id) {
                changes += deregisterCheck(check.definition.id, now: now)
            }
        }
        for check in given { changes += register(check, now: now) }
        describeChecks(of: service.definition)
        return changes + refreshAliases(now: now)
    }

    /// A check repeats the name and the tags of its service.
    private mutating func describeChecks(of service: ServiceDefinition) {
        for var check in checks.of(service: service.id) {
            let isSame =
                check.definition.serviceName == service.name
                && check.definition.serviceTags ?? [] == service.tags ?? []
            if isSame { continue }
            check.definition.serviceName = service.name
            check.definition.serviceTags = service.tags
            check.isInSync = false
            check.revision = nextRevision()
            checks[check.definition.id] = check
        }
    }

    /// Removes a service with its checks. Nothing happens if there is none.
    mutating func deregisterService(_ id: ByteString, now: Moment) -> [FileChange] {
        guard let service = services[id] else { return [] }
        services[id] = nil
        removedServices[id] = service.token
        owned?.services.insert(id)
        checks.touch(id)
        var changes = [FileChange.removed(service: id)]
        for check in checks.of(service: id) {
            // The catalog removes them with the service.
            checks[check.definition.id] = nil
            redefinedChecks.insert(check.definition.id)
            owned?.checks.insert(check.definition.id)
            changes += FileChange.removed(check: check.definition.id)
        }
        return changes + refreshAliases(now: now)
    }

    // MARK: Checks

    /// A check that exists keeps its status and output.
    mutating func register(_ given: LocalCheck, now: Moment) -> [FileChange] {
        var check = given
        let id = check.definition.id
        check.definition.node = node
        check.revision = nextRevision()
        if let service = services[check.definition.serviceID] {
            check.definition.serviceName = service.definition.name
            check.definition.serviceTags = service.definition.tags
        }
        if let old = checks[id] {
            check.definition.status = old.definition.status
            check.definition.output = old.definition.output
            check.criticalSince = old.criticalSince
            check.outputDueAt = old.outputDueAt
            check.isInSync = old.isInSync && old.definition == check.definition
        } else if let memory = memories.removeValue(forKey: id),
            memory.holds(for: check.definition, boot: boot, now: now)
        {
            check.definition.status = memory.status
            check.definition.output = memory.output
        }
        if check.definition.status == .critical, check.criticalSince == nil {
            check.criticalSince = now.monotonic
        }
        let ttl = check.definition.ttlMilliseconds
        check.expiresAt = ttl > 0 ? now.monotonic + ttl : nil
        let memory = CheckMemory(check, boot: boot, now: now)
        check.storedUntil = memory.expires
        checks[id] = check
        removedChecks[id] = nil
        if check.isConfigured { owned?.checks.insert(id) }
        redefinedChecks.insert(id)
        if check.isAlias(on: node) { checks.touch(check.probe.aliasService) }
        let changes = check.isConfigured ? FileChange.removed(check: id) : [FileChange(check)]
        return changes + [FileChange(memory)] + refreshAliases(now: now)
    }

    mutating func deregisterCheck(_ id: ByteString, now: Moment) -> [FileChange] {
        guard let check = checks[id] else { return [] }
        checks[id] = nil
        removedChecks[id] = check.token
        owned?.checks.insert(id)
        redefinedChecks.insert(id)
        return FileChange.removed(check: id) + refreshAliases(now: now)
    }

    // MARK: Start and configuration

    /// Takes over what an earlier process stored, and the definitions of the configuration.
    mutating func restore(
        _ stored: StoredState,
        _ configuredServices: [LocalService],
        _ configuredChecks: [LocalCheck],
        now: Moment
    ) -> [FileChange] {
        isIncomplete = !stored.damaged.isEmpty
        memories = stored.memories
        owned = stored.owned
        for service in stored.services { _ = register(service, now: now) }
        var changes: [FileChange] = []
        for check in stored.checks where hasService(of: check) {
            // The definition is there as it is; the result counts anew from now on.
            changes += register(check, now: now).filter { !$0.isDurable }
        }
        changes += configure(configuredServices, configuredChecks, now: now)
        // What is left belongs to no check.
        let leftovers = memories.keys.map { FileChange.removed(memory: $0) }
        memories = [:]
        return stored.changes + changes + leftovers
    }

    /// Replaces the definitions of the configuration.
    mutating func configure(
        _ newServices: [LocalService],
        _ newChecks: [LocalCheck],
        now: Moment
    ) -> [FileChange] {
        var changes: [FileChange] = []
        let serviceIDs = Set(newServices.map(\.definition.id))
        for service in sortedServices
        where service.isConfigured && !serviceIDs.contains(service.definition.id) {
            changes += deregisterService(service.definition.id, now: now)
        }
        let checkIDs = Set(newChecks.map(\.definition.id))
        for check in checks.sorted
        where check.isConfigured && !checkIDs.contains(check.definition.id) {
            changes += deregisterCheck(check.definition.id, now: now)
        }
        for service in newServices { changes += register(service, now: now) }
        for check in newChecks where hasService(of: check) {
            changes += register(check, now: now)
        }
        return changes
    }

    /// The catalog refuses the check of a service that does not exist.
    private func hasService(of check: LocalCheck) -> Bool {
        let id = check.definition.serviceID
        return id.bytes.isEmpty || services[id] != nil
    }
}
