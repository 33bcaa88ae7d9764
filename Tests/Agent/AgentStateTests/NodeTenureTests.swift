import Testing

@testable import AgentState

@Suite struct NodeTenureTests {
    private func response(_ status: Int, _ text: String = "") -> CatalogResponse {
        CatalogResponse(status: status, body: Array(text.utf8))
    }

    @Test(arguments: [
        (409, "Node name a is reserved by node 1 with name a (10.0.0.1)", "--name"),
        (500, "failed inserting node: Node name a is reserved by node 1 with name a", "--name"),
        (409, "Node ID 1 is reserved by node b (10.0.0.1)", "--node-id"),
    ])
    func `a refusal is told once, and lasts until a registration succeeds`(
        status: Int,
        text: String,
        advice: String
    ) throws {
        var tenure = NodeTenure()
        let change = tenure.registered(response(status, text))
        let reason = try #require(tenure.refusal)
        #expect(change == .refused(reason: reason))
        #expect(reason.hasPrefix(text) && reason.contains(advice))
        #expect(tenure.registered(response(status, text)) == .none)
        #expect(tenure.registered(response(500, "No cluster leader")) == .none)
        #expect(tenure.refusal == reason)
        #expect(tenure.registered(response(200)) == .admitted)
        #expect(tenure.refusal == nil)
    }

    @Test func `other failures do not stop the heartbeats`() {
        var tenure = NodeTenure()
        #expect(tenure.registered(response(500, "No cluster leader")) == .none)
        #expect(tenure.registered(response(403, "Permission denied")) == .none)
        #expect(tenure.refusal == nil)
        #expect(tenure.registered(response(200)) == .none)
    }
}
