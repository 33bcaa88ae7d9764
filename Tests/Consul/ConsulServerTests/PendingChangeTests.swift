import AdminProtocol
import AgentAPI
import Audit
import Bytes
import Clocks
import ConsulProtocol
import Fairness
import HTTP
import IPAddresses
import Listeners
import LogCommands
import NIOCore
import NIOEmbedded
import Raft
import Replica
import StateMachine
import Synchronization
import Testing
import VirtualReplica

@testable import ConsulServer

/// A server that waited for others answered every route of the agent with "No cluster leader", so
/// scripts that register or ask for `consul info` before they join never formed the cluster.
@Suite struct PendingChangeTests {
    /// Stands for the data directory and the clock.
    private final class Surroundings: Sendable {
        let file = Mutex<[UInt8]?>(nil)
        let storedProtection = Mutex<Protection?>(nil)
        let now = Atomic<Int64>(0)
        let defaultToken = Mutex<ByteString>("")
        let auditLines = Mutex<[String]>([])

        /// As at a start.
        func open() throws -> PendingChanges {
            let changes = PendingChanges(contents: file.withLock { $0 }) { changes, reply in
                do {
                    try changes.write { contents in self.file.withLock { $0 = contents } }
                    reply(.done)
                } catch { reply(.failure(.failed("\(error)"))) }
            }
            return try #require(changes)
        }
    }

    private let machine = Surroundings()
    private static let web = #"{"Name": "web", "Check": {"TTL": "10s"}}"#

    private static var denying: TokenSettings {
        var tokens = TokenSettings()
        (tokens.mode, tokens.initialManagement) = (.deny, "root")
        return tokens
    }

    private func waiting(_ pending: PendingChanges) -> WaitingServices {
        var own = WaitingServices.Own(
            process: ServerServices.unavailable.process,
            audit: AuditLog(
                includesReads: false,
                now: { 0 },
                lostCount: { 0 },
                write: { [machine] line in machine.auditLines.withLock { $0.append(line) } }
            ),
            pending: pending,
            defaultToken: { [machine] in machine.defaultToken.withLock { $0 } },
            recoveryToken: { "rescue" },
            setToken: { $2(.done) },
            reload: { $0(.done) },
            hasPeerKey: { false },
            isOnMachine: { _ in false },
            runChecks: {},
            stop: {}
        )
        own.storedProtection = machine.storedProtection.withLock { $0 }
        return WaitingServices(
            own: own,
            wallTime: { [machine] in machine.now.load(ordering: .relaxed) },
            servers: { [] },
            inquire: { _ in .empty(200) },
            overview: { $0(.done) },
            debugFiles: { $0(.done) },
            invite: { $1(.done) }
        )
    }

    /// Asks a server that has just started, and has no cluster.
    private func ask(
        _ method: String,
        _ path: String,
        _ body: String = "",
        tokens: TokenSettings = TokenSettings(),
        from client: String = "127.0.0.1",
        policy: HTTPPortPolicy = HTTPPortPolicy()
    ) throws -> TestAnswer {
        var settings = ConsulSettings(
            nodeName: "n1",
            nodeID: "",
            address: "127.0.0.1",
            peerPort: 8300,
            httpPort: 8500
        )
        settings.tokens = tokens
        let channel = EmbeddedChannel()
        let services = waiting(try machine.open())
        try WaitingConsulConnection.configure(
            channel,
            settings,
            policy,
            turns: LoopTurns(on: channel.eventLoop),
            services: services
        )
        let address = try SocketAddress(ipAddress: client, port: 1)
        channel.remoteAddress = address
        channel.connect(to: address, promise: nil)
        let head = "\(method) /v1/\(path) HTTP/1.1\r\nHost: x\r\nContent-Length: \(body.utf8.count)"
        try channel.writeInbound(ByteBuffer(string: "\(head)\r\n\r\n\(body)"))
        channel.embeddedEventLoop.run()
        var text = ""
        while let piece = try channel.readOutbound(as: ByteBuffer.self) {
            text += String(buffer: piece)
        }
        _ = try channel.finish(acceptAlreadyClosed: true)
        return TestAnswer(text)
    }

    /// The same server in its cluster.
    private func member(tokens: TokenSettings = TokenSettings()) throws -> TestClient {
        var services = ServerServices.unavailable
        services.pending = try machine.open()
        let node = try TestNode(services: services) { $0.tokens = tokens }
        try node.raiseLevel()
        return try node.connect()
    }

    private func handOver(at client: TestClient) throws {
        let pending = client.node.loop.services.pending
        let handOver = try #require(try PendingHandOver.make(on: client.node.loop))
        for command in handOver.commands { try client.node.replica.leaderProposes(command) }
        pending.forget(handOver)
        pending.save { _ in }
    }

    @Test func `it has no peers`() throws {
        let own = try ask("GET", "agent/self").body
        #expect(own.contains(#""num_peers":"0""#) && own.contains(#""leader":"false""#))
        #expect(try ask("GET", "kv/a").body == "No cluster leader")
    }

    @Test func `what it has taken outlasts a restart, and reaches the catalog`() throws {
        #expect(try ask("PUT", "agent/service/register", Self.web).status == 200)
        #expect(try ask("PUT", "agent/service/register", #"{"Name": "gone"}"#).status == 200)
        #expect(try ask("PUT", "agent/service/maintenance/gone?enable=true").status == 200)
        #expect(try ask("PUT", "agent/service/deregister/gone").status == 200)
        #expect(try ask("PUT", "agent/maintenance?enable=true&reason=soon").status == 200)
        let listed = try ask("GET", "agent/checks").body
        #expect(listed.contains(#""ServiceName":"web""#) && !listed.contains("gone"))
        let client = try member()
        try handOver(at: client)
        let health = try client.ask("GET", "/v1/health/node/n1").body
        #expect(
            health.contains("service:web") && health.contains("soon") && !health.contains("gone")
        )
        #expect(machine.file.withLock { $0 } == nil)
    }

    @Test func `a heartbeat counts until its TTL is over`() throws {
        #expect(try ask("PUT", "agent/service/register", Self.web).status == 200)
        #expect(try ask("PUT", "agent/check/pass/service:web").status == 200)
        #expect(try ask("GET", "agent/health/service/id/web").status == 200)
        machine.now.store(10_000, ordering: .relaxed)
        #expect(try ask("GET", "agent/health/service/id/web").status == 503)
        let client = try member()
        try handOver(at: client)
        #expect(try client.ask("GET", "/v1/health/state/critical").body.contains("TTL expired"))
    }

    @Test func `a TTL runs from the registration, not from its hand-over`() throws {
        let now = try member().node.loop.replica.clock.wall().millisecondsSince1970
        machine.now.store(now - 4_000, ordering: .relaxed)
        #expect(try ask("PUT", "agent/service/register", Self.web).status == 200)
        let client = try member()
        try handOver(at: client)
        let loop = client.node.loop
        try #require(loop.beginReading())
        defer { loop.replica.end() }
        let check = try loop.replica.read { view throws(StateError) in
            try view.check(node: "n1", id: "service:web")
        }
        #expect(check?.definition.timers?.expiresAt?.millisecondsSince1970 == now + 6_000)
    }

    /// Without a quorum both got status 500, and the service was passing afterwards.
    @Test(arguments: ["check/fail/service:web", "service/deregister/web"], [true, false])
    func `a member without a leader keeps the changes of its own machine`(
        path: String,
        isLocal: Bool
    ) throws {
        let client = try member().node.connect(from: isLocal ? "127.0.0.1" : "10.0.0.9")
        #expect(try client.ask("PUT", "/v1/agent/service/register", Self.web).status == 200)
        #expect(try client.ask("PUT", "/v1/agent/check/pass/service:web").status == 200)
        let replica = client.node.replica
        replica.isPaused = true
        try client.request("PUT", "/v1/agent/\(path)")
        try replica.refuseInputs(.noLeader)
        try replica.resume()
        #expect(TestAnswer(try client.received()).status == (isLocal ? 200 : 500))
        try handOver(at: client)
        let healthy = try client.node.connect().ask("GET", "/v1/health/service/web?passing")
        #expect((healthy.body == "[]") == isLocal)
    }

    /// The hand-over named this server's node, on which the service no longer was.
    @Test(arguments: [
        ("service/deregister/web", "web", false),
        ("check/deregister/service:web", "service:web", false),
        ("check/warn/service:web", #""Status":"warning""#, true),
        ("service/maintenance/web?enable=true", "_service_maintenance", true),
        ("service/register", #""Port":81"#, true),
    ])
    func `a change that was kept follows its service to another server`(
        path: String,
        text: String,
        isShown: Bool
    ) throws {
        let client = try member()
        let replica = client.node.replica
        let peer = ReplicaStatus.Server(
            node: NodeID(2),
            name: "n2",
            address: "127.0.0.1:8302",
            isVoter: true
        )
        replica.sharedStatus.update { $0.servers.append(peer) }
        let health = CheckDefinition(node: "", id: CheckDefinition.ofAgent, status: .passing)
        let joining = Register(node: NodeDefinition(name: "n2"), checks: [health])
        try replica.leaderProposes(joining.encode(CommandHeader()))
        #expect(try client.ask("PUT", "/v1/agent/service/register", Self.web).status == 200)
        try replica.advance(milliseconds: 1_000)
        replica.isPaused = true
        try client.request("PUT", "/v1/agent/\(path)", #"{"Name": "web", "Port": 81}"#)
        try replica.refuseInputs(.noLeader)
        try replica.resume()
        #expect(TestAnswer(try client.received()).status == 200)
        #expect(!client.node.loop.services.pending.isEmpty)
        let own = client.node.loop.place.forServices
        let move = ChangeService(
            .rescue([StrandedService(id: "web", machine: own.machine)]),
            of: ServiceOwner(machine: ""),
            at: own,
            others: [ServerPlace(peer).forServices]
        )
        try replica.leaderProposes(move.encode(CommandHeader()))
        try handOver(at: client)
        let found = try client.node.connect().ask("GET", "/v1/health/service/web").body
        #expect(found.contains(text) == isShown && !found.contains(#""Node":"n1""#), "\(found)")
    }

    @Test func `a later change does not overtake one that waits`() throws {
        #expect(try ask("PUT", "agent/service/register", Self.web).status == 200)
        let client = try member()
        #expect(try client.ask("GET", "/v1/agent/service/web").status == 200)
        #expect(try client.ask("PUT", "/v1/agent/service/deregister/web").status == 200)
        try handOver(at: client)
        #expect(try client.ask("GET", "/v1/catalog/service/web").body == "[]")
    }

    @Test(arguments: AgentEndpoint.allCases.filter { ![.version, .forceLeave].contains($0) })
    func `with ACLs a route is as closed as in the cluster`(route: AgentEndpoint) throws {
        let (method, tokens) = (route.endpoint.methods == .get ? "GET" : "PUT", Self.denying)
        #expect(
            try ask("PUT", "agent/service/register?token=root", Self.web, tokens: tokens).status
                == 200
        )
        let prefix = route.endpoint.row.name
        let name = prefix.contains("/check/") ? "service:web" : "web"
        let path = prefix.dropFirst(4) + (prefix.hasSuffix("/") ? name : "")
        let body = route == .checkUpdate ? #"{"Status": "passing"}"# : Self.web
        for token in ["", "other"] {
            let response = try ask(
                method,
                "\(path)?enable=true&token=\(token)",
                body,
                tokens: tokens
            )
            #expect(response.status == 403 || ["[]", "{}"].contains(response.body))
        }
    }

    @Test func `the ACLs of stored data hold, whatever the settings say`() throws {
        machine.storedProtection.withLock { $0 = Protection(acls: .deny) }
        #expect(try ask("PUT", "agent/leave").status == 403)
        #expect(try ask("PUT", "agent/service/register", Self.web).status == 403)
    }

    @Test func `the stored protection of znodes holds, whatever the settings say`() throws {
        machine.storedProtection.withLock { $0 = .open }
        #expect(try ask("PUT", "agent/join/n2", from: "10.0.0.9").status == 200)
        let protected = Protection(zooKeeper: RequiredSchemes(names: ["sasl"]))
        machine.storedProtection.withLock { $0 = protected }
        for path in ["agent/join/n2", "agent/leave"] {
            #expect(try ask("PUT", path, from: "10.0.0.9").body.contains("znodes are protected"))
            #expect(try ask("PUT", path).status == 200)
        }
        #expect(try ask("GET", "snapshot", from: "10.0.0.9").body == "No cluster leader")
    }

    @Test func `the recovery token counts only if the client sends it`() throws {
        machine.defaultToken.withLock { $0 = "rescue" }
        #expect(try ask("PUT", "agent/leave", tokens: Self.denying).status == 403)
        #expect(try ask("PUT", "agent/leave?token=rescue", tokens: Self.denying).status == 200)
    }

    @Test(arguments: ["roost/debug", "roost/overview", "agent/self"])
    func `a denial is audited`(path: String) throws {
        #expect(try ask("GET", path, tokens: Self.denying).status == 403)
        let lines = machine.auditLines.withLock { $0 }
        #expect(lines.count == 1)
        #expect(lines.allSatisfy { $0.contains(path) && $0.contains("denied") })
    }

    @Test(arguments: [
        ("PUT", "agent/reload", 403), ("PUT", "kv/a", 403), ("PUT", "agent/self", 405),
        ("GET", "agent//self", 301), ("PUT", "agent/join", 301),
    ])
    func `a request is admitted as in the cluster`(method: String, path: String, status: Int) throws
    {
        let writers = try #require(IPNetwork.list("127.0.0.0/8"))
        let policy = HTTPPortPolicy(writers: writers)
        #expect(try ask(method, path, from: "10.0.0.9", policy: policy).status == status)
        let client = try member().node.connect(from: "10.0.0.9", policy: policy)
        #expect(try client.ask(method, "/v1/\(path)").status == status)
    }

    @Test func `a body beyond the limit is refused`() throws {
        let body = String(repeating: " ", count: ConsulLimits.shortBodyBytesMax + 1)
        #expect(try ask("PUT", "agent/token/default", body).status == 413)
    }

    @Test func `with stored data the policy allow grants nothing`() throws {
        machine.storedProtection.withLock { $0 = Protection(acls: .allow) }
        var tokens = Self.denying
        tokens.mode = .allow
        #expect(try ask("PUT", "agent/leave").body == "No cluster leader")
        #expect(try ask("GET", "agent/self?token=a", tokens: tokens).body == "No cluster leader")
        #expect(try ask("GET", "agent/self?token=root", tokens: tokens).status == 200)
    }

    @Test func `with stored data nothing is changed, or said to be absent`() throws {
        machine.storedProtection.withLock { $0 = .open }
        for path in ["service/deregister/web", "check/pass/a", "maintenance?enable=false"] {
            #expect(try ask("PUT", "agent/\(path)").body == "No cluster leader")
        }
        #expect(try ask("GET", "agent/services").body == "No cluster leader")
        #expect(try ask("PUT", "agent/service/register", Self.web).body == "No cluster leader")
        #expect(try ask("PUT", "agent/maintenance?enable=true").body == "No cluster leader")
        #expect(machine.file.withLock { $0 } == nil)
    }

    @Test func `the cluster's rights decide what reaches the catalog`() throws {
        #expect(try ask("PUT", "agent/service/register", #"{"Name": "nobody"}"#).status == 200)
        #expect(try ask("PUT", "agent/service/register?token=root", Self.web).status == 200)
        let client = try member(tokens: Self.denying)
        try handOver(at: client)
        let names = try client.ask("GET", "/v1/catalog/services?token=root").body
        #expect(names.contains("web") && !names.contains("nobody"))
    }

    @Test func `a file that is cut within a change is refused`() throws {
        #expect(try ask("PUT", "agent/service/register", #"{"Name": "web"}"#).status == 200)
        let whole = try #require(machine.file.withLock { $0 })
        for count in 2..<whole.count {
            #expect(PendingEntries(decoding: Array(whole.prefix(count))) == nil)
        }
    }
}
