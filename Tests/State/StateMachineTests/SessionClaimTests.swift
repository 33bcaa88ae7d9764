import Bytes
import LogCommands
import StateMachine
import Testing

/// A successor could take a node between the proposal of the dead machine's session and its entry.
@Suite struct SessionClaimTests {
    private let own: ByteString = "aaaaaaaa-1111-1111-1111-111111111111"
    private let other: ByteString = "bbbbbbbb-2222-2222-2222-222222222222"
    private let session: ByteString = "cccccccc-3333-3333-3333-333333333333"

    private func create(at level: ClusterLevel, onNodeWith id: ByteString) throws -> SessionRecord?
    {
        let state = try StateFixture()
        for next in [ClusterLevel.two, .three] where next <= level {
            _ = try state.apply(.raiseLevel(RaiseLevel(to: next)))
        }
        let node = NodeDefinition(id: id, name: "n1", address: "10.0.0.1")
        _ = try state.consul(.register(Register(node: node)))
        var definition = SessionDefinition(id: session, node: "n1")
        definition.claimedNodeID = own
        var header = state.header()
        header.level = level
        _ = try state.apply(.createConsulSession(CreateConsulSession(definition)), header)
        return try state.read { try $0.consulSession(session) }
    }

    @Test func `from level 3 on, an agent gets no session on another machine's node`() throws {
        #expect(try create(at: .three, onNodeWith: other) == nil)
        #expect(try create(at: .two, onNodeWith: other) != nil)
        for id in [own, ""] {
            let record = try #require(try create(at: .three, onNodeWith: id))
            #expect(record.definition == SessionDefinition(id: session, node: "n1"))
        }
    }
}
