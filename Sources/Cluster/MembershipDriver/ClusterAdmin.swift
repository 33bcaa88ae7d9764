import LogCommands
package import Logging
import Membership
import PeerProtocol
import PeerTransport
import Platform
package import Raft
import RaftStore
package import Replica
import StateMachine
import Synchronization

/// Runs membership, leadership and refill requests of operators. Other nodes forward them to the
/// leader.
package final class ClusterAdmin: Sendable {
    let replica: ReplicaClient
    let members: MemberRegistry
    let sharedStatus: SharedStatus
    let autopilot: AutopilotDriver
    private let cluster: Cluster
    private let logger: Logger
    private let departure = AsyncStream.makeStream(of: Void.self)
    /// While it is set, the leader must not take this node for one that has returned.
    private let isLeaving = Atomic<Bool>(false)
    private let reporter = Mutex<Reporter?>(nil)

    private let coordinateSource = Mutex<CoordinateSource?>(nil)

    private struct CoordinateSource {
        let respond: @Sendable (Substring) -> [UInt8]
    }

    private let keyring = Mutex<Keyring?>(nil)

    private struct Keyring {
        let respond: @Sendable ([UInt8]) async -> AdminResponse?
    }

    /// Precedes a question about coordinates, in place of a member's name as in `reportRequest`.
    private static let coordinatePrefix = "coordinates "

    private struct Reporter {
        let report: @Sendable () async -> AdminResponse?
    }

    /// Asks a member about itself. One before 0.8.0 takes it for a request for the list of members,
    /// and so responds too.
    private static let reportRequest = AdminRequest(.members, member: "self")

    /// The response of a node that has done nothing, unlike one that lost its leadership midway.
    private static let notLeader = AdminResponse.failure(500, "not the leader; retry")

    /// No leader has got the request, so it may be repeated.
    private struct Undelivered: Error {
        let response: AdminResponse
    }

    package init(
        replica: ReplicaClient,
        cluster: Cluster,
        sharedStatus: SharedStatus,
        logger: Logger
    ) {
        self.replica = replica
        members = cluster.members
        self.cluster = cluster
        self.sharedStatus = sharedStatus
        self.logger = logger
        autopilot = AutopilotDriver(
            replica: replica,
            cluster: cluster,
            sharedStatus: sharedStatus,
            logger: logger
        )
    }

    /// Runs until it is cancelled.
    package func runAutopilot() async {
        async let _: Void = autopilot.watchReleased { await self.ownReport(of: $0)?.status == 200 }
        await autopilot.run()
    }

    /// Yields when this node has left the cluster, and is to stop.
    package var departures: AsyncStream<Void> { departure.stream }

    func whileLeaving(_ release: () async throws -> Void) async throws {
        isLeaving.store(true, ordering: .relaxed)
        do { try await release() } catch {
            isLeaving.store(false, ordering: .relaxed)
            throw error
        }
    }

    func depart() {
        logger.notice("left the cluster; stopping")
        departure.continuation.yield()
    }

    /// Runs the request here on the leader, and forwards it to the leader otherwise.
    package func perform(_ request: AdminRequest) async -> AdminResponse {
        if request.verb == .invite { return await cluster.invite(request.member) }
        do {
            if let response = try await performHere(request) { return response }
        } catch { return .failure(error) }
        // The list of members explains an outage, and a reconfig must not outlive its connection.
        let waits = request.verb != .members && request.verb != .reconfigure
        let deadline = bootMilliseconds() + ReplicaLimits().leaderWaitMilliseconds
        let pause = Duration.milliseconds(MemberLimits.leaderRetryMilliseconds)
        while true {
            var response: AdminResponse
            do throws(Undelivered) {
                response = try await deliver(request)
                if response != Self.notLeader { return response }
            } catch { response = error.response }
            guard waits, bootMilliseconds() < deadline, (try? await Task.sleep(for: pause)) != nil
            else { return response }
        }
    }

    private func deliver(_ request: AdminRequest) async throws(Undelivered) -> AdminResponse {
        let status = sharedStatus.current
        if status.isLeader { return await performAsLeader(request) }
        guard let leader = status.leader, let member = members[leader],
            let address = PeerAddress(member)
        else { throw Undelivered(response: await performWithoutLeader(request)) }
        if request.verb == .raiseLevel,
            let levels = try? await replica.report().memberLevels[leader],
            levels.upperBound < .two
        {
            // It does not know the request.
            return .failure(
                409,
                "leader \(member.name) runs an older version; upgrade it, then try again"
            )
        }
        if status.level < .four, let refusal = Self.refusal(of: request.verb, byOlder: member.name),
            let levels = try? await replica.report().memberLevels[leader], levels.upperBound < .four
        {
            return refusal
        }
        do { return try await PeerLinks.operate(address, request, cluster.security) } catch {
            let text = "leader \(member.name) did not respond: \(DialError.text(error))"
            if DialError.isUnsent(error) { throw Undelivered(response: .failure(500, text)) }
            return .failure(500, text)
        }
    }

    /// Sets what responds to the other members' `ownReport`.
    package func serveOwnReport(_ report: @escaping @Sendable () async -> AdminResponse?) {
        reporter.withLock { $0 = Reporter(report: report) }
    }

    /// What another member says of itself; nil: it does not respond.
    package func ownReport(of node: NodeID) async -> AdminResponse? {
        guard let address = members[node].flatMap({ PeerAddress($0) }) else { return nil }
        return try? await PeerLinks.operate(address, Self.reportRequest, cluster.security)
    }

    /// Sets what responds to the other members' `coordinates`.
    package func serveCoordinates(_ respond: @escaping @Sendable (Substring) -> [UInt8]) {
        coordinateSource.withLock { $0 = CoordinateSource(respond: respond) }
    }

    /// Another member's response, and how long it took; nil: there is none.
    package func coordinates(
        of node: NodeID,
        question: String
    ) async -> (body: [UInt8], microseconds: Int64)? {
        let request = AdminRequest(.members, member: Self.coordinatePrefix + question)
        guard let address = members[node].flatMap({ PeerAddress($0) }),
            let reply = try? await PeerLinks.timed(request, at: address, cluster.security),
            reply.response.status == 200
        else { return nil }
        return (reply.response.body, reply.microseconds)
    }

    /// Also of those that are released.
    package var memberNames: [String] { members.all.map(\.name) }

    /// Sets what responds to the other members' `send(keyMessage:to:)`.
    package func serveKeyring(_ respond: @escaping @Sendable ([UInt8]) async -> AdminResponse?) {
        keyring.withLock { $0 = Keyring(respond: respond) }
    }

    /// Another member's response to a sealed message about keys.
    package func send(keyMessage: [UInt8], to node: NodeID) async -> AdminResponse {
        guard let member = members[node], let address = PeerAddress(member) else {
            return .failure(500, "member \(node.rawValue) has no address")
        }
        let request = AdminRequest(.keyMessage, payload: keyMessage)
        do { return try await PeerLinks.operate(address, request, cluster.security) } catch {
            return .failure(500, DialError.text(error))
        }
    }

    func performForPeer(_ request: AdminRequest) async -> AdminResponse {
        if request.verb == .keyMessage {
            let keyring = keyring.withLock { $0 }
            return await keyring?.respond(request.payload) ?? .failure(503, "node is starting")
        }
        if request.verb == .members, request.member.hasPrefix(Self.coordinatePrefix) {
            let source = coordinateSource.withLock { $0 }
            let body = source?.respond(request.member.dropFirst(Self.coordinatePrefix.count))
            return body.map { AdminResponse(status: 200, body: $0) }
                ?? .failure(503, "node is starting; retry")
        }
        guard request == Self.reportRequest else { return await performAsLeader(request) }
        if isLeaving.load(ordering: .relaxed) { return .failure(503, "node is leaving") }
        let reporter = reporter.withLock { $0 }
        return await reporter?.report() ?? .failure(503, "node is starting; retry")
    }

    /// Without a leader only the list of members is available.
    private func performWithoutLeader(_ request: AdminRequest) async -> AdminResponse {
        guard request.verb == .members, let report = try? await replica.report() else {
            return .failure(500, "No cluster leader")
        }
        return AdminResponse(status: 200, body: json(of: report))
    }

    private func json(of report: ReplicaReport) -> [UInt8] {
        let tick = cluster.settings.tickMilliseconds
        return MemberReport(report: report, members: members, tickMilliseconds: tick).json
    }

    func performAsLeader(_ request: AdminRequest) async -> AdminResponse {
        guard sharedStatus.current.isLeader else { return Self.notLeader }
        do {
            if let response = try await performForCluster(request) { return response }
            switch request.verb {
            case .members:
                return AdminResponse(status: 200, body: json(of: try await replica.report()))
            case .raiseLevel: try await raiseLevel()
            default: try await autopilot.exclusively { try await performOnMember(request) }
            }
            return AdminResponse(status: 200, body: Array("true".utf8))
        } catch { return .failure(error) }
    }

    private func performOnMember(_ request: AdminRequest) async throws {
        // A member that leaves has just made this node the leader.
        if request.verb == .release { try await replica.barrier() }
        let report = try await replica.report()
        let status = report.status
        let node = try target(of: request, report: report)
        guard status.membership.contains(node) || [.remove, .release].contains(request.verb) else {
            throw unknown(request.member)
        }
        logger.notice(
            "admin request",
            metadata: ["verb": "\(request.verb)", "member": "\(request.member)"]
        )
        let state = report.memberStates[node]
        switch request.verb {
        case .transfer:
            guard state?.divergence == nil else {
                throw AdminError(409, "member's state is corrupt; run roost raft refill first")
            }
            try await transfer(to: node)
        case .promote: try await promote(node, status: status)
        case .demote: try await demote(node, status: status)
        case .remove: try await remove(node, status: status)
        case .release:
            try await checkRemovable(node, status: status)
            try await autopilot.release(node)
        case .refill: try await refill(node, state: state)
        default: throw AdminError(400, "not a request for the leader: \(request.verb)")
        }
    }

    private func target(of request: AdminRequest, report: ReplicaReport) throws -> NodeID {
        guard request.verb == .transfer, request.member.isEmpty else {
            return try node(named: request.member)
        }
        guard let successor = Self.successor(in: report) else {
            throw AdminError(409, "no other voter is reachable to take the leadership")
        }
        return successor
    }

    /// The reachable voter that has most of the log.
    private static func successor(in report: ReplicaReport) -> NodeID? {
        report.status.peers.filter {
            $0.isVoter && $0.ticksSinceContact < RaftLimits().electionTicks
                && report.memberLevels[$0.id] != nil
                && report.memberStates[$0.id]?.divergence == nil
        }
        .max { ($0.match, $1.id) < ($1.match, $0.id) }?.id
    }

    /// Silence counts from the election, so a voter must also have acknowledged an entry since.
    private static func reachableVoters(in report: ReplicaReport) -> [NodeID] {
        report.status.membership.incoming.filter { voter in
            guard let peer = report.status.peers.first(where: { $0.id == voter }) else {
                return voter == report.status.id
            }
            return peer.ticksSinceContact < RaftLimits().electionTicks
                && (peer.match > .zero || peer.state == .snapshot)
                && report.memberLevels[voter] != nil
        }
    }

    /// The ensemble changes first, since autopilot would undo a change that it lacks.
    private func promote(_ node: NodeID, status: Status) async throws {
        if status.peers.contains(where: { $0.id == node && $0.isCaughtUp }) {
            try await setRole(of: node, isObserver: false)
        }
        try await replica.changeMembership(.promote(node)) { $0.isVoter(node) }
    }

    private func demote(_ node: NodeID, status: Status) async throws {
        try await checkMajority(without: node)
        let wasToVote = try await replica.ensemble()?.entry(of: node.rawValue)?.isToVote == true
        if wasToVote || status.membership.isVoter(node) {
            try await setRole(of: node, isObserver: true)
        }
        if wasToVote, status.membership.isLearner(node) { return }
        try await replica.changeMembership(.demote(node)) { !$0.isVoter(node) }
    }

    private func setRole(of node: NodeID, isObserver: Bool) async throws {
        guard try await replica.report().level >= .four else { return }
        try await replica.apply(.setRole(node: node.rawValue, isObserver: isObserver))
    }

    /// By name, or by number.
    private func node(named name: String) throws -> NodeID {
        if let named = members.all.first(where: { $0.name == name }) { return named.node }
        guard let node = UInt64(name).map({ NodeID($0) }), members[node] != nil else {
            throw unknown(name)
        }
        return node
    }

    private func unknown(_ name: String) -> AdminError {
        AdminError(404, "unknown member \"\(name)\"; see roost members")
    }

    private func transfer(to node: NodeID) async throws {
        try await replica.begin(.transfer(to: node))
        try await ReplicaClient.wait("leadership transfer timed out after") {
            self.sharedStatus.current.leader == node
        }
    }

    /// Transfers leadership before shutdown, to the reachable voter that has most of the log; once
    /// it leads, it has every entry of this node's. Without a successor in time, the others hold an
    /// election when this node is gone.
    package func transferBeforeShutdown() async {
        do {
            let report = try await replica.report()
            guard report.status.role == .leader, let successor = Self.successor(in: report) else {
                return
            }
            try await replica.begin(.transfer(to: successor))
            let deadline = bootMilliseconds() + MemberLimits.shutdownTransferMilliseconds
            while sharedStatus.current.isLeader || sharedStatus.current.leader == nil,
                bootMilliseconds() < deadline
            {
                try await Task.sleep(for: .milliseconds(MemberLimits.shutdownPollMilliseconds))
            }
        } catch {
            logger.notice(
                "leadership transfer before shutdown failed",
                metadata: ["reason": "\(error)"]
            )
        }
    }

    /// Returns when this node has applied the new level.
    private func raiseLevel() async throws {
        let level = try await replica.report().level
        logger.notice("admin request", metadata: ["verb": "raiseLevel", "from": "\(level)"])
        switch try await replica.perform(.raiseLevel) {
        case .levelStays(let reason): throw AdminError(409, text(of: reason))
        case .failed(let error): throw AdminError(refusal: error)
        case .proposed, .begun, .report: break
        }
        try await ReplicaClient.wait("the new level is in the log but was not applied within") {
            try await self.replica.report().level > level
        }
    }

    private func text(of reason: LevelError) -> String {
        switch reason {
        case .isNewest(let level):
            return "the cluster is at level \(level), the newest that this version knows"
        case .notReady: return "leader is still starting or already raises the level; retry"
        case .statesDiffer:
            return "a member's state is corrupt; run roost raft refill first (see roost members)"
        case .members(let nodes, let level):
            let names = nodes.map { members[$0]?.name ?? "\($0.rawValue)" }
            return "cannot apply level \(level), or not connected: "
                + "\(names.joined(separator: ", ")); upgrade or remove them first"
        }
    }

    /// Returns when the refill has begun; the snapshot is sent afterwards.
    private func refill(_ node: NodeID, state: MemberStateHealth?) async throws {
        guard state?.divergence != nil else {
            throw AdminError(
                409,
                "state of \(members[node]?.name ?? "the node") is not corrupt; nothing to refill"
            )
        }
        try await replica.begin(.refill(node))
    }

    private func remove(_ node: NodeID, status: Status) async throws {
        try await checkRemovable(node, status: status)
        // A release, or an interrupted join or removal, leaves a record without a membership.
        if status.membership.contains(node) {
            try await replica.changeMembership(.remove(node)) { !$0.contains(node) }
        }
        try await autopilot.forget(node)
    }

    private func checkRemovable(_ node: NodeID, status: Status) async throws {
        guard node != status.id else {
            throw AdminError(
                409,
                "\(members[node]?.name ?? "the node") is the leader; move leadership first "
                    + "(roost raft transfer)"
            )
        }
        try await checkMajority(without: node)
    }

    /// A change that leaves no reachable majority could be neither committed nor reverted.
    private func checkMajority(without node: NodeID) async throws {
        // A new leader has not heard from all voters yet.
        try await ReplicaClient.waitBriefly {
            let report = try await self.replica.report()
            return Self.reachableVoters(in: report) == report.status.membership.incoming
        }
        let report = try await replica.report()
        guard report.status.membership.isVoter(node) else { return }
        let (voters, reachable) = (
            report.status.membership.incoming, Self.reachableVoters(in: report)
        )
        // The present voters commit the change too.
        guard reachable.count * 2 > voters.count else {
            throw AdminError(
                409,
                "change needs a majority: \(reachable.count) of \(voters.count) voters reachable; "
                    + "restart the others first, and stop a member after it is removed"
            )
        }
        let staying = voters.filter { $0 != node }
        let stayingReachable = reachable.filter { $0 != node }
        guard stayingReachable.count * 2 > staying.count else {
            throw AdminError(
                409,
                "change would lose quorum: \(stayingReachable.count) of \(staying.count) "
                    + "remaining voters reachable; restart the others first"
            )
        }
    }
}

extension AdminResponse {
    fileprivate static func failure(_ error: any Error) -> AdminResponse {
        .failure((error as? AdminError)?.status ?? 500, "\(error)")
    }
}
