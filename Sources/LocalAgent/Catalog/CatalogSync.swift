import Bytes
import Commands
import ConsulProtocol
import Logging
import NIOCore

/// Brings the catalog in line with the local state: each change at once, and everything at
/// intervals (`SyncSchedule`), since others may write to the catalog too. One request is on its way
/// at a time.
final class CatalogSync {
    private unowned let agent: AgentLoop
    private var schedule: SyncSchedule
    private var timer: Scheduled<Void>?
    private var isBusy = false
    private var isComparing = false
    /// Whether the last comparison succeeded. Without one nothing is written: the first connection
    /// tells this machine's address, and later ones whether there is a server.
    private var hasCompared = false
    /// A comparison is due when the request on its way is done.
    private var isComparisonDue = false
    /// Whether a write was refused since the last comparison.
    private var wasRefused = false
    private var countedAt: Int64?
    private var isStopped = false
    private(set) var counts = Counts()

    struct Counts {
        var comparisons: UInt64 = 0
        var writes: UInt64 = 0
        var failures: UInt64 = 0
    }

    init(_ agent: AgentLoop) {
        self.agent = agent
        schedule = SyncSchedule(agent.configuration.limits, random: agent.random)
    }

    func stop() {
        isStopped = true
        timer?.cancel()
    }

    /// The local state has changed.
    func changed() {
        if hasCompared, !isBusy { writeNext() }
    }

    /// Compares with the whole catalog as soon as possible.
    func compare() {
        guard !isStopped else { return }
        guard !isBusy else {
            isComparisonDue = true
            return
        }
        isBusy = true
        isComparing = true
        isComparisonDue = false
        timer?.cancel()
        countNodes()
    }

    private func compareLater(_ milliseconds: Int64) {
        timer?.cancel()
        guard !isStopped else { return }
        timer = agent.pool.after(milliseconds) { [weak self] in self?.compare() }
    }

    // MARK: Comparing

    /// The interval depends on the cluster's size, which changes slowly.
    private func countNodes() {
        let now = agent.now().monotonic
        if let countedAt, now - countedAt < agent.configuration.limits.countMilliseconds {
            return readServers()
        }
        var count = ElementCount()
        let request = agent.request("GET", "/v1/catalog/nodes?stale")
        agent.ask(request, consume: { count.add($0.readableBytesView) }) { [weak self] result in
            guard let self else { return }
            if case .success(let response) = result, response.status == 200 {
                schedule.clusterSize = count.count
                countedAt = now
            }
            readServers()
        }
    }

    /// Servers may have joined or left since the agent's start.
    private func readServers() {
        let name = LocalState.serverService
        agent.ask(agent.request("GET", "/v1/catalog/service/\(name)?stale")) {
            [weak self] result in
            guard let self else { return }
            if case .success(let response) = result, response.status == 200,
                let records = response.json(agent.configuration.limits.http)
            {
                agent.learn(records.elements)
            }
            readServices()
        }
    }

    private func readServices() {
        let name = URLEscape.escapedPath(agent.state.node.bytes)
        agent.ask(agent.request("GET", "/v1/catalog/node-services/\(name)?stale")) {
            [weak self] result in
            guard let self, let services = self.json(result) else { return }
            readChecks(node: name, services: services)
        }
    }

    private func readChecks(node name: String, services: JSONValue) {
        agent.ask(agent.request("GET", "/v1/health/node/\(name)?stale")) { [weak self] result in
            guard let self, let checks = self.json(result) else { return }
            guard let rows = CatalogRows(services: services, checks: checks) else {
                return failed("unexpected response")
            }
            hasCompared = true
            counts.comparisons += 1
            wasRefused = false
            agent.state.compare(with: rows, own: agent.node)
            // Only a registration ends a refusal.
            if agent.tenure.refusal != nil { agent.state.isNodeInSync = false }
            agent.apply([])
            writeNext()
        }
    }

    /// Nil: the comparison has failed, and is tried again.
    private func json(_ result: Result<OwnResponse, AgentError>) -> JSONValue? {
        guard case .success(let response) = result, response.status == 200 else {
            failed(result.failureText)
            return nil
        }
        if let json = response.json(agent.configuration.limits.http) { return json }
        failed("unexpected response")
        return nil
    }

    private func failed(_ reason: String) {
        (isBusy, isComparing, hasCompared) = (false, false, false)
        counts.failures += 1
        let pause = schedule.failed()
        agent.logger.warning(
            "failed to bring the catalog up to date, retrying",
            metadata: ["reason": "\(reason)", "pause_ms": "\(pause)"]
        )
        compareLater(pause)
    }

    // MARK: Writing

    private func writeNext() {
        guard !isStopped else { return }
        guard let write = agent.state.nextWrite(agent.node) else { return finished() }
        isBusy = true
        agent.whenStored { [weak self] in self?.send(write) }
    }

    private func send(_ write: CatalogWrite) {
        guard !isStopped else { return }
        var request = agent.request("PUT", "\(write.path)?\(agent.claim)")
        request.body = write.body
        request.token = agent.token(of: write)
        agent.ask(request) { [weak self] result in
            guard let self else { return }
            switch result {
            case .failure(let error): failed("\(error)")
            case .success(let response): written(write, response: response)
            }
        }
    }

    private func written(_ write: CatalogWrite, response: OwnResponse) {
        if write.subject == .node {
            log(agent.tenure.registered(response))
            if NodeTenure.conflict(in: response) != nil { return awaitVacancy() }
        }
        if response.status == 200 {
            counts.writes += 1
            agent.logger.info("catalog updated", metadata: ["what": "\(write.text)"])
            agent.state.settle(write)
            return writeNext()
        }
        // Nothing else can be written while the node is missing or another's.
        if write.subject == .node || response.status == 404 || response.status == 409 {
            return failed("\(write.text): HTTP \(response.status): \(response.text)")
        }
        // Trying again soon does not help against a missing right.
        wasRefused = wasRefused || response.status != 403
        counts.failures += 1
        agent.state.settle(write)
        agent.logger.warning(
            "catalog refused an update",
            metadata: [
                "what": "\(write.text)", "status": "\(response.status)",
                "reason": "\(response.text)",
            ]
        )
        writeNext()
    }

    /// Asks again at the pace of heartbeats, to take over soon after the other machine is silent.
    private func awaitVacancy() {
        (isBusy, isComparing, hasCompared) = (false, false, false)
        counts.failures += 1
        compareLater(agent.configuration.limits.livenessMilliseconds / 3)
    }

    private func log(_ change: NodeTenure.Change) {
        switch change {
        case .none: break
        case .refused(let reason):
            agent.logger.error(
                "another machine has this node; nothing is registered from here",
                metadata: ["reason": "\(reason)"]
            )
        case .admitted: agent.logger.notice("took over the node")
        }
    }

    private func finished() {
        isBusy = false
        if isComparisonDue { return compare() }
        // What was refused is tried again soon: the servers may have had no leader.
        if wasRefused {
            compareLater(schedule.failed())
        } else if isComparing {
            compareLater(schedule.succeeded())
        }
        isComparing = false
    }
}
