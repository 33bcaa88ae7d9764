import Bytes
import ConsulServer
import Foundation
import LogCommands
import Raft
import Replica
import Testing
import VirtualReplica

/// Behind a load balancer a service's heartbeats went to servers that did not know it, and each
/// registration added another instance.
@Suite("Agent calls through any server") struct AgentPlacementTests {
    /// n1 is asked, n2 and n3 are its peers on other machines.
    private let node: TestNode

    init() throws { try self.init(deniesByDefault: false) }

    private init(deniesByDefault: Bool, level: ClusterLevel = .newest) throws {
        node = try TestNode { settings in
            settings.address = "10.0.0.1"
            settings.allowsScripts = true
            settings.tokens.isEnabled = deniesByDefault
            settings.tokens.allowsByDefault = false
        }
        try node.raiseLevel(to: level)
        node.replica.sharedStatus.update { status in
            status.servers = (1...3).map { number in
                ReplicaStatus.Server(
                    node: NodeID(UInt64(number)),
                    name: "n\(number)",
                    address: "10.0.0.\(number):8300",
                    isVoter: true
                )
            }
        }
        for name in ["n2", "n3"] { try setHealth(of: name, .passing) }
    }

    private func setHealth(of server: String, _ status: CheckStatus) throws {
        let check = CheckDefinition(node: "", id: CheckDefinition.ofAgent, status: status)
        let definition = NodeDefinition(name: ByteString(server), address: "10.0.0.9")
        try propose(Register(node: definition, checks: [check]))
    }

    private func propose(_ command: Register) throws {
        var header = CommandHeader()
        header.level = .two
        try node.replica.leaderProposes(command.encode(header))
    }

    /// The service "web" with a TTL check, as a program at 10.0.0.7 has registered it at n2.
    private func registerElsewhere() throws {
        let machine = ByteString([4, 10, 0, 0, 7])
        var service = ServiceDefinition(id: "web", name: "web")
        service.optional[20] = machine
        var check = CheckDefinition(
            node: "",
            id: "service:web",
            status: .passing,
            serviceID: "web",
            ttlMilliseconds: 30_000
        )
        check.optional[20] = machine
        try propose(Register(node: NodeDefinition(name: "n2"), service: service, checks: [check]))
    }

    /// The nodes on which the service has instances.
    private func places(of service: String = "web") throws -> [String] {
        let list = try node.connect().ask("GET", "/v1/catalog/service/\(service)").body
        return list.components(separatedBy: "\"Node\":\"").dropFirst().map { String($0.prefix(2)) }
    }

    @Test func `a heartbeat finds its service at another server`() throws {
        try registerElsewhere()
        let client = try node.connect(from: "10.0.0.7")
        #expect(try client.ask("PUT", "/v1/agent/check/pass/service:web").status == 200)
        let key = CheckKey(node: "n2", check: "service:web")
        #expect(node.replica.heartbeats.checks == [key])
        #expect(try client.ask("PUT", "/v1/agent/check/warn/service:web?note=hm").status == 200)
        #expect(try client.ask("GET", "/v1/health/checks/web").body.contains("\"Output\":\"hm\""))
        #expect(try client.ask("GET", "/v1/agent/health/service/id/web").status == 429)
        #expect(try client.ask("GET", "/v1/agent/service/web").status == 200)
        #expect(try places() == ["n2"])
    }

    /// By the follower's own state there is no maintenance to end.
    @Test(
        arguments: [
            ("maintenance", "_node_maintenance", ""),
            ("service/maintenance/web", "_service_maintenance:web", "web"),
        ] as [(String, ByteString, ByteString)]
    )
    func `maintenance ends though this server has not applied its beginning`(
        path: String,
        check: ByteString,
        service: ByteString
    ) throws {
        let client = try node.connect()
        let web = #"{"Name":"web"}"#
        #expect(try client.ask("PUT", "/v1/agent/service/register", web).status == 200)
        node.replica.sharedStatus.update { status in
            status.role = .follower
            status.leader = NodeID(2)
        }
        node.replica.isPaused = true
        var beginning = Register(node: NodeDefinition(name: "n1"), skipNodeUpdate: true)
        beginning.checks = [CheckDefinition(node: "n1", id: check, serviceID: service)]
        try client.request("PUT", "/v1/agent/\(path)?enable=false")
        try propose(beginning)
        try node.replica.resume()
        #expect(TestAnswer(try client.received()).status == 200)
        #expect(try client.ask("GET", "/v1/health/state/critical").body == "[]")
    }

    @Test func `another machine's service is not found`() throws {
        try registerElsewhere()
        for address in ["10.0.0.8", "127.0.0.1"] {
            let client = try node.connect(from: address)
            #expect(try client.ask("PUT", "/v1/agent/check/pass/service:web").status == 404)
            #expect(try client.ask("PUT", "/v1/agent/service/deregister/web").status == 200)
        }
        #expect(try places() == ["n2"])
    }

    /// The check of rights looked only at this server's node, and permitted what it did not find.
    @Test(arguments: [
        ("GET", "service/web", 403), ("GET", "health/service/id/web", 403),
        ("GET", "service/own", 403), ("GET", "service/OWN", 404), ("GET", "service/WEB", 404),
        ("GET", "health/service/id/OWN", 404), ("GET", "service/OWN?hash=1", 404),
        ("PUT", "service/deregister/web", 403), ("PUT", "check/fail/SERVICE:WEB", 403),
    ])
    func `a client without rights gets no service, wherever it is and however it is spelled`(
        method: String,
        path: String,
        status: Int
    ) throws {
        let guarded = try Self(deniesByDefault: true)
        try guarded.registerElsewhere()
        let own = ServiceDefinition(id: "own", name: "own")
        try guarded.propose(
            Register(node: NodeDefinition(name: "n1"), skipNodeUpdate: true, service: own)
        )
        let client = try guarded.node.connect(from: "10.0.0.7")
        #expect(try client.ask(method, "/v1/agent/\(path)").status == status)
    }

    /// That server may be of a version that runs it though only its local commands are enabled.
    @Test func `at level 2 no command is put on another server`() throws {
        let older = try Self(deniesByDefault: false, level: .two)
        try older.registerElsewhere()
        let client = try older.node.connect(from: "10.0.0.7")
        let check = #"{"Name":"c","ServiceID":"web","Args":["true"],"Interval":"9s"}"#
        let response = try client.ask("PUT", "/v1/agent/check/register", check)
        #expect(response.status == 500)
        #expect(response.body.hasSuffix("at its service's server, n2"))
    }

    @Test func `a service is deregistered through another server`() throws {
        try registerElsewhere()
        let client = try node.connect(from: "10.0.0.7")
        #expect(try client.ask("PUT", "/v1/agent/service/deregister/web").status == 200)
        #expect(try places() == [])
    }

    @Test func `a service that is registered again stays where it is`() throws {
        try registerElsewhere()
        let client = try node.connect(from: "10.0.0.7")
        let body = "{\"Name\":\"web\",\"Port\":81,\"Check\":{\"TTL\":\"30s\"}}"
        #expect(try client.ask("PUT", "/v1/agent/service/register", body).status == 200)
        #expect(try places() == ["n2"])
        let health = try client.ask("GET", "/v1/health/service/web?passing").body
        #expect(health.contains("\"Port\":81"))
    }

    @Test(arguments: ["heartbeat", "registration"])
    func `a service leaves a server that is dead, with its next call`(call: String) throws {
        try registerElsewhere()
        try setHealth(of: "n2", .critical)
        let client = try node.connect(from: "10.0.0.7")
        let before = node.replica.index
        let response =
            call == "heartbeat"
            ? try client.ask("PUT", "/v1/agent/check/pass/service:web")
            : try client.ask(
                "PUT",
                "/v1/agent/service/register",
                "{\"Name\":\"web\",\"Check\":{\"TTL\":\"30s\"}}"
            )
        #expect(response.status == 200)
        #expect(node.replica.index == before + 1)
        #expect(try places() == ["n1"])
        #expect(try client.ask("GET", "/v1/health/service/web?passing").body != "[]")
        // It is the same machine's afterwards.
        #expect(try client.ask("PUT", "/v1/agent/check/pass/service:web").status == 200)
        #expect(try places() == ["n1"])
    }

    @Test func `machines that register one ID do not become one`() throws {
        for address in ["10.0.0.7", "10.0.0.8", "127.0.0.1"] {
            let client = try node.connect(from: address)
            let body = "{\"Name\":\"web\",\"Check\":{\"TTL\":\"30s\"}}"
            #expect(try client.ask("PUT", "/v1/agent/service/register", body).status == 200)
        }
        #expect(try places() == ["n1", "n2", "n3"])
        // Each one's heartbeat is its own.
        for (address, server) in [("10.0.0.7", "n1"), ("10.0.0.8", "n2"), ("10.0.0.1", "n3")] {
            let client = try node.connect(from: address)
            #expect(try client.ask("PUT", "/v1/agent/check/pass/service:web").status == 200)
            let checks = try client.ask("GET", "/v1/health/node/\(server)").body
            #expect(!checks.contains("\"Status\":\"critical\""), "\(server)")
        }
    }

    /// A proxy hides the clients' addresses.
    @Test func `services with addresses of their own are told apart by these`() throws {
        try registerElsewhere()
        let client = try node.connect(from: "10.0.0.7")
        for (address, expected) in [("10.1.0.1", ["n2"]), ("10.1.0.2", ["n1", "n2"])] {
            let body = "{\"Name\":\"web\",\"Address\":\"\(address)\"}"
            #expect(try client.ask("PUT", "/v1/agent/service/register", body).status == 200)
            #expect(try places() == expected)
        }
    }

    @Test func `a program beside its server belongs to this one`() throws {
        var service = ServiceDefinition(id: "web", name: "web")
        service.optional[20] = ByteString([4, 10, 0, 0, 1])
        try propose(Register(node: NodeDefinition(name: "n2"), service: service))
        let client = try node.connect()
        let body = "{\"Name\":\"web\"}"
        #expect(try client.ask("PUT", "/v1/agent/service/register", body).status == 200)
        #expect(try places() == ["n1"])
    }
}
