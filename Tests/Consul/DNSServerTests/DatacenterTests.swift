import Bytes
import LogCommands
import NIOCore
import NIOEmbedded
import Testing
import VirtualReplica

/// Names with the label "dc", as in newer documentation, were not found.
@Suite("The datacenter in a name")
struct DatacenterTests {
    @Test(
        "it may have the label dc behind it, as in newer Consuls; other places are not known",
        arguments: [
            ("web.node", true), ("web.node.dc1", true), ("web.node.dc1.dc", true),
            ("api.service.dc1.dc", true), ("v1.api.service.DC1.DC", true),
            ("_api._tcp.service.dc1.dc", true), ("web.node.dc2.dc", false),
            ("web.node.dc", false), ("web.node.dc1.dc.dc", false), ("api.service.dc1.ns", false),
            ("web.node.dc2.dc.dc1.dc", true), ("web.node.dc1.dc.dc2.dc", false),
            ("web.node.dc1.peer", false), ("web.node.dc1.dc.dc1.peer", false),
            ("api.service.default.ns.dc1.dc", false), ("api.service.default.ap", false),
            ("api.service.all.sg", false),
        ]
    )
    func label(_ name: String, _ isKnown: Bool) throws {
        let bytes = try answer(name)
        #expect(bytes[5] & 15 == (isKnown ? 0 : 3))
        #expect(bytes[9] == (isKnown ? 1 : 0))
    }

    @Test(
        "no service has a virtual address, wherever it is",
        arguments: [
            ("api.virtual", true), ("none.virtual", true), ("api.virtual.dc1", true),
            ("api.virtual.other", true), ("api.virtual.other.peer", true),
            ("api.virtual.default.ns", false), ("virtual", false),
        ]
    )
    func virtualAddress(_ name: String, _ isValid: Bool) throws {
        let bytes = try answer(name)
        #expect(bytes[5] & 15 == (isValid ? 0 : 3))
        #expect(bytes[9] == 0)
    }

    /// The message for a TCP client. After the length and the ID are the response code, and the
    /// number of answers.
    private func answer(_ name: String) throws -> [UInt8] {
        let node = try TestNode()
        let service = ServiceDefinition(id: "api", name: "api", tags: ["v1"])
        let register = Register(
            node: NodeDefinition(name: "web", address: "10.0.0.1"),
            service: service,
            checks: []
        )
        try node.replica.leaderProposes(register.encode(CommandHeader()))
        let channel = try node.connect()
        let question = try TestNode.framed(ByteString("\(name).consul"))
        try channel.writeInbound(ByteBuffer(bytes: question))
        let message = try #require(try channel.readOutbound(as: ByteBuffer.self))
        return Array(message.readableBytesView)
    }
}
