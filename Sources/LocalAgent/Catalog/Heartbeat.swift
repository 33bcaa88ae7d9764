import Bytes
import ConsulProtocol
import Logging
import NIOCore

/// Tells the servers that this machine is alive, three times in the TTL of its `serfHealth` check.
final class Heartbeat {
    private unowned let agent: AgentLoop
    private let interval: Int64
    private var timer: Scheduled<Void>?
    private var exchange: ServerExchange?
    private var state = HeartbeatState()
    private var isStopped = false

    init(_ agent: AgentLoop) {
        self.agent = agent
        interval = max(1, agent.configuration.limits.livenessMilliseconds / 3)
    }

    func start() {
        guard !isStopped else { return }
        timer = agent.pool.after(interval) { [weak self] in self?.send() }
    }

    func stop() {
        isStopped = true
        timer?.cancel()
        exchange?.cancel()
    }

    private func send() {
        guard agent.tenure.refusal == nil else { return start() }
        let node = URLEscape.escapedQuery(agent.state.node.bytes)
        var request = agent.request("PUT", "/v1/roost/agents/alive?node=\(node)&\(agent.claim)")
        // So that a second server can be told within the same interval.
        request.timeoutMilliseconds = interval / 2
        exchange = agent.ask(request) { [weak self] result in self?.handle(result) }
    }

    private func handle(_ result: Result<OwnResponse, AgentError>) {
        exchange = nil
        let ttl = agent.configuration.limits.livenessMilliseconds
        let status: Int? = if case .success(let response) = result { response.status } else { nil }
        switch state.received(status, at: agent.now().monotonic, ttl: ttl) {
        case .none: break
        case .warn:
            agent.logger.warning(
                "servers do not take heartbeats; this node will be critical",
                metadata: ["response": "\(result.failureText)"]
            )
        case .register:
            agent.logger.notice("servers do not know this node; registering it")
            agent.state.isNodeInSync = false
            agent.sync.compare()
        case .compare: agent.sync.compare()
        }
        start()
    }
}

/// What a heartbeat's response means.
struct HeartbeatState {
    enum Action: Equatable {
        case none
        case warn
        /// The node is not in the catalog.
        case register
        /// The node was silent for so long that the servers called it critical, or is another's.
        case compare
    }

    private var succeededAt: Int64?
    private var isUnknown = false
    private var hasFailed = false

    /// - Parameter status: of the response; nil: there was none.
    mutating func received(_ status: Int?, at now: Int64, ttl: Int64) -> Action {
        switch status {
        case 200:
            let isLate = succeededAt.map { now - $0 >= ttl } ?? false
            (succeededAt, isUnknown, hasFailed) = (now, false, false)
            return isLate ? .compare : .none
        case 404:
            // Once is enough: servers that know no heartbeats would be sent a registration each
            // time.
            defer { isUnknown = true }
            return isUnknown ? .none : .register
        case 409: return .compare
        default:
            defer { hasFailed = true }
            return hasFailed ? .none : .warn
        }
    }
}
