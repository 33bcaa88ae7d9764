import Bytes
import Commands
import ConsulACL
import ConsulProtocol
import Replica
import StateMachine

/// /v1/agent/members: servers and agents, and whether they are alive.
enum AgentMembers {
    private struct Member {
        var name: ByteString
        var address: ByteString
        var port = 0
        var id: ByteString = ""
        var status = Status.alive
        var isServer = false
    }

    /// Serf's numbers.
    private enum Status: Int {
        case alive = 1
        case left = 3
        case failed = 4
    }

    struct Input {
        var isWAN: Bool
        var filter: Filter?
    }

    static func decode(_ request: Request, on loop: ConsulLoop) throws(Response) -> Input {
        // `consul members` sends "_all".
        let segment = request.parameters.first("segment")
        let isWAN = !request.parameters.first("wan").isEmpty
        if !segment.isEmpty && segment != "_all" {
            if isWAN { throw Response.text(400, "Cannot provide a segment with wan=true") }
            throw Response.text(500, "Network segments are not supported in this version of Consul")
        }
        let filter = try AgentHandler.decodeFilter(request, schema: Schemas.member, on: loop)
        return Input(isWAN: isWAN, filter: filter)
    }

    /// Lists Raft's members, not the instances of the service "consul", which anybody may register.
    static func handle(
        _ input: Input,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        let servers = try servers(loop)
        let members = input.isWAN ? servers : servers + (try agents(loop))
        var json = JSONWriter()
        var hasHidden = false
        json.beginArray()
        // As `consul members` shows them.
        for var member in members.sorted(by: { $0.name < $1.name }) {
            let isReadable = request.allows(AccessRight(.node, .read, on: member.name))
            if input.isWAN {
                member.name = ByteString("\(member.name.text).\(loop.settings.datacenter)")
            }
            var element = JSONWriter()
            write(member, isOnly: servers.count == 1, settings: loop.settings, to: &element)
            guard AgentHandler.admits(input.filter, json: element.bytes) else { continue }
            if isReadable { json.raw(element.bytes) } else { hasHidden = true }
        }
        json.endArray()
        return AgentHandler.list(json.bytes, hasHidden: hasHidden, for: request)
    }

    /// This node.
    static func own(_ loop: ConsulLoop, to json: inout JSONWriter) {
        let settings = loop.settings
        let member = Member(
            name: ByteString(settings.nodeName),
            address: ByteString(settings.address),
            port: settings.peerPort,
            id: settings.catalogNodeID,
            isServer: true
        )
        write(member, isOnly: loop.status.isAlone, settings: loop.settings, to: &json)
    }

    /// The JSON of servers that have no cluster yet.
    static func list(_ servers: [ReplicaStatus.Server], _ settings: ConsulSettings) -> [UInt8] {
        var json = JSONWriter()
        json.beginArray()
        for server in servers {
            write(member(server), isOnly: false, settings: settings, to: &json)
        }
        json.endArray()
        return json.bytes
    }

    private static func member(_ server: ReplicaStatus.Server) -> Member {
        let address = HostPort(server.address)
        return Member(
            name: ByteString(server.name),
            address: ByteString(address?.host ?? server.address),
            port: address?.port ?? 0,
            isServer: true
        )
    }

    private static func servers(_ loop: ConsulLoop) throws(StateError) -> [Member] {
        var members: [Member] = []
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

    /// Agents, and those that left lately.
    private static func agents(_ loop: ConsulLoop) throws(StateError) -> [Member] {
        let servers = [loop.place] + loop.otherPlaces
        return try loop.replica.read { view throws(StateError) -> [Member] in
            var members: [Member] = []
            for record in try view.nodes() {
                let name = record.definition.name
                guard !servers.contains(where: { $0.node == name }),
                    let (node, check) = try AgentMembership.agent(name, in: view)
                else { continue }
                var member = Member(name: name, address: node.address, id: node.id)
                if check.status == .critical { member.status = .failed }
                members.append(member)
            }
            for server in servers {
                let own = try view.service(node: server.node, id: AgentHandler.ownService)
                for departure in own?.definition.departures ?? []
                where !members.contains(where: { $0.name == departure.name }) {
                    members.append(
                        Member(
                            name: departure.name,
                            address: departure.address,
                            id: departure.id,
                            status: .left
                        )
                    )
                }
            }
            return members
        }
    }

    private static func write(
        _ member: Member,
        isOnly: Bool,
        settings: ConsulSettings,
        to json: inout JSONWriter
    ) {
        json.beginObject()
        json.member("Name", member.name)
        json.member("Addr", member.address)
        json.member("Port", member.port)
        AgentIdentity.table("Tags", to: &json) { json in
            let acls = settings.tokens.isEnabled ? "1" : "0"
            let ofServers = ["bootstrap", "ft_fs", "port", "raft_vsn"]
            for (name, value) in [
                ("acls", acls), ("bootstrap", "1"), ("build", "\(settings.version):"),
                ("dc", settings.datacenter), ("ft_fs", "1"), ("id", member.id.text),
                ("port", "\(member.port)"), ("raft_vsn", "3"),
                ("role", member.isServer ? "consul" : "node"), ("segment", ""), ("vsn", "2"),
                ("vsn_max", "3"), ("vsn_min", "2"),
            ] where member.isServer || !ofServers.contains(name) {
                if name != "bootstrap" || isOnly {
                    AgentIdentity.text(name, value: value, to: &json)
                }
            }
        }
        for (name, value) in [
            ("Status", member.status.rawValue), ("ProtocolMin", 1), ("ProtocolMax", 5),
            ("ProtocolCur", 2), ("DelegateMin", 2), ("DelegateMax", 5), ("DelegateCur", 4),
        ] {
            json.member(name, value)
        }
        json.endObject()
    }
}
