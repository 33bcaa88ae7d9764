import Bytes
import Commands
import DNSProtocol
import Logging
import Replica
import StateMachine

/// A server's catalog, as far as the token of DNS may read it. Reads are cached until the catalog
/// or the token's rights change.
///
/// A result that took long to read is also used for some time after a change of the catalog.
/// Otherwise queries for a large service that changes all the time could keep the event loop busy.
final class StateCatalog {
    private let replica: ReplicaHandle
    private let settings: DNSSettings
    private let logger: Logger
    /// `ReplicaHandle.stateGeneration` of the cached results.
    private var generation: UInt64 = 0
    private var services: [ByteString: Remembered<CatalogAnswer>] = [:]
    private var byteCount = 0
    /// All addresses that have a name.
    private var owners: Remembered<[Address: DomainName]>?

    private struct Remembered<Value> {
        let value: Value
        /// The indexes of the last changes that could affect it.
        let indexes: (UInt64, UInt64)
        /// Until when it is used regardless of changes (microseconds).
        let toldUntil: Int64
        let byteCount: Int

        func holds(_ indexes: (UInt64, UInt64), _ now: Int64) -> Bool {
            self.indexes == indexes || now < toldUntil
        }
    }

    init(_ replica: ReplicaHandle, _ settings: DNSSettings, logger: Logger) {
        self.replica = replica
        self.settings = settings
        self.logger = logger
    }

    /// False while the state is corrupt, or older than Consul's `max_stale`.
    var isServing: Bool {
        let status = replica.status
        guard status.notServingReason == nil else { return false }
        return status.lastContactMilliseconds <= settings.staleMillisecondsMax ?? .max
    }

    func answer(to question: CatalogQuestion) -> CatalogAnswer {
        do {
            try replica.begin()
            defer { replica.end() }
            return try replica.read { view throws(StateError) in try answer(to: question, view) }
        } catch {
            logger.error("DNS lookup failed", metadata: ["error": "\(error)"])
            return .failure
        }
    }

    private func answer(
        to question: CatalogQuestion,
        _ view: borrowing StateView
    ) throws(StateError) -> CatalogAnswer {
        // A repaired state may have the same indexes.
        if generation != replica.stateGeneration {
            generation = replica.stateGeneration
            forgetAll()
        }
        guard let seesAll = try seesAll(view) else { return .failure }
        guard seesAll else { return .nothing }
        switch question {
        case .node(let name): return try view.node(name).map { .node($0.definition) } ?? .nothing
        case .service(let name): return try instances(of: name, view)
        case .owner(let address): return try owner(of: address, view)
        }
    }

    /// Nil: the token is unknown.
    private func seesAll(_ view: borrowing StateView) throws(StateError) -> Bool? {
        let access = settings.access
        guard access.isEnabled else { return true }
        let isAnonymous = access.secret.bytes.isEmpty
        let token =
            isAnonymous
            ? try view.token(accessor: TokenDefinition.anonymous)
            : try view.token(secret: access.secret)
        guard isAnonymous || token != nil else { return nil }
        return access.allowsByDefault || token?.isManagement == true
    }

    private func forgetAll() {
        forgetServices()
        owners = nil
    }

    private func forgetServices() {
        services = [:]
        byteCount = 0
    }

    private func toldUntil(since began: Int64, rows: Int) -> Int64 {
        guard rows > settings.limits.readRowsMax else { return began }
        let ended = replica.clock.microseconds()
        return ended + settings.limits.toldFactor * (ended - began)
    }

    // MARK: Services

    private func instances(
        of name: ByteString,
        _ view: borrowing StateView
    ) throws(StateError) -> CatalogAnswer {
        // The index of the last change to the service's instances, their nodes or their checks.
        let indexes = (try view.serviceIndex(name, withChecks: true), UInt64(0))
        let began = replica.clock.microseconds()
        if let known = services[name], known.holds(indexes, began) { return known.value }
        let (entries, isSteady) = try entries(of: name, view)
        let answer = CatalogAnswer(.service(entries), settings)
        // Names without instances are not cached: clients can invent any number, and each costs one
        // read.
        guard !entries.isEmpty, isSteady else { return answer }
        let remembered = Remembered(
            value: answer,
            indexes: indexes,
            toldUntil: toldUntil(since: began, rows: entries.count),
            byteCount: answer.byteCount
        )
        store(remembered, of: name)
        return answer
    }

    /// - Returns: also whether every change to them raises the service's index. A check that still
    ///   has a former name of the service raises that name's index instead.
    private func entries(
        of name: ByteString,
        _ view: borrowing StateView
    ) throws(StateError) -> (entries: [ServiceEntry], isSteady: Bool) {
        let records = try view.services(named: name)
        let checksByNode = try view.checks(concerning: records)
        var entries: [ServiceEntry] = []
        var isSteady = true
        var node: NodeDefinition?
        // The records are sorted by node.
        for record in records {
            if node?.name != record.node { node = try view.node(record.node)?.definition }
            guard let node, let checks = checksByNode[record.node] else { continue }
            let own = checks.of(service: record.definition.id)
            if own.contains(where: { !$0.definition.serviceName.equalsIgnoringCase(name) }) {
                isSteady = false
            }
            let statuses = (checks.ofNode + own).map(\.definition.status)
            entries.append(ServiceEntry(node: node, service: record.definition, statuses: statuses))
        }
        return (entries, isSteady)
    }

    private func store(_ service: Remembered<CatalogAnswer>, of name: ByteString) {
        byteCount -= services.removeValue(forKey: name)?.byteCount ?? 0
        let limits = settings.limits
        guard service.byteCount <= limits.findingsBytesMax else { return }
        if services.count >= limits.findingsMax
            || byteCount + service.byteCount > limits.findingsBytesMax
        {
            forgetServices()
        }
        byteCount += service.byteCount
        services[name] = service
    }

    // MARK: Addresses

    private func owner(
        of address: Address,
        _ view: borrowing StateView
    ) throws(StateError) -> CatalogAnswer {
        try allOwners(view)[address].map(CatalogAnswer.name) ?? .nothing
    }

    /// Reads all addresses at once, so that a query for an unknown one does not search the whole
    /// catalog each time.
    private func allOwners(
        _ view: borrowing StateView
    ) throws(StateError) -> [Address: DomainName] {
        let tables = try view.summary.indexes
        let indexes = (tables.nodes, tables.services)
        let began = replica.clock.microseconds()
        if let owners, owners.holds(indexes, began) { return owners.value }
        var names: [Address: DomainName] = [:]
        func add(_ text: ByteString, _ kind: Kind, _ name: ByteString) {
            guard names.count < settings.limits.addressesMax, let address = Address(text),
                names[address] == nil
            else { return }
            names[address] = settings.name(under: kind, name)
        }
        let nodes = try view.nodes()
        for node in nodes { add(node.definition.address, .node, node.definition.name) }
        let services = try view.allServices()
        for service in services {
            add(service.definition.address, .service, service.definition.name)
        }
        let until = toldUntil(since: began, rows: nodes.count + services.count)
        owners = Remembered(value: names, indexes: indexes, toldUntil: until, byteCount: 0)
        return names
    }
}
