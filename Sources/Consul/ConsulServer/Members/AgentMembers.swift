import AgentAPI
import Bytes
import ConsulProtocol
import Filters
import HTTP
import LogCommands
import Replica
import StateMachine

/// /v1/agent/members: servers and agents, and whether they are alive.
enum AgentMembers {
    /// Lists Raft's members, not the instances of the service "consul", which anybody may register.
    static func list(
        isWAN: Bool,
        filter: Filter?,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> Response {
        let members = try members(isWAN: isWAN, on: loop)
        return tags(loop.settings, hasOneServer: loop.status.servers.count == 1)
            .list(members, isWAN: isWAN, filter: filter, for: request.caller, limits: loop.limits)
    }

    private static func members(isWAN: Bool, on loop: ConsulLoop) throws(StateError)
        -> [AgentMember]
    {
        let members = try servers(loop) + (isWAN ? [] : agents(loop))
        let names = Set(members.map(\.name))
        return try members + released(loop).filter { !names.contains($0.name) }
    }

    /// Probes and all agents ask for them, so they are kept for longer the more nodes there are.
    static func counts(on loop: ConsulLoop) throws(StateError) -> MemberCounts {
        let now = loop.replica.clock.monotonic()
        if let kept = loop.memberCounts, now < kept.until { return kept.counts }
        let counts = MemberCounts(of: try members(isWAN: false, on: loop))
        let took = loop.replica.clock.monotonic() - now
        loop.memberCounts = (counts, now + took * ConsulLimits.memberCountsPauseFactor)
        return counts
    }

    /// Raft's members, as Go prints hashicorp/raft's configuration.
    static func raftConfiguration(on loop: ConsulLoop) throws(StateError) -> String {
        let servers = zip(loop.status.servers, try servers(loop)).map { server, member in
            let suffrage = server.isVoter ? "Voter" : "Nonvoter"
            return "{Suffrage:\(suffrage) ID:\(member.id) Address:\(server.address)}"
        }
        return "[\(servers.joined(separator: " "))]"
    }

    /// The JSON of servers that have no cluster yet.
    static func list(_ servers: [ReplicaStatus.Server], _ settings: ConsulSettings) -> [UInt8] {
        tags(settings, hasOneServer: false).list(
            servers.map(member(_:)),
            isWAN: false,
            filter: nil,
            for: .unrestricted,
            limits: settings.limits
        ).body
    }

    private static func tags(_ settings: ConsulSettings, hasOneServer: Bool) -> MemberTags {
        MemberTags(
            datacenter: ByteString(settings.datacenter),
            hasACLs: settings.tokens.isEnabled,
            hasOneServer: hasOneServer
        )
    }

    private static func member(_ server: ReplicaStatus.Server) -> AgentMember {
        member(named: ByteString(server.name), at: server.address)
    }

    private static func member(named name: ByteString, at peer: String) -> AgentMember {
        let address = HostPort(peer)
        return AgentMember(
            name: name,
            address: ByteString(address?.host ?? peer),
            id: "",
            peerPort: address?.port ?? 0
        )
    }

    private static func servers(_ loop: ConsulLoop) throws(StateError) -> [AgentMember] {
        var members: [AgentMember] = []
        for server in loop.status.servers {
            let name = ByteString(server.name)
            let (node, check) = try loop.replica.read { view throws(StateError) in
                (try view.node(name), try view.check(node: name, id: AgentHandler.ownCheck))
            }
            var member = member(server)
            if let node {
                member.address = node.definition.address
                member.id = node.definition.id
            }
            // The leader's check says whether another member is alive; this one is.
            let isSilent = check?.definition.status == .critical
            if isSilent, server.node != loop.status.node { member.status = .failed }
            members.append(member)
        }
        return members
    }

    /// Servers that have left, or that autopilot has released, until they are removed for good.
    private static func released(_ loop: ConsulLoop) throws(StateError) -> [AgentMember] {
        try loop.replica.read { view throws(StateError) -> [AgentMember] in
            let ensemble = try view.ensemble
            var members: [AgentMember] = []
            for record in try view.members {
                guard ensemble?.entry(of: record.node)?.member?.isAway == true else { continue }
                var gone = member(named: record.name, at: record.address.text)
                gone.status = .left
                members.append(gone)
            }
            return members
        }
    }

    static func agentNames(on loop: ConsulLoop) throws(StateError) -> (
        live: [String], failed: [String]
    ) {
        let agents = try agents(loop)
        return (
            agents.filter { $0.status == .alive }.map(\.name.text),
            agents.filter { $0.status == .failed }.map(\.name.text)
        )
    }

    /// Agents, and those that left lately.
    private static func agents(_ loop: ConsulLoop) throws(StateError) -> [AgentMember] {
        let servers = [loop.place] + loop.otherPlaces
        return try loop.replica.read { view throws(StateError) -> [AgentMember] in
            var members: [AgentMember] = []
            for record in try view.nodes() {
                let name = record.definition.name
                guard !servers.contains(where: { $0.node == name }),
                    let (node, check) = try AgentMembership.agent(name, in: view)
                else { continue }
                var member = AgentMember(name: name, address: node.address, id: node.id)
                if check.status == .critical { member.status = .failed }
                members.append(member)
            }
            var names = Set(members.map(\.name))
            for server in servers {
                let own = try view.service(node: server.node, id: AgentHandler.ownService)
                for gone in own?.definition.departures ?? [] where names.insert(gone.name).inserted
                {
                    var member = AgentMember(name: gone.name, address: gone.address, id: gone.id)
                    member.status = .left
                    members.append(member)
                }
            }
            return members
        }
    }
}
