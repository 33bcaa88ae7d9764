import Bytes
import Commands
import Logging
import PeerProtocol
import Raft
import RaftStore
import Replica

/// Keeps the members' serfHealth checks in Consul's catalog up to date, on the leader. A member
/// that was silent for `ServerLimits.memberSilenceMilliseconds` becomes critical, which also ends
/// the sessions that depend on the check, as in Consul.
struct SerfHealthReporter: Sendable {
    private let replica: ReplicaClient
    private let sharedStatus: SharedStatus
    private let members: MemberRegistry
    private let rescue: ServiceRescue
    private let logger: Logger

    init(
        _ replica: ReplicaClient,
        _ sharedStatus: SharedStatus,
        _ members: MemberRegistry,
        _ rescue: ServiceRescue,
        logger: Logger
    ) {
        self.replica = replica
        self.sharedStatus = sharedStatus
        self.members = members
        self.rescue = rescue
        self.logger = logger
    }

    /// - Throws: on cancellation.
    func call() async throws {
        /// The reported health, in this term.
        var reported: [NodeID: Bool] = [:]
        var term = Term(0)
        while true {
            try await Task.sleep(for: .milliseconds(ServerLimits.memberHealthMilliseconds))
            guard sharedStatus.current.isLeader, let status = try await replica.statusIfAvailable(),
                status.role == .leader
            else { continue }
            if status.term != term {
                term = status.term
                reported = [status.id: false]
            }
            for (node, isAlive) in Self.alive(status) where reported[node] != isAlive {
                // A member without a record registers itself when it starts.
                if await updateCheck(node, isAlive, term) { reported[node] = isAlive }
            }
        }
    }

    /// The members that are certainly alive, and those that are certainly not.
    static func alive(_ status: Status) -> [(node: NodeID, isAlive: Bool)] {
        var found = [(node: status.id, isAlive: true)]
        for peer in status.peers {
            let silence = Int64(peer.ticksSinceContact) * ServerLimits.tickMilliseconds
            if silence >= ServerLimits.memberSilenceMilliseconds {
                found.append((peer.id, false))
            } else if silence < ServerLimits.memberHealthMilliseconds {
                found.append((peer.id, true))
            }
        }
        return found
    }

    /// False if the update must be retried.
    private func updateCheck(_ node: NodeID, _ isAlive: Bool, _ term: Term) async -> Bool {
        guard let member = members[node] else { return false }
        if !isAlive { await rescue.moveServices(from: node) }
        let command = UpdateCheck(
            node: ByteString(member.name),
            checkID: "serfHealth",
            status: isAlive ? .passing : .critical,
            output: isAlive ? "Agent alive and reachable" : "Agent not live or unreachable",
            term: term.rawValue
        )
        do {
            let response = try await replica.propose(command.encode(CommandHeader()))
            guard case .applied = response else { return false }
        } catch {
            logger.debug(
                "failed to update a member's health, retrying",
                metadata: ["reason": "\(error)"]
            )
            return false
        }
        if !isAlive {
            logger.warning(
                "member unreachable, marked critical",
                metadata: ["member": "\(member.name)"]
            )
        }
        return true
    }
}
