import Bytes
import DNSServer
import LogCommands
import NIOCore
import NIOEmbedded
import Testing
import VirtualReplica

@Suite("Queries that must not be stale")
struct ConfirmationTests {
    private let node: TestNode
    private let channel: EmbeddedChannel

    init() throws {
        node = try TestNode {
            $0.allowsStale = false
            $0.limits.unconfirmedQueriesMax = 3
        }
        channel = EmbeddedChannel(loop: node.replica.eventLoop)
        let loop = node.loop
        try channel.pipeline.syncOperations.addHandler(DatagramHandler { loop })
        node.replica.isPaused = true
    }

    private func ask(_ name: ByteString = "web.node.consul") throws {
        let query = ByteBuffer(bytes: try TestNode.framed(name).dropFirst(2))
        let client = try SocketAddress(ipAddress: "127.0.0.1", port: 5_353)
        try channel.writeInbound(AddressedEnvelope(remoteAddress: client, data: query))
    }

    /// Of the responses since the last call: 0 is NOERROR, 2 SERVFAIL, 5 REFUSED.
    private func codes() throws -> [UInt8] {
        var codes: [UInt8] = []
        while let response = try channel.readOutbound(as: AddressedEnvelope<ByteBuffer>.self) {
            codes.append(Array(response.data.readableBytesView)[3] & 15)
        }
        return codes
    }

    @Test func `a response waits for the leader, and has what was committed until then`() throws {
        try ask("late.node.consul")
        try ask()
        let late = NodeDefinition(name: "late", address: "10.0.0.2")
        let register = Register(node: late, service: nil, checks: [])
        try node.replica.leaderProposes(register.encode(CommandHeader()))
        #expect(try codes() == [])
        try node.replica.resume()
        #expect(try codes() == [0, 0])
    }

    @Test func `without a leader queries fail, and later ones are answered again`() throws {
        try ask()
        try node.replica.advance(milliseconds: DNSLimits().confirmationMilliseconds - 1)
        #expect(try codes() == [])
        try node.replica.advance(milliseconds: 1)
        #expect(try codes() == [2])
        try ask()
        try node.replica.resume()
        #expect(try codes() == [0])
    }

    @Test func `too many queries fail at once, and other zones need no leader`() throws {
        for _ in 1...4 { try ask() }
        try ask("example.com")
        #expect(try codes() == [2, 5])
        try node.replica.resume()
        #expect(try codes() == [0, 0, 0])
    }
}
