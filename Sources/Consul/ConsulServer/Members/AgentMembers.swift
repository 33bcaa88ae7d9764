import AgentAPI
import Bytes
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
        let servers = try servers(loop)
        var members = isWAN ? servers : servers + (try agents(loop))
        let names = Set(members.map(\.name))
        members += try released(loop).filter { !names.contains($0.name) }
        return tags(loop.settings, hasOneServer: servers.count == 1)
            .list(members, isWAN: isWAN, filter: filter, for: request.caller, limits: loop.limits)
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
