import Bytes
import Commands
import ConsulProtocol
import NIOCore

/// Alias checks that stand for something on another node: blocking queries for that node's checks.
final class AliasWatches {
    private unowned let agent: AgentLoop
    private var watches: [ByteString: Watch] = [:]

    private final class Watch {
        let probe: CheckProbe
        /// The registrant's; "": the clients' default.
        let token: ByteString
        var index: UInt64 = 0
        var failures = 0
        var exchange: ServerExchange?
        var pause: Scheduled<Void>?

        init(_ check: LocalCheck) {
            probe = check.probe
            token = check.token
        }

        func serves(_ check: LocalCheck?) -> Bool { check?.probe == probe && check?.token == token }

        func end() {
            exchange?.cancel()
            pause?.cancel()
        }
    }

    init(_ agent: AgentLoop) {
        self.agent = agent
    }

    func stop() { follow([]) }

    /// Watches what these checks stand for, and nothing else.
    func follow(_ checks: [LocalCheck]) {
        var wanted: [ByteString: LocalCheck] = [:]
        for check in checks { wanted[check.definition.id] = check }
        for (id, watch) in watches where !watch.serves(wanted[id]) {
            watch.end()
            watches[id] = nil
        }
        for (id, check) in wanted where watches[id] == nil {
            let watch = Watch(check)
            watches[id] = watch
            ask(id, watch: watch)
        }
    }

    /// Waits for the next change, a minute at most.
    private func ask(_ id: ByteString, watch: Watch) {
        let node = URLEscape.escapedPath(watch.probe.aliasNode.bytes)
        var target = "/v1/health/node/\(node)?stale"
        if watch.index > 0 { target += "&index=\(watch.index)&wait=60s" }
        var request = agent.request("GET", target)
        // The output quotes what is read, so the agent's own rights must not count.
        request.token =
            watch.token.bytes.isEmpty ? agent.configuration.tokens.fallback : watch.token
        request.timeoutMilliseconds = 75_000
        watch.exchange = agent.ask(request) { [weak self] result in
            guard let self, watches[id] === watch else { return }
            handle(result, id, watch)
        }
    }

    private func handle(
        _ result: Result<OwnResponse, AgentError>,
        _ id: ByteString,
        _ watch: Watch
    ) {
        watch.exchange = nil
        guard case .success(let response) = result, response.status == 200,
            let json = response.json(agent.configuration.limits.http)
        else {
            watch.failures += 1
            let output = "Failure checking aliased node or service: \(result.failureText)"
            if watch.failures > 1 { report(id, status: .critical, output: ByteString(output)) }
            return askLater(id, watch: watch)
        }
        watch.failures = 0
        // An index that went back begins anew, and one of 0 would not wait.
        watch.index = response.index < watch.index ? 1 : max(1, response.index)
        let checks = json.elements.compactMap { CheckDefinition(record: $0) }
        let health = AliasedHealth(
            of: watch.probe.aliasService,
            on: watch.probe.aliasNode,
            exists: !checks.isEmpty,
            checks
        )
        report(id, status: health.status, output: health.output)
        ask(id, watch: watch)
    }

    private func report(_ id: ByteString, status: CheckStatus, output: ByteString) {
        agent.apply(agent.state.update(id, status, output, now: agent.now()))
    }

    private func askLater(_ id: ByteString, watch: Watch) {
        let seconds = min(60, 1 << min(watch.failures, 6))
        watch.pause = agent.pool.after(Int64(seconds) * 1_000) { [weak self] in
            guard let self, watches[id] === watch else { return }
            ask(id, watch: watch)
        }
    }
}
