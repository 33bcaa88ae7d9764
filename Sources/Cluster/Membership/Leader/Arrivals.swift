import Bytes
import Clocks
import LogCommands
package import PeerProtocol
package import Raft
import Replica
import StateMachine

/// Finds the servers that are about to become voters. A stop may wait for them.
extension Roster {
    /// Notes a server that wants to join. It introduces itself to all members, and each keeps
    /// track, since any of them may be the next leader.
    mutating func noteApplicant(_ other: Introduction) {
        guard other.foundingID == nil, settings.isOwn(datacenter: other.datacenter) else { return }
        upkeep.applicants = recentApplicants
        guard upkeep.applicants.count < MembershipLimits.peersMax else { return }
        upkeep.applicants[other.server.name] = upkeep.tickedAt
    }

    /// How many servers want to join, although this one's settings admit none.
    package var refusedServerCount: Int { obstacleToGrowth == nil ? 0 : recentApplicants.count }

    private var recentApplicants: [String: MonotonicTime] {
        upkeep.applicants.filter {
            upkeep.tickedAt - $0.value < MembershipLimits.applicantMilliseconds
        }
    }

    /// The addresses of unreachable servers that should vote. Only a probe shows whether they run:
    /// a hung process stays connected, and a new server has no connection yet.
    package func awaitedAddresses(in view: Autopilot.View) -> [String] {
        let awaited = members.filter { member in
            view.entry(of: member.node)?.isToVote != false
                && view.health.condition(of: member.node) == .unreachable
        }
        let lines = view.ensemble.entries.filter { $0.member == nil && $0.isToVote }
            .map { HostPort(host: $0.server.host, port: Int($0.server.quorumPort)).text }
        return awaited.map(\.address) + lines
    }

    /// The names of the servers, other than `node`, that are catching up or about to vote.
    /// - Parameter responses: what the `awaitedAddresses` have responded.
    package func arrivals(
        beside node: NodeID,
        in view: Autopilot.View,
        committed: LogIndex,
        responses: [InquiryResponse]
    ) -> [String] {
        let settled = members.filter {
            $0.node == node || view.health.isAboutToStop($0.node)
                || view.status.membership.isVoter($0.node)
                    && view.carries($0.node, upTo: committed)
        }
        let advancing = members.filter { member in
            view.entry(of: member.node)?.isToVote != false
                && [.behind, .awaitsVote, .healthy].contains(view.health.condition(of: member.node))
        }
        let found = (servers(in: responses) + advancing).map(\.name) + recentApplicants.keys
        return Set(found).subtracting(settled.map(\.name)).sorted()
    }

    /// The members whose name or address a new data directory asks for.
    package func predecessors(of request: JoinRequest) -> [MemberEntry] {
        guard member(withDirectory: request.directoryID) == nil else { return [] }
        return members.filter { $0.name == request.name || $0.address == request.address }
    }

    /// Whether the last handshake with this member still holds.
    package func isConnected(to node: NodeID) -> Bool { peers[node]?.link != nil }

    /// The responding servers that are in this cluster, or in none yet.
    package func servers(in responses: [InquiryResponse]) -> [MemberEntry] {
        responses.compactMap { response in
            guard case .introduction(let other) = response.body else { return nil }
            return other.foundingID == nil || other.foundingID == foundingID ? other.server : nil
        }
    }
}
