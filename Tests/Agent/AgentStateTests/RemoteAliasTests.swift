import Bytes
import LogCommands
import Testing

@testable import AgentState

@Suite struct RemoteAliasTests {
    private let agent = TestAgent()
    private static let alive = #"{"CheckID":"serfHealth","Status":"passing"}"#

    init() throws {
        agent.change(.setToken(.agent, secret: "own"))
        let body = try check(#"{"Name":"a","AliasNode":"back","AliasService":"db"}"#)
        agent.change(.registerCheck(body, token: "client"))
    }

    /// - Parameter status: of the service's check; nil: it has none.
    private func answerChecks(_ status: String?) {
        let own = status.map { #",{"CheckID":"c","Name":"c","ServiceID":"db","Status":"\#($0)"}"# }
        agent.respond(to: "health/node/back", with: .text(200, "[\(Self.alive)\(own ?? "")]"))
    }

    private func answerServices(exists: Bool) {
        let list = exists ? #"[{"ID":"db"}]"# : "[]"
        agent.respond(to: "node-services/back", with: .text(200, #"{"Services":\#(list)}"#))
    }

    @Test func `it reads with its registrant's token`() {
        #expect(agent.open.values.map(\.token) == ["client", "client"])
    }

    @Test func `it follows a service without checks, and is critical when that is gone`() {
        for _ in 0..<2 {
            answerChecks(nil)
            answerServices(exists: true)
        }
        #expect(agent.status(of: "a") == .passing)
        answerServices(exists: false)
        #expect(agent.status(of: "a") == .critical)
        let output = agent.state.checks["a"]?.definition.output
        #expect(output == "Service db could not be found on node back")
    }

    @Test func `it does not pass while a critical service is removed`() {
        answerServices(exists: true)
        answerChecks("critical")
        answerChecks(nil)
        #expect(agent.status(of: "a") == .critical)
    }

    @Test func `it is critical after two failures, and ends with its check`() {
        answerChecks("passing")
        agent.respond(to: "health/node/back", with: .text(403, "ACL not found"))
        #expect(agent.status(of: "a") == .passing)
        agent.pass(until: 2_000)
        agent.respond(to: "health/node/back", with: .text(403, "ACL not found"))
        #expect(agent.status(of: "a") == .critical)
        agent.pass(until: 6_000)
        #expect(agent.open.count == 2)
        agent.change(.deregisterCheck("a"))
        #expect(agent.open.isEmpty)
    }
}
