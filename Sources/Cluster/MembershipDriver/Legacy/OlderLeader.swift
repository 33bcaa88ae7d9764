import AdminProtocol
import LogCommands
import Membership
import PeerProtocol
import Raft
import Replica
import StateMachine

/// Serves clusters below level 4, and can go when `ClusterLevel.oldest` is 4.
extension ClusterAdmin {
    /// The response in place of a leader whose version does not know the request, and would close
    /// the connection; nil if the request may be sent.
    /// - Parameter level: the cluster's level.
    func refusal(
        of request: LeaderRequest,
        byOlder leader: MemberEntry,
        at level: ClusterLevel
    ) async -> AdminResponse? {
        let text = "leader \(leader.name) runs an older version; upgrade it, then try again"
        switch request {
        case .members, .canStop, .transferToSuccessor, .change(.remove, _), .change(.promote, _),
            .change(.demote, _), .change(.transfer, _), .change(.refill, _):
            return nil
        case .raiseLevel:
            guard await isVersion(of: leader, before: .two) else { return nil }
            return .failure(.conflict(text))
        case .reconfigure:
            guard level < .four, await isVersion(of: leader, before: .four) else { return nil }
            return .content(ReconfigurationResult.failed(.unimplemented).encoded)
        case .autopilotConfiguration, .autopilotHealth, .autopilotState, .change(.release, _):
            guard level < .four, await isVersion(of: leader, before: .four) else { return nil }
            return .failure(.failed(text))
        }
    }

    /// Below level 4 no autopilot gives votes, so a joined node asks for its own.
    func requestPromotion(of name: String, as settings: EnsembleSettings) async -> AdminResponse {
        settings.isSetAsObserver ? .done : await askLeader(.change(.promote, member: name))
    }

    /// Whether the member is known to run a version that cannot apply `level`.
    private func isVersion(of member: MemberEntry, before level: ClusterLevel) async -> Bool {
        guard let levels = try? await replica.report().memberLevels[member.node] else {
            return false
        }
        return levels.upperBound < level
    }
}
