import Bytes
import Commands
import ConsulProtocol
import Disk
import HealthChecks
import Logging
import NIOCore
import ServerMetrics

/// What the agent's parts have in common: the local state, the servers, and what follows from a
/// change. Everything is used on one event loop.
final class AgentLoop {
    private(set) var configuration: AgentConfiguration
    let nodeID: ByteString
    let logger: Logger
    let random: () -> UInt64
    let now: () -> Moment
    let poller: ResponsePoller
    let pool: ServerPool
    var state: LocalState
    var tenure = NodeTenure()
    private(set) lazy var sync = CatalogSync(self)
    private(set) lazy var dns = configuration.dns.map { AgentDNS(self, settings: $0) }
    private(set) lazy var tokenWatches = TokenWatches(self)
    private lazy var heartbeat = Heartbeat(self)
    private lazy var aliases = AliasWatches(self)
    private let files: FileThread
    private var ownedChangeCount = 0
    /// Whether durable changes were made since the last `whenStored`.
    private var hasNewFiles = false
    private var runner: CheckRunner?
    private var deadline: (time: Int64, timer: Scheduled<Void>)?
    private var sweep: Scheduled<Void>?
    private var clients: [ObjectIdentifier: ClientConnection] = [:]
    private var waiting: [Int: WaitingRead] = [:]
    private var waitingCount = 0
    /// Milliseconds since 1970.
    let began: Int64
    private var isStopped = false
    /// Requests to stop, to leave and to read the configuration again.
    let control: @Sendable (AgentControl) -> Void
    var counts = AgentCounts()
    /// Of the port that was bound.
    var httpPort: Int
    /// Where the DNS port listens, HOST:PORT with commas; "": it is off.
    var dnsAddresses = ""
    private var dateSecond: Int64 = -1
    private var dateText: [UInt8] = []

    /// A client that waits for a change of a service.
    private struct WaitingRead {
        var service: ByteString
        var hash: String
        var resume: () -> Void
    }

    init(
        _ configuration: AgentConfiguration,
        nodeID: ByteString,
        _ files: FileThread,
        on eventLoop: any EventLoop,
        logger: Logger,
        control: @escaping @Sendable (AgentControl) -> Void
    ) {
        self.configuration = configuration
        self.nodeID = nodeID
        self.files = files
        self.logger = logger
        self.control = control
        let random = { UInt64.random(in: .min ... .max) }
        let now = { Moment(monotonic: bootMilliseconds(), wall: wallMilliseconds()) }
        self.random = random
        self.now = now
        httpPort = configuration.httpPort ?? -1
        began = now().wall
        pool = ServerPool(configuration, on: eventLoop, clock: now, random: random, logger: logger)
        let polled = min(configuration.pollMicroseconds, configuration.limits.pollMicrosecondsMax)
        poller = ResponsePoller(
            PollingPolicy(microsecondsMax: polled),
            microseconds: bootMicroseconds
        )
        state = LocalState(
            node: ByteString(configuration.name),
            limits: configuration.limits,
            boot: SystemIdentity.bootID(),
            random: random
        )
    }

    var eventLoop: any EventLoop { pool.eventLoop }

    // MARK: Start and end

    /// Takes over the stored state, and begins to keep the catalog up to date.
    func start(_ stored: StoredState, _ runner: CheckRunner) {
        self.runner = runner
        for file in stored.damaged {
            logger.error(
                "ignored damaged file; register its service or check again, or remove it",
                metadata: ["file": "\(file.path)", "reason": "\(file.reason)"]
            )
        }
        let (services, checks) = configured()
        apply(state.restore(stored, services, checks, now: now()))
        sync.compare()
        heartbeat.start()
        sweepLater()
    }

    /// Drains the clients: each is closed after its pending response.
    func retire() { for client in Array(clients.values) { client.retire() } }

    func stop() {
        isStopped = true
        sync.stop()
        heartbeat.stop()
        dns?.stop()
        aliases.stop()
        deadline?.timer.cancel()
        sweep?.cancel()
        for client in Array(clients.values) { client.close() }
        tokenWatches.stop()
        pool.stop()
    }

    /// Removes the node from the catalog, with all that it has there.
    func leave(done: @escaping () -> Void) {
        sync.stop()
        heartbeat.stop()
        if let reason = tenure.refusal { return leaveNothing(reason: reason, done: done) }
        // The servers show it as one that left. Older ones only know how to deregister it.
        let name = URLEscape.escapedPath(state.node.bytes)
        let leaving = request("PUT", "/v1/agent/force-leave/\(name)?\(claim)")
        ask(leaving) { [weak self] result in
            guard let self else { return }
            if case .success(let response) = result, response.status == 200 {
                logger.notice("left the catalog")
                return done()
            }
            if case .success(let response) = result, response.status == 409 {
                return leaveNothing(reason: response.text, done: done)
            }
            deregister(done: done)
        }
    }

    private func leaveNothing(reason: String, done: () -> Void) {
        logger.notice(
            "node is another machine's, and stays in the catalog",
            metadata: ["reason": "\(reason)"]
        )
        done()
    }

    private func deregister(done: @escaping () -> Void) {
        var json = JSONWriter()
        json.beginObject()
        json.member("Node", state.node)
        json.endObject()
        var request = self.request("PUT", "/v1/catalog/deregister?\(claim)")
        request.body = json.bytes
        ask(request) { [logger] result in
            if case .success(let response) = result, response.status == 200 {
                logger.notice("left the catalog")
            } else {
                let reason = result.failureText
                logger.warning("failed to leave the catalog", metadata: ["result": "\(reason)"])
            }
            done()
        }
    }

    /// Takes the definitions, tokens and metadata of a configuration that was read again. Ports,
    /// names and servers stay until a restart.
    func adopt(_ new: AgentConfiguration) {
        configuration.services = new.services
        configuration.checks = new.checks
        configuration.tokens = new.tokens
        configuration.metadata = new.metadata
        pool.use(new)
        let (services, checks) = configured()
        apply(state.configure(services, checks, now: now()))
        state.isNodeInSync = false
        sync.compare()
        logger.notice("configuration read again")
    }

    /// The definitions of the configuration. Invalid ones are named and left out.
    private func configured() -> ([LocalService], [LocalCheck]) {
        var services: [LocalService] = []
        var checks: [LocalCheck] = []
        let limits = configuration.limits
        for given in configuration.services {
            if let reason = given.body.validationError ?? refusal(of: given.body.checks) {
                logIgnored(kind: "service", name: given.body.name, reason: reason)
                continue
            }
            let found = DefinitionRules.definitions(
                of: given.body,
                token: given.token,
                isConfigured: true,
                limits
            )
            services.append(found.service)
            checks += found.checks
        }
        for given in configuration.checks {
            if let reason = given.body.validationError ?? refusal(of: [given.body]) {
                logIgnored(kind: "check", name: given.body.name, reason: reason)
                continue
            }
            checks.append(
                DefinitionRules.check(given.body, token: given.token, isConfigured: true, limits)
            )
        }
        return (services, checks)
    }

    /// Scripts are the runner's to refuse, which then says so in the check's output.
    private func refusal(of checks: [CheckBody]) -> String? {
        for check in checks {
            let refusal = check.probe.refusal(allowsScripts: true)
            if let refusal { return refusal }
        }
        return nil
    }

    private func logIgnored(kind: String, name: ByteString, reason: String) {
        logger.error(
            "ignored invalid definition of the configuration",
            metadata: [kind: "\(name)", "reason": "\(reason)"]
        )
    }

    // MARK: Changes

    /// Does what a change of the state requires.
    /// - Parameter done: called when the files are written, with the first error.
    func apply(_ changes: [FileChange], done: ((DiskError?) -> Void)? = nil) {
        // First: after a crash in between, one of the two files still names the entry.
        let changes = ownedChange() + changes
        hasNewFiles = hasNewFiles || changes.contains(where: \.isDurable)
        if !changes.isEmpty || done != nil {
            let logger = self.logger
            let isAwaited = done != nil
            let finish = NIOLoopBound(done, eventLoop: eventLoop)
            files.write(changes) { error in
                if let error {
                    logger.error("failed to store a change", metadata: ["error": "\(error)"])
                }
                if isAwaited { finish.eventLoop.execute { finish.value?(error) } }
            }
        }
        guard !isStopped else { return }
        followDefinitions()
        sync.changed()
        resumeReads()
        scheduleDeadline()
    }

    /// Calls `body` when the disk has the changes so far, or has not taken them in time. An entry
    /// that reached the catalog before its file would, after a crash, look like another's.
    func whenStored(_ body: @escaping () -> Void) {
        guard hasNewFiles else { return body() }
        hasNewFiles = false
        var due: (() -> Void)? = body
        let timeout = pool.after(configuration.limits.requestMilliseconds) { due.take()?() }
        apply([]) { _ in
            timeout.cancel()
            due.take()?()
        }
    }

    /// Each deregistration makes the file longer, until a comparison finds its entry gone.
    private func ownedChange() -> [FileChange] {
        let changes = state.takeOwnedChange()
        ownedChangeCount += changes.count
        if ownedChangeCount >= configuration.limits.ownedChangesMax {
            ownedChangeCount = 0
            sync.compare()
        }
        return changes
    }

    private func followDefinitions() {
        let ids = state.takeRedefinedChecks()
        guard !ids.isEmpty else { return }
        let probes = ids.compactMap { state.checks[$0] }
            .filter { !["ttl", "alias", ""].contains($0.probe.type) }
            .map { check in
                RunnableCheck(
                    id: check.definition.id,
                    probe: check.probe,
                    source: check.isConfigured ? .file : .remote,
                    status: check.definition.status,
                    output: check.definition.output
                )
            }
        runner?.run(probes, ending: Array(ids.subtracting(probes.map(\.id))))
        aliases.follow(state.checks.remoteAliases)
    }

    /// A check has a result.
    func report(_ check: ByteString, _ result: CheckResult) {
        guard !isStopped else { return }
        let before = state.checks[check]?.definition.status
        apply(state.update(check, result.status, result.output, now: now()))
        guard let before, before != result.status else { return }
        logger.info(
            "check changed",
            metadata: ["check": "\(check)", "status": "\(result.status.text)"]
        )
    }

    private func scheduleDeadline() {
        guard let time = state.nextDeadline else { return }
        if let deadline, deadline.time <= time { return }
        deadline?.timer.cancel()
        let timer = pool.after(max(1, time - now().monotonic)) { [weak self] in self?.advance() }
        deadline = (time, timer)
    }

    private func advance() {
        deadline = nil
        let result = state.advance(to: now())
        for reaped in result.reaped {
            logger.notice(
                "deregistered service that stayed critical",
                metadata: ["service": "\(reaped.service)", "check": "\(reaped.check)"]
            )
        }
        apply(result.changes)
    }

    // MARK: Waiting for a service

    /// Calls `resume` once, when the service's content differs from `hash`.
    /// - Returns: for `stopWaiting`.
    func wait(for service: ByteString, hash: String, resume: @escaping () -> Void) -> Int {
        waitingCount += 1
        waiting[waitingCount] = WaitingRead(service: service, hash: hash, resume: resume)
        return waitingCount
    }

    func stopWaiting(_ number: Int) { waiting[number] = nil }

    private func resumeReads() {
        let due = waiting.filter { state.services[$0.value.service]?.contentHash != $0.value.hash }
        for (number, read) in due {
            waiting[number] = nil
            read.resume()
        }
    }

    // MARK: Requests

    /// The query parameter with which servers act only if the node is this agent's.
    var claim: String { "node-id=\(nodeID)" }

    /// This node's entry in the catalog.
    var node: NodeDefinition {
        let named = configuration.advertise
        let address = named.isEmpty ? pool.localAddress ?? "127.0.0.1" : named
        let segment = Metadatum(key: "consul-network-segment", value: "")
        return NodeDefinition(
            id: nodeID,
            name: state.node,
            address: ByteString(address),
            datacenter: ByteString(configuration.datacenter),
            taggedAddresses: NodeAddress.tagged(address),
            metadata: ([segment] + configuration.metadata).sorted { $0.key < $1.key }
        )
    }

    /// Takes in the servers that the catalog lists.
    /// - Parameter records: the response of /v1/catalog/service/consul.
    func learn(_ records: [JSONValue]) {
        let hosts = records.compactMap { ServerRecord($0)?.host }
        let port = configuration.servers.first?.port ?? ServerAddresses.plainPort
        pool.list.learn(hosts.map { HostPort(host: $0, port: port) })
    }

    func setToken(_ secret: ByteString, isAgents: Bool) {
        if isAgents {
            configuration.tokens.agent = secret
        } else {
            configuration.tokens.fallback = secret
        }
        sync.compare()
    }

    /// A request of the agent itself, with its token.
    func request(_ method: String, _ target: String) -> OwnRequest {
        OwnRequest(
            method: method,
            target: target,
            token: configuration.tokens.own,
            timeoutMilliseconds: configuration.limits.requestMilliseconds
        )
    }

    /// Definitions are written with the token that registered them, or the clients' default, so
    /// that no program gets rights of the agent. What only the agent knows of is written with its
    /// own.
    func token(of write: CatalogWrite) -> ByteString {
        if !write.token.bytes.isEmpty { return write.token }
        switch write.subject {
        case .service, .check: return configuration.tokens.fallback
        case .node, .removedService, .removedCheck: return configuration.tokens.own
        }
    }

    @discardableResult
    func ask(
        _ request: OwnRequest,
        consume: ((ByteBuffer) -> Void)? = nil,
        _ done: @escaping (Result<OwnResponse, AgentError>) -> Void
    ) -> ServerExchange {
        let writesCatalog = request.method == "PUT" && request.target.hasPrefix("/v1/catalog/")
        let bytesMax = configuration.limits.responseBytesMax
        return pool.ask(request, bytesMax: bytesMax, consume: consume) { [weak self] result in
            if writesCatalog, case .success = result { self?.dns?.catalogChanged() }
            done(result)
        }
    }

    // MARK: Clients

    /// False if there are too many.
    func admit(_ client: ClientConnection) -> Bool {
        guard clients.count < configuration.limits.connectionsMax else { return false }
        clients[ObjectIdentifier(client)] = client
        return true
    }

    func remove(_ client: ClientConnection) { clients[ObjectIdentifier(client)] = nil }

    var clientCount: Int { clients.count }

    private func sweepLater() {
        sweep = pool.after(configuration.limits.sweepMilliseconds) { [weak self] in
            guard let self, !isStopped else { return }
            let time = now().monotonic
            for client in Array(clients.values) { client.checkProgress(now: time) }
            pool.sweep()
            sweepLater()
        }
    }

    /// The value of the Date header, made once a second.
    var date: [UInt8] {
        let second = now().wall / 1_000
        if second != dateSecond {
            dateSecond = second
            dateText = Array(HTTPDate.text(seconds: second).utf8)
        }
        return dateText
    }
}

/// What the agent is told to do as a whole.
enum AgentControl: Sendable {
    case stop
    case leave
    /// `done` is told why it failed, or nil.
    case reload(done: @Sendable (String?) -> Void)
}
