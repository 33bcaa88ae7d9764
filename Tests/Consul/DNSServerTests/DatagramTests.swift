import Bytes
import DNSServer
import Fairness
import IPAddresses
import NIOCore
import NIOEmbedded
import Replica
import Testing
import VirtualReplica

@Suite("Queries by datagrams")
struct DatagramTests {
    private let node: TestNode
    private let channel: EmbeddedChannel

    init() throws {
        node = try TestNode { $0.limits.datagramsKeptBytes = 20_000 }
        channel = EmbeddedChannel(loop: node.replica.eventLoop)
    }

    /// - Parameter unsent: datagrams that the kernel did not accept.
    private func serve(unsent: Int) throws {
        let loop = node.loop
        let handler = DatagramHandler(unsentBytes: { _ in unsent }, findLoop: { loop })
        try channel.pipeline.syncOperations.addHandler(handler)
    }

    private func ask(
        _ name: ByteString = "web.node.consul",
        from port: Int = 5_353,
        of hosts: [String] = ["127.0.0.1"]
    ) throws {
        let data = ByteBuffer(bytes: try TestNode.framed(name).dropFirst(2))
        for host in hosts {
            let address = try SocketAddress(ipAddress: host, port: port)
            channel.pipeline.fireChannelRead(AddressedEnvelope(remoteAddress: address, data: data))
        }
        channel.pipeline.fireChannelReadComplete()
    }

    private func answeredHosts() throws -> [String?] {
        var hosts: [String?] = []
        while let response = try answer() { hosts.append(response.remoteAddress.ipAddress) }
        return hosts
    }

    private func answer() throws -> AddressedEnvelope<ByteBuffer>? {
        try channel.readOutbound(as: AddressedEnvelope<ByteBuffer>.self)
    }

    @Test("each is answered to its sender")
    func answered() throws {
        try serve(unsent: 0)
        try ask(from: 7)
        #expect(try answer()?.remoteAddress.port == 7)
    }

    @Test("nobody can be answered at port 0")
    func portZero() throws {
        try serve(unsent: 0)
        try ask(from: 0)
        #expect(try answer() == nil)
    }

    @Test("what the network does not take is bounded, and queries beyond it are dropped")
    func unsent() throws {
        let bound = DNSLimits().unsentBytesMax
        try serve(unsent: bound + 1)
        channel.isWritable = false
        try ask()
        #expect(try answer() == nil)
        #expect(node.loop.collectCounts(beginsInterval: false).dropped == 1)
    }

    @Test("a channel that NIO calls unwritable though nothing waits is written to")
    func wronglyUnwritable() throws {
        try serve(unsent: 0)
        channel.isWritable = false
        try ask()
        #expect(try answer() != nil)
        #expect(node.loop.collectCounts(beginsInterval: false).dropped == 0)
    }

    @Test func `a flood delays and loses only its own queries`() throws {
        try serve(unsent: 0)
        node.replica.microsecondsPerLook = 1_000
        try ask(of: Array(repeating: "10.0.0.1", count: 100) + ["10.0.0.2"])
        for _ in 0..<2 { node.runPass() }
        #expect(try answeredHosts() == ["10.0.0.1", "10.0.0.1", "10.0.0.2"])
        try node.replica.advance(milliseconds: 10)
        let dropped = Int(node.loop.counts.dropped)
        #expect(dropped > 0)
        #expect(try answeredHosts().count == 98 - dropped)
    }

    @Test func `a flood from many addresses gets only a few turns`() throws {
        try serve(unsent: 0)
        node.replica.microsecondsPerLook = 1_000
        try ask(of: (1...40).map { "10.0.0.\($0)" })
        var isServed = false
        node.replica.port.turns.wait(in: Lane(share: .server)) { isServed = true }
        for _ in 0..<DNSLimits().waitingSendersMax + 2 { node.runPass() }
        #expect(isServed)
        try node.replica.advance(milliseconds: 10)
        #expect(try answeredHosts().count == 40)
    }

    @Test func `queries are counted by sender, type and service`() throws {
        try serve(unsent: 0)
        try ask("tag.Shop.service.consul", of: ["10.0.0.1", "::ffff:10.0.0.1"])
        let response = try #require(try answer())
        try ask(of: ["2001:db8::7"])
        let rows = node.replica.port.load.take()
        #expect(
            rows.map(\.client?.name.address) == [IPAddress("10.0.0.1"), IPAddress("2001:db8::7")]
        )
        #expect(rows.map(\.top) == [Array("shop".utf8), []])
        #expect(
            rows.map(\.operation)
                == [.service, .none].map { LoadOperation(.dns, code: 1, space: $0) }
        )
        #expect(rows.map(\.counts.requests) == [2, 1])
        #expect(rows.first?.counts.sentBytes == 2 * response.data.readableBytes)
    }
}
