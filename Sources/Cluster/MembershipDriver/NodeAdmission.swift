import AdminProtocol
import Bytes
import LogCommands
package import Logging
import Membership
import PeerProtocol
import PeerTransport
import Raft
import RaftStore
package import Replica

/// Admits nodes that ask to join the cluster.
package struct NodeAdmission: Sendable {
    let replica: ReplicaClient
    let members: MemberRegistry
    let sharedStatus: SharedStatus
    let logger: Logger

    package init(
        replica: ReplicaClient,
        members: MemberRegistry,
        sharedStatus: SharedStatus,
        logger: Logger
    ) {
        self.replica = replica
        self.members = members
        self.sharedStatus = sharedStatus
        self.logger = logger
    }

    /// Adds a node as a learner, or records a member's new name and address. Only the leader can;
    /// the others name it in their refusal.
    func admit(_ request: JoinRequest) async -> Result<JoinGrant, PeerRefusal> {
        if let refusal = members.roster.read({ $0.refusal(of: request) }) {
            return .failure(refusal)
        }
        let status = sharedStatus.current
        guard status.isLeader else {
            guard !status.leaderAddress.isEmpty else {
                let text =
                    status.lastContactMilliseconds < MembershipLimits.deadMilliseconds
                    ? "no leader yet"
                    : "no leader; if most voters are lost for good, see Troubleshooting.md"
                return .failure(PeerRefusal(.notReady, text))
            }
            return .failure(PeerRefusal(.notLeader, status.leaderAddress))
        }
        if let refusal = members.roster.read({ $0.leadersRefusal(of: request) }) {
            return .failure(refusal)
        }
        do { return .success(try await admitAsLeader(request)) } catch let refusal as PeerRefusal {
            return .failure(refusal)
        } catch let error as AdminError {
            // Another change is pending, or the leader changed: the node retries.
            return .failure(PeerRefusal(.notReady, error.text))
        } catch {
            return .failure(PeerRefusal(.notReady, "\(error)"))
        }
    }

    private func admitAsLeader(_ request: JoinRequest) async throws -> JoinGrant {
        let membership = try await replica.status().membership
        try requireRoom(for: request)
        try await deregisterFormerName(of: request)
        let greatest = (members.all.map(\.node) + membership.members).max()
        let command = AdmitMember(
            least: (greatest?.rawValue ?? 0) + 1,
            name: ByteString(request.name),
            address: ByteString(request.address),
            directoryID: ByteString(request.directoryID)
        )
        let outcome = try await replica.apply(command.encode(CommandHeader()))
        guard case .member(.admitted(let number)) = outcome else {
            guard case .member(.nameTaken(let other)) = outcome else {
                throw AdminError.failed("unexpected result of the join command")
            }
            throw Roster.nameTaken(request.name, by: NodeID(other))
        }
        let node = NodeID(number)
        // Read anew: a new leader may have dropped what an earlier attempt added.
        if !(try await replica.status().membership.contains(node)) {
            try await replica.changeMembership(by: .admit(node, request.levels)) {
                $0.contains(node)
            }
        }
        if !membership.contains(node) {
            logger.notice(
                "node joining",
                metadata: ["name": "\(request.name)", "address": "\(request.address)"]
            )
        }
        return members.roster.read { $0.grant(node, to: request) }
    }

    /// Nobody would keep the health of a renamed member's former catalog node current.
    private func deregisterFormerName(of request: JoinRequest) async throws {
        let former = members.roster.read { $0.formerName(of: request) }
        guard let former, former.lowercased() != request.name.lowercased() else { return }
        _ = try await replica.apply(Deregister(node: ByteString(former)).encode(CommandHeader()))
    }

    /// Each node stores all members in one record of limited size.
    private func requireRoom(for request: JoinRequest) throws {
        let anyID = RandomID.unknown
        let others = members.all.filter { $0.directoryID != request.directoryID }
        let all = others.map { ($0.name, $0.address) } + [(request.name, request.address)]
        let record = BootstrapRecord(
            directoryID: anyID,
            hasBegun: true,
            members: all.map { name, address in
                BootstrapRecord.Member(
                    node: NodeID(1),
                    name: name,
                    address: address,
                    directoryID: anyID
                )
            }
        )
        guard !record.isStorable else { return }
        throw PeerRefusal(
            .failed,
            "too many members (\(all.count)) for their names and addresses to be stored; remove "
                + "dead ones (roost raft remove NAME) or use shorter names"
        )
    }
}
