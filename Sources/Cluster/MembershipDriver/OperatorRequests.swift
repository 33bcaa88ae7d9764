import ConsulProtocol
import LogCommands
import Membership
import PeerProtocol
import Raft
import Replica
import StateMachine

/// Consul's operator requests, and reconfigs. The node that gets one composes it of requests to
/// the leader.
extension ClusterAdmin {
    /// Nil for a request that only the leader can run.
    func performHere(_ request: AdminRequest) async throws -> AdminResponse? {
        switch request.verb {
        case .ownAutopilotConfiguration: return try await autopilotConfiguration()
        case .removePeer:
            return await perform(AdminRequest(.remove, member: request.member)).asConsul("")
        case .transferLeader:
            let response = await perform(AdminRequest(.transfer, member: request.member))
            return response.asConsul(#"{"Success":true}"#)
        case .leave:
            try await leave()
            return AdminResponse(status: 200, body: [])
        default: return nil
        }
    }

    /// Nil for a request about one member.
    func performForCluster(_ request: AdminRequest) async throws -> AdminResponse? {
        switch request.verb {
        case .autopilotConfiguration:
            try await replica.barrier()
            return try await autopilotConfiguration()
        case .autopilotHealth: return try await autopilot.report().health
        case .autopilotState: return try await autopilot.report().state
        case .reconfigure:
            guard let reconfiguration = Reconfiguration(decoding: request.payload) else {
                throw AdminError(400, "malformed reconfig")
            }
            let result = try await autopilot.reconfigure(reconfiguration)
            return AdminResponse(status: 200, body: result.encoded)
        default: return nil
        }
    }

    /// The response if the leader's version does not know the request; nil if every version does.
    static func refusal(of verb: AdminRequest.Verb, byOlder leader: String) -> AdminResponse? {
        switch verb {
        case .reconfigure:
            AdminResponse(status: 200, body: ReconfigurationResult.failed(.unimplemented).encoded)
        case .autopilotConfiguration, .autopilotHealth, .autopilotState, .release:
            .failure(500, "leader \(leader) runs an older version; upgrade it, then try again")
        default: nil
        }
    }

    private func autopilotConfiguration() async throws -> AdminResponse {
        let configuration = try await autopilot.configuration()
        let body = configuration.values.json(indexes: configuration.indexes)
        return AdminResponse(status: 200, body: body)
    }

    /// `consul leave`: has this member released, then stops. The only voter only stops.
    private func leave() async throws {
        let status = sharedStatus.current
        if !status.isAlone, status.notServingReason == nil {
            guard status.level >= .four else {
                throw AdminError(
                    409,
                    "\(status.name) could not return to a cluster below level 4: SIGTERM stops "
                        + "it, and roost raft remove \(status.name) removes it from the cluster"
                )
            }
            // Its entry keeps its place for its return.
            try await ReplicaClient.wait("this member was not listed within") {
                try await self.replica.ensemble()?.entry(of: status.node.rawValue) != nil
            }
            if sharedStatus.current.isLeader {
                try await perform(AdminRequest(.transfer)).requireSuccess()
            }
            try await whileLeaving {
                try await perform(AdminRequest(.release, member: status.name)).requireSuccess()
            }
        }
        depart()
    }

    /// Removes a released or dead member, so that another data directory can have its name.
    func vacate(for request: JoinRequest) async throws {
        guard let member = members.all.first(where: { $0.name == request.name }),
            member.directoryID != request.directoryID
        else { return }
        try await autopilot.exclusively {
            guard try await replica.report().memberLevels[member.node] == nil else { return }
            // A new leader's state may lack the last changes of the members and the rules.
            try await replica.barrier()
            let view = try await autopilot.view()
            let isAtItsAddress = members[member.node]?.address == request.address
            switch view.vacancy(of: member.node, isAtItsAddress: isAtItsAddress) {
            case .taken: return
            case .pending:
                throw AdminError(409, "name \(member.name) is taken until its member is released")
            case .free:
                if !view.released.contains(member.node) { try await autopilot.release(member.node) }
                try await autopilot.replace(member.node)
            }
        }
    }

    /// Asks for this joined node's vote, or tells whether autopilot has yet to give it.
    /// - Returns: 200 when there is nothing more to wait for.
    func requestVote(as settings: EnsembleSettings) async -> AdminResponse {
        let done = AdminResponse(status: 200, body: [])
        do {
            // While it catches up, the node sees the levels of the past.
            try await replica.barrier()
            let status = sharedStatus.current
            guard try await replica.report().level >= .four else {
                if settings.isSetAsObserver { return done }
                return await perform(AdminRequest(.promote, member: status.name))
            }
            let entry = try await replica.ensemble()?.entry(of: status.node.rawValue)
            return entry?.isToVote == false ? done : .failure(409, "waiting for autopilot")
        } catch { return .failure(500, "\(error)") }
    }
}

extension AdminResponse {
    /// Consul has one status for all errors of these requests.
    fileprivate func asConsul(_ success: String) -> AdminResponse {
        status == 200
            ? AdminResponse(status: 200, body: Array(success.utf8))
            : AdminResponse(status: 500, body: body)
    }

    fileprivate func requireSuccess() throws(AdminError) {
        guard status != 200 else { return }
        throw AdminError(status, String(decoding: body, as: UTF8.self))
    }
}
