import Bytes
import ConsulACL
import ConsulProtocol
import DNSProtocol
import Discovery
import IPAddresses
import LogCommands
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
    private let secret: () -> ByteString
    private let logger: Logger
    /// `ReplicaHandle.stateGeneration` of the cached results.
    private var generation: UInt64 = 0
    private var tokens: RightsCache
    /// Those that the cached results were read with.
    private var rights = Rights.all
    /// By services, and by prepared queries without a client.
    private var services: [CatalogQuestion: Remembered<CatalogAnswer>] = [:]
    private var byteCount = 0
    /// All addresses that have a name, while the catalog has no index of them.
    private var owners: Remembered<[IPAddress: DomainName]>?

    private struct Remembered<Value> {
        let value: Value
        /// The indexes of the last changes that could affect it.
        let indexes: (UInt64, UInt64)
        /// Until when it is used regardless of changes (microseconds).
        let toldUntil: Int64
        let byteCount: Int
        /// Those that the instances of a prepared query were read with, which may be its own.
        var rights: Rights?

        func holds(_ indexes: (UInt64, UInt64), _ now: Int64) -> Bool {
            self.indexes == indexes || now < toldUntil
        }
    }

    init(
        _ replica: ReplicaHandle,
        _ settings: DNSSettings,
        token: @escaping () -> ByteString,
        logger: Logger
    ) {
        self.replica = replica
        self.settings = settings
        secret = token
        self.logger = logger
        let access = settings.access
        tokens = RightsCache(
            scope: RightsScope(
                datacenter: access.datacenter,
                allowsByDefault: access.allowsByDefault
            )
        )
    }

    /// False while the state is corrupt, or older than Consul's `max_stale`.
    var isServing: Bool {
        let status = replica.status
        guard status.notServingReason == nil else { return false }
        return status.lastContactMilliseconds <= settings.staleMillisecondsMax ?? .max
    }

    /// - Parameter seed: orders the instances that are equally near.
    func answer(to question: CatalogQuestion, seed: UInt64) -> CatalogAnswer {
        do {
            try replica.begin()
            defer { replica.end() }
            return try replica.read { view throws(StateError) in
                try answer(to: question, seed: seed, view)
            }
        } catch {
            logger.error("DNS lookup failed", metadata: ["error": "\(error)"])
            return .failure
        }
    }

    private func answer(
        to question: CatalogQuestion,
        seed: UInt64,
        _ view: borrowing StateView
    ) throws(StateError) -> CatalogAnswer {
        // A repaired state may have the same indexes.
        if generation != replica.stateGeneration {
            generation = replica.stateGeneration
            tokens = RightsCache(scope: tokens.scope)
            forgetAll()
        }
        guard let current = try currentRights(view) else { return .failure }
        if current !== rights {
            if current != rights { forgetAll() }
            rights = current
        }
        switch question {
        case .node(let name):
            guard let node = try view.node(name), RowRights(rights).mayRead(node) else {
                return .nothing
            }
            return .node(node.definition)
        case .service(let name): return try instances(of: name, view)
        case .owner(let address): return try owner(of: address, view)
        case .query(let name, let client): return try execute(name, for: client, seed: seed, view)
        }
    }

    /// Nil: the token is unknown, or has expired.
    private func currentRights(_ view: borrowing StateView) throws(StateError) -> Rights? {
        guard settings.access.isEnabled else { return .all }
        let token = TokenName.secret(secret())
        return try tokens.resolve(token, at: replica.clock.wall(), in: view)?.rights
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
        if let known = services[.service(name)], known.holds(indexes, began) { return known.value }
        let records = try view.services(named: name)
        let rows = RowRights(rights)
        let instances = try view.instances(of: records.filter { rows.mayRead($0) })
        let answer = CatalogAnswer(.service(instances.map { ServiceEntry($0) }), settings)
        // Names without instances are not cached: clients can invent any number, and each costs one
        // read.
        guard !records.isEmpty, instances.allSatisfy(\.isSteady) else { return answer }
        let remembered = Remembered(
            value: answer,
            indexes: indexes,
            toldUntil: toldUntil(since: began, rows: records.count),
            byteCount: answer.byteCount
        )
        store(remembered, of: .service(name))
        return answer
    }

    private func store(_ service: Remembered<CatalogAnswer>, of name: CatalogQuestion) {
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

    // MARK: Prepared queries

    private func execute(
        _ name: ByteString,
        for client: IPAddress?,
        seed: UInt64,
        _ view: borrowing StateView
    ) throws(StateError) -> CatalogAnswer {
        let lookup = try QueryLookup(name, in: view)
        if case .missing = lookup { return .nothing }
        guard case .found(let query, _, let index) = lookup,
            let rights = try rights(of: query, view)
        else { return .failure }
        var instances = try instances(of: query, named: name, index: index, with: rights, view)
        let vicinity = try Vicinity(
            near: query.service.near,
            agent: settings.node,
            client: client,
            in: settings.coordinates,
            view
        )
        if let vicinity {
            instances = vicinity.sorted(Array(Shuffle(instances, seed: seed))) { $0.nodeName }
        }
        let seconds = settings.secondsToLive(ofQuery: query.timeToLive, service: query.service.name)
        return .prepared(
            PreparedAnswer(instances: instances, isOrdered: vicinity != nil, secondsToLive: seconds)
        )
    }

    /// Nil: its token is unknown, or has expired.
    private func rights(
        of query: PreparedQuery,
        _ view: borrowing StateView
    ) throws(StateError) -> Rights? {
        guard settings.access.isEnabled, !query.token.bytes.isEmpty else { return rights }
        return try tokens.resolve(.secret(query.token), at: replica.clock.wall(), in: view)?.rights
    }

    /// - Parameter index: the query's ModifyIndex.
    private func instances(
        of query: PreparedQuery,
        named name: ByteString,
        index: UInt64,
        with rights: Rights,
        _ view: borrowing StateView
    ) throws(StateError) -> [Instance] {
        let key = CatalogQuestion.query(name, client: nil)
        let indexes = (try view.serviceIndex(query.service.name, withChecks: true), index)
        let began = replica.clock.microseconds()
        if let known = services[key], known.rights == rights, known.holds(indexes, began),
            case .instances(let list) = known.value
        {
            return list.all
        }
        let found = try query.service.instances(readableWith: rights, in: view).shown
        let list = InstanceList(found.map { ServiceEntry($0) }, settings, isChosen: true)
        guard !found.isEmpty, found.allSatisfy(\.isSteady) else { return list.all }
        let answer = CatalogAnswer.instances(list)
        let remembered = Remembered(
            value: answer,
            indexes: indexes,
            toldUntil: toldUntil(since: began, rows: found.count),
            byteCount: answer.byteCount,
            rights: rights
        )
        store(remembered, of: key)
        return list.all
    }

    // MARK: Addresses

    private func owner(
        of address: IPAddress,
        _ view: borrowing StateView
    ) throws(StateError) -> CatalogAnswer {
        guard try view.isCatalogIndexed else {
            return try allOwners(view)[address].map(CatalogAnswer.name) ?? .nothing
        }
        owners = nil
        guard let owner = try view.owner(of: address, readableBy: rights) else { return .nothing }
        let content = owner.service.map(CatalogContent.owningService) ?? .owningNode(owner.node)
        return CatalogAnswer(content, settings)
    }

    /// Below cluster level 3: reads all addresses at once, so that not each query searches the
    /// whole catalog.
    private func allOwners(
        _ view: borrowing StateView
    ) throws(StateError) -> [IPAddress: DomainName] {
        let tables = try view.summary.indexes
        let indexes = (tables.nodes, tables.services)
        let began = replica.clock.microseconds()
        if let owners, owners.holds(indexes, began) { return owners.value }
        var names: [IPAddress: DomainName] = [:]
        func add(_ text: ByteString, _ kind: Kind, _ name: ByteString) {
            guard names.count < settings.limits.addressesMax, let address = IPAddress(text),
                names[address] == nil
            else { return }
            names[address] = settings.name(under: kind, name)
        }
        let rows = RowRights(rights)
        let nodes = try view.nodes()
        for node in nodes where rows.mayRead(node) {
            add(node.definition.address, .node, node.definition.name)
        }
        let services = try view.allServices()
        for service in services where rows.mayRead(service) {
            add(service.definition.address, .service, service.definition.name)
        }
        let until = toldUntil(since: began, rows: nodes.count + services.count)
        owners = Remembered(value: names, indexes: indexes, toldUntil: until, byteCount: 0)
        return names
    }
}

extension ServiceEntry {
    fileprivate init(_ instance: ServiceInstance) {
        self.init(
            node: instance.node.definition,
            service: instance.service.definition,
            statuses: (instance.nodeChecks + instance.serviceChecks).map(\.definition.status)
        )
    }
}

extension ServiceInstance {
    /// Whether every change to it raises its service's index. A check that still has a former name
    /// of the service raises that name's index instead.
    fileprivate var isSteady: Bool {
        serviceChecks.allSatisfy {
            $0.definition.serviceName.equalsIgnoringCase(service.definition.name)
        }
    }
}
