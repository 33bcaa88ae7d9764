import Bytes
import ConsulProtocol
import LogCommands
import Testing

@testable import AgentState

/// When a client is answered, and with what.
@Suite struct ReplyTests {
    private let agent = TestAgent()
    private let web = #"{"Name":"web","Port":80,"Check":{"TTL":"10m"}}"#

    /// Reads succeed.
    private func answerWrites(with response: @escaping (CatalogRequest) -> CatalogResponse?) {
        agent.server = { $0.target.contains("register?") ? response($0) : TestAgent.accept($0) }
    }

    @Test(arguments: [
        LocalChange.updateCheck("service:web", status: .passing, output: ""),
        .deregisterService("web"), .deregisterCheck("service:web"),
        .beginMaintenance(service: "web", reason: "", token: ""),
        .beginMaintenance(service: nil, reason: "", token: ""),
    ])
    func `a change is answered when the catalog has it`(_ change: LocalChange) throws {
        answerWrites { _ in nil }
        #expect(try agent.register(web) == .pending)
        agent.respond(to: "register?", with: .text(200))
        #expect(agent.lastReply == .success)
        #expect(agent.change(change) == .pending)
        #expect(agent.change(change) == .pending, "also a repetition, which changes nothing")
        agent.respond(to: "register?", with: .text(200))
        #expect(agent.lastReply == .success)
    }

    @Test func `only the first client waits for servers that hang`() throws {
        agent.server = { _ in nil }
        try agent.register(web)
        agent.pass(until: 4_999)
        #expect(agent.lastReply == .pending)
        agent.pass(until: 5_000)
        #expect(agent.lastReply == .success)
        #expect(try agent.register(#"{"Name":"api"}"#) == .success)
    }

    @Test func `nobody waits without servers, and they are used as soon as they are back`() throws {
        agent.server = { _ in .text(nil, "refused") }
        #expect(try agent.register(web) == .success)
        answerWrites { _ in nil }
        #expect(try agent.register(#"{"Name":"api"}"#) == .pending)
        #expect(agent.open.count == 1)
    }

    @Test func `a client waits for an election`() throws {
        agent.server = { _ in .text(500, "No cluster leader") }
        #expect(try agent.register(web) == .pending)
        agent.server = TestAgent.accept
        agent.pass(until: 1_000)
        #expect(agent.lastReply == .success && agent.state.dueWrites().isEmpty)
    }

    @Test func `a registration that the catalog refuses is taken back, and removes nothing`() throws
    {
        try agent.register(web, token: "good")
        answerWrites { $0.token == "bad" ? .text(403, "denied") : .text(200) }
        let refused = TestAgent.Reply.failure(.refused(status: 403, text: "denied"))
        #expect(try agent.register(web.replacing("80", with: "81"), token: "bad") == refused)
        #expect(try agent.register(web.replacing("web", with: "db"), token: "bad") == refused)
        for state in [agent.state, TestAgent(files: agent.files).state] {
            #expect(state.sortedServices.map(\.definition.port) == [80])
            #expect(state.checks.sorted.map(\.token) == ["good"])
        }
        #expect(!agent.writes.contains { $0.target.contains("deregister") })
        #expect(agent.state.owned == OwnedEntries())
    }

    @Test func `an entry whose registrant's token is gone is removed with the agent's`() throws {
        agent.change(.setToken(.agent, secret: "own"))
        try agent.register(web, token: "lease")
        answerWrites { $0.token == "lease" ? .text(403, "ACL not found") : .text(200) }
        #expect(agent.change(.deregisterService("web")) == .success)
        #expect(agent.writes.suffix(2).map(\.token) == ["lease", "own"])
    }

    @Test func `a service with many tags and checks is written in pieces that a server takes`()
        throws
    {
        var body = try service(web)
        body.tags = (0..<600).map { ByteString(String(repeating: "t", count: 60) + "\($0)") }
        body.checks[0].notes = ByteString([UInt8](repeating: 0x61, count: 50_000))
        body.checks = Array(repeating: body.checks[0], count: 60)
        #expect(agent.change(.registerService(body, token: "", replacesChecks: false)) == .success)
        #expect(agent.state.checks.all.count == 60 && agent.state.dueWrites().isEmpty)
        #expect(agent.writes.allSatisfy { $0.body.count <= ConsulLimits().bodyBytesMax })
    }

    @Test func `what the catalog could never take is refused`() throws {
        try agent.register(web)
        var escaped = try service(#"{"Name":"escaped"}"#)
        escaped.tags = [ByteString([UInt8](repeating: 0x01, count: 400_000))]
        var repeated = try service(web.replacing("web", with: "repeated"))
        repeated.tags = [ByteString([UInt8](repeating: 0x61, count: 200_000))]
        repeated.checks = Array(repeating: repeated.checks[0], count: 100)
        let others = [
            #"{"Name":"WEB"}"#, #"{"Name":"Consul"}"#,
            #"{"Name":"a","Check":{"CheckID":"serfhealth","TTL":"1s"}}"#,
            #"{"Name":"a","Check":{"CheckID":"Service:Web","TTL":"1s"}}"#,
        ]
        for body in try [escaped, repeated] + others.map(service) {
            let reply = agent.change(.registerService(body, token: "", replacesChecks: false))
            let isInvalid = if case .failure(.invalid) = reply { true } else { false }
            #expect(isInvalid, "\(body.name)")
        }
        #expect(agent.state.sortedServices.map(\.definition.id) == ["web"])
    }

    @Test(arguments: [502, nil])
    func `changes are written though the node's rows are too many to read`(status: Int?) throws {
        agent.server = {
            $0.target.contains("/health/") ? .text(status, "long") : TestAgent.accept($0)
        }
        agent.handle(.reload(AgentSettings()))
        #expect(try agent.register(web) == .success)
        #expect(agent.state.dueWrites().isEmpty)
    }

    @Test func `a change that is not stored fails, also when it is repeated`() {
        let begin = LocalChange.beginMaintenance(service: nil, reason: "", token: "")
        agent.failing = ["checks/_node_maintenance.json"]
        #expect(agent.change(begin) == .failure(.notStored("full")))
        #expect(agent.change(begin) == .failure(.notStored("full")))
        #expect(agent.notices.contains { $0.message == "failed to store a change" })
        agent.failing = []
        agent.pass(until: 15_000)
        #expect(TestAgent(files: agent.files).status(of: "_node_maintenance") == .critical)
    }

    @Test func `a heartbeat needs the disk only for a new status`() throws {
        try agent.register(web)
        let pass = LocalChange.updateCheck("service:web", status: .passing, output: "")
        agent.change(pass)
        agent.failing = ["checks/state/service%3Aweb.json"]
        #expect(agent.change(pass) == .success)
        let fail = LocalChange.updateCheck("service:web", status: .critical, output: "")
        #expect(agent.change(fail) == .failure(.notStored("full")))
    }

    @Test func `the leave comes after the write that is on its way`() throws {
        answerWrites { _ in nil }
        try agent.register(web)
        agent.handle(.leave)
        #expect(!agent.hasLeft)
        agent.respond(to: "register?", with: .text(200))
        agent.pass(until: 200_000)
        #expect(agent.hasLeft && agent.sent.last?.target.contains("/force-leave/m1?") == true)
    }
}
