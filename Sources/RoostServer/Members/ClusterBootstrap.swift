import Bytes
import Logging
import Membership
import PeerProtocol
import PeerTransport
import RaftStore
import Replica
import Synchronization

/// Runs `Bootstrap` for a node without a log: listens on the peer port, performs the actions, and
/// creates the log at the end.
final class ClusterBootstrap: Sendable {
    private let bootstrap: Mutex<Bootstrap>
    private let configuration: ServerConfiguration
    private let security: Security
    private let directory: DataDirectory
    private let logger: Logger

    init(
        in directory: DataDirectory,
        _ configuration: ServerConfiguration,
        _ security: Security,
        logger: Logger
    ) throws(StartupError) {
        let stored: StoredMembership
        do { stored = try NewNode(in: directory, logger: logger).storedMembership() } catch {
            throw .storage(error)
        }
        bootstrap = Mutex(
            Bootstrap(
                configuration.membership(name: configuration.name),
                stored: stored,
                run: .random(in: .min ... .max),
                now: HostClock.monotonic()
            )
        )
        self.configuration = configuration
        self.security = security
        self.directory = directory
        self.logger = logger
    }

    /// Why the node waits, and the servers that it has found, with itself.
    var progress: (reason: String, servers: [MemberEntry]) {
        bootstrap.withLock { ($0.reason, [$0.introduction.server] + $0.introduction.others) }
    }

    /// Returns when the directory has a log.
    /// - Throws: `StartupError`, or a cancellation.
    func complete() async throws {
        let links = PeerLinks(roster: nil, security: security.peers, snapshots: nil, logger: logger)
        { [self] in handle($0) }
        var frontEnd: WaitingFrontEnd?
        let result: Result<Void, any Error>
        do {
            _ = try await links.listen(configuration)
            if configuration.cluster.count > 1 {
                let peers = configuration.cluster.filter { $0.name != configuration.name }
                logger.notice(
                    "waiting for the other initial voters",
                    metadata: ["peers": "\(ClusterMember.text(peers))"]
                )
            }
            while try !step() {
                // A node that founds its cluster at once does not make its clients try twice.
                if frontEnd == nil, !bootstrap.withLock({ $0.isSolitary }) {
                    frontEnd = try await WaitingFrontEnd.open(self, configuration, security)
                }
                try await Task.sleep(for: .milliseconds(ServerLimits.bootstrapStepMilliseconds))
            }
            result = .success(())
        } catch { result = .failure(error) }
        try await frontEnd?.close()
        try await links.stop()
        try result.get()
    }

    /// Asks the server at this address too from now on.
    func invite(_ address: String) async -> AdminResponse {
        let introduction = bootstrap.withLock { $0.introduction }
        let responses = await PeerLinks.inquire(address, introduction, security.peers)
        let objections = bootstrap.withLock { bootstrap in
            let objections = responses.map { bootstrap.objection(toInviting: $0) }
            if objections.contains(nil) { bootstrap.add(seed: address) }
            return objections
        }
        return .invitation(of: address, objections)
    }

    private func handle(_ delivery: PeerDelivery) {
        switch delivery {
        case .introduction(let other, let respond):
            respond(bootstrap.withLock { $0.respond(to: other) })
        case .greeting(let hello, let respond):
            respond(bootstrap.withLock { $0.respond(to: hello) })
        case .join(_, let respond): respond(.failure(PeerRefusal(.notReady, "node is starting")))
        case .operate(_, let respond): respond(.failure(500, "node is starting; retry"))
        default: break
        }
    }

    /// True when the log is created.
    private func step() throws(StartupError) -> Bool {
        let file = MembershipFile(in: directory)
        let node = NewNode(in: directory, logger: logger)
        var refusal: String?
        do throws(StoreError) {
            // Under the lock, so that no response tells of a promise that is not durable.
            let (actions, id) = try bootstrap.withLock { bootstrap throws(StoreError) in
                var random = SystemRandomNumberGenerator()
                let actions = bootstrap.advance(now: HostClock.monotonic(), random: &random)
                for case .store(let stored) in actions { try file.write(stored) }
                return (actions, bootstrap.stored.directoryID)
            }
            switch actions.last {
            case .found(let founding):
                try node.createLog(of: founding, directoryID: id, name: configuration.name)
            case .joined(let grant):
                try node.createLog(of: grant, directoryID: id, name: configuration.name)
            case .fail(let text): refusal = text
            default:
                for action in actions { start(action) }
                return false
            }
        } catch { throw .storage(error) }
        if let refusal { throw .join(refusal) }
        return true
    }

    /// Requests end by their own timeouts; a result that comes after the bootstrap changes nothing.
    private func start(_ action: Bootstrap.Action) {
        let security = security.peers
        switch action {
        case .inquire(let address, let introduction, let greeting):
            Task {
                let responses = await PeerLinks.inquire(
                    address,
                    introduction,
                    greeting: greeting,
                    security
                )
                bootstrap.withLock { $0.record(responses, from: address) }
            }
        case .join(let address, let request):
            Task {
                var result = Bootstrap.JoinResult.failed("not HOST:PORT")
                if let member = HostPort(address) {
                    result = await PeerLinks.join(PeerAddress(anyNodeAt: member), request, security)
                }
                bootstrap.withLock { $0.joinEnded(result, now: HostClock.monotonic()) }
            }
        case .wait(let reason):
            logger.notice("looking for the cluster", metadata: ["reason": "\(reason)"])
        case .store, .found, .joined, .fail: break
        }
    }
}

extension PeerLinks {
    /// - Returns: the port, which the system chooses if the configured one is 0.
    func listen(_ configuration: ServerConfiguration) async throws(StartupError) -> Int {
        let (host, port) = (configuration.bind, configuration.ownPeerPort)
        do { return try await listen(host: host, port: port) } catch {
            throw .listen(what: "the peer port", address: host, port: port, reason: "\(error)")
        }
    }
}

extension AdminResponse {
    /// The response to `consul join`: success if one of the name's servers has no objection.
    static func invitation(of address: String, _ objections: [String?]) -> AdminResponse {
        guard !objections.contains(nil) else { return AdminResponse(status: 200, body: []) }
        let reasons = objections.compactMap(\.self).joined(separator: "; ")
        return .failure(500, "failed to join \(address): \(reasons)")
    }
}
