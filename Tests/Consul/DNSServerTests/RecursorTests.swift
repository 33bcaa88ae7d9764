import Bytes
import DNSProtocol
import DNSServer
import IPAddresses
import LogCommands
import NIOCore
import NIOEmbedded
import Replica
import Testing
import VirtualReplica

/// A message for a client.
private struct Answer: Equatable {
    var id: UInt16
    var code: UInt8
    var offersRecursion: Bool
    var isTruncated: Bool
    /// Records in the sections of answers and additional ones.
    var counts: [Int]
    /// The end of the last record: of an address, if there is no EDNS.
    var last: UInt8

    init(_ message: [UInt8]) {
        id = UInt16(message[0]) << 8 | UInt16(message[1])
        code = message[3] & 15
        offersRecursion = message[3] & 0x80 != 0
        isTruncated = message[2] & 2 != 0
        counts = [Int(message[7]), Int(message[11])]
        last = message[message.count - 1]
    }
}

/// Two recursors, at the ports 1 and 2, and a client that asks by datagrams.
@Suite("Names of other zones")
struct RecursorTests {
    private let node: TestNode
    private let client: EmbeddedChannel

    init() throws {
        node = try Self.node { _ in }
        client = try Self.client(of: node)
    }

    private static func node(
        _ configure: (inout DNSSettings) -> Void,
        random: @escaping () -> UInt64 = { 0x1234 }
    ) throws -> TestNode {
        let addresses = try RecursorSockets.addresses(1, 2)
        return try TestNode(
            { settings in
                settings.recursors.addresses = addresses
                configure(&settings)
            },
            random: random
        )
    }

    private static func client(of node: TestNode) throws -> EmbeddedChannel {
        let channel = EmbeddedChannel(loop: node.replica.eventLoop)
        // The channel outlives the test; the node must not, since it removes its directory.
        let loop = node.loop
        let handler = DatagramHandler(unsentBytes: { _ in 0 }, findLoop: { loop })
        try channel.pipeline.syncOperations.addHandler(handler)
        return channel
    }

    private func ask(
        _ name: ByteString,
        _ type: RecordType = .a,
        _ client: EmbeddedChannel? = nil
    ) throws {
        let query = try TestNode.framed(name, type: type).dropFirst(2)
        let address = try SocketAddress(ipAddress: "127.0.0.1", port: 7)
        let data = ByteBuffer(bytes: query)
        try (client ?? self.client).writeInbound(
            AddressedEnvelope(remoteAddress: address, data: data)
        )
    }

    private func answer(_ client: EmbeddedChannel? = nil) throws -> Answer? {
        let channel = client ?? self.client
        let envelope = try channel.readOutbound(as: AddressedEnvelope<ByteBuffer>.self)
        return envelope.map { Answer(Array($0.data.readableBytesView)) }
    }

    /// A service on a node of its own, whose address is that of both.
    private func register(_ name: ByteString, at address: ByteString, on node: TestNode) throws {
        let register = Register(
            node: NodeDefinition(name: address, address: address),
            service: ServiceDefinition(id: name, name: name),
            checks: []
        )
        try node.replica.leaderProposes(register.encode(CommandHeader()))
    }

    @Test("a recursor's response has the client's ID, not that of the query to the recursor")
    func forwarded() throws {
        try ask("www.Example.com")
        let socket = try #require(node.sockets.all.first)
        let query = try socket.query()
        #expect(query.id == 0x1234)
        #expect(query.name == DomainName("www.Example.com"))
        #expect(try answer() == nil)
        try socket.respond(last: 9, to: query)
        let received = try #require(try answer())
        #expect(received.id == 7 && received.code == 0 && received.last == 9)
        #expect(received.offersRecursion)
        #expect(!socket.channel.isActive)
        #expect(node.sockets.all.count == 1)
    }

    @Test("what does not answer the query is ignored, and the response still comes")
    func forged() throws {
        try ask("www.example.com")
        let socket = try #require(node.sockets.all.first)
        let query = try socket.query()
        var others = [query, query, query]
        others[0].id += 1
        others[1].name = try #require(DomainName("www.example.org"))
        others[2].type = .aaaa
        for other in others { try socket.respond(last: 1, to: other) }
        try socket.respond([1, 2, 3])
        try socket.respond(query.message)
        #expect(try answer() == nil)
        try socket.respond(last: 9, to: query)
        #expect(try answer()?.last == 9)
    }

    @Test("that there is no such name is a response, other errors make the next recursor's turn")
    func errors() throws {
        try ask("none.example.com")
        let first = try #require(node.sockets.all.first)
        try first.respond([], code: .refused, to: first.query())
        #expect(try answer() == nil)
        let second = try #require(node.sockets.all.last)
        #expect(second.address.port == 2)
        try second.respond([], code: .nameError, to: second.query())
        #expect(try answer()?.code == 3)
    }

    @Test("who is silent for two seconds is followed by the next; if all are, the query failed")
    func silence() throws {
        try ask("www.example.com")
        try node.replica.advance(milliseconds: 1_900)
        #expect(node.sockets.all.map(\.address.port) == [1])
        try node.replica.advance(milliseconds: 200)
        #expect(node.sockets.all.map(\.address.port) == [1, 2])
        #expect(try answer() == nil)
        try node.replica.advance(milliseconds: 2_000)
        let received = try #require(try answer())
        #expect(received.code == 2 && received.offersRecursion)
        #expect(node.sockets.all.allSatisfy { !$0.channel.isActive })
        #expect(node.loop.collectCounts(beginsInterval: false).answers[2].count == 1)
    }

    @Test("a closed port is noticed at once")
    func refused() throws {
        try ask("www.example.com")
        let first = try #require(node.sockets.all.first)
        first.channel.pipeline.fireErrorCaught(ChannelError.ioOnClosedChannel)
        #expect(node.sockets.all.map(\.address.port) == [1, 2])
    }

    @Test("in random order, if so configured")
    func order() throws {
        let node = try Self.node({ $0.recursors.isRandom = true }, random: { .max })
        try ask("www.example.com", .a, Self.client(of: node))
        #expect(node.sockets.all.map(\.address.port) == [2])
    }

    @Test("queries beyond the limit fail at once, and the others still get their responses")
    func pending() throws {
        let node = try Self.node { $0.limits.recursionsMax = 1 }
        let client = try Self.client(of: node)
        for expected in [UInt8(1), 2] {
            try ask("a.example.com", .a, client)
            try ask("b.example.com", .a, client)
            #expect(try answer(client)?.code == 2)
            let socket = try #require(node.sockets.all.last)
            try socket.respond(last: expected, to: socket.query())
            #expect(try answer(client)?.last == expected)
        }
    }

    @Test("a response that is longer than the client accepts makes it ask again over TCP")
    func truncated() throws {
        try ask("www.example.com")
        let socket = try #require(node.sockets.all.first)
        let query = try socket.query()
        let records = (0..<40).map { number in
            Record(query.name, secondsToLive: 0, .address(.v4(number)))
        }
        try socket.respond(records, to: query)
        let received = try #require(try answer())
        #expect(received.isTruncated && received.counts == [0, 0] && received.id == 7)
    }

    @Test("nobody needs this node's state for them")
    func unserving() throws {
        node.replica.sharedStatus.update { $0.isRemoved = true }
        try ask("www.example.com")
        #expect(node.sockets.all.count == 1)
        try ask("web.node.consul")
        #expect(try answer()?.code == 2)
    }

    @Test("addresses without a name here are looked up, those with one are not")
    func reverse() throws {
        try ask("1.0.0.10.in-addr.arpa")
        #expect(try answer()?.code == 0)
        try ask("2.0.0.10.in-addr.arpa")
        let socket = try #require(node.sockets.all.first)
        #expect(node.sockets.all.count == 1)
        try socket.respond([], code: .nameError, to: socket.query())
        #expect(try answer()?.code == 3)
    }
}

extension RecursorTests {
    @Test("the address of a service at another name is resolved, through aliases")
    func alias() throws {
        try register("api", at: "api.example.com", on: node)
        try ask("api.service.consul")
        let socket = try #require(node.sockets.all.first)
        let query = try socket.query()
        #expect(query.name == DomainName("api.example.com") && query.type == .a)
        let target = try #require(DomainName("lb.example.com"))
        let stray = try #require(DomainName("other.example.com"))
        let alias = Record(query.name, secondsToLive: 60, .cname(target))
        let records = [stray, target].map {
            Record($0, secondsToLive: 60, .address(.v4($0 == target ? 5 : 6)))
        }
        try socket.respond([alias] + records, to: query)
        let received = try #require(try answer())
        #expect(received.counts == [3, 0] && received.last == 5)
    }

    @Test("without its address a service at another name still has its alias")
    func aliasWithoutAddress() throws {
        try register("api", at: "api.example.com", on: node)
        try ask("api.service.consul")
        try node.replica.advance(milliseconds: 4_100)
        let received = try #require(try answer())
        #expect(received.code == 0 && received.counts == [1, 0])
    }

    @Test("the targets of SRV records are resolved at once, but not more than a few")
    func targets() throws {
        let node = try Self.node { $0.limits.recursionTargetsMax = 2 }
        let client = try Self.client(of: node)
        for host in ["a.example.com", "b.example.com", "c.example.com"] {
            try register("api", at: ByteString(host), on: node)
        }
        try ask("api.service.consul", .srv, client)
        #expect(node.sockets.all.count == 2)
        for (place, socket) in node.sockets.all.enumerated() {
            #expect(try answer(client) == nil)
            try socket.respond(last: UInt8(place), to: socket.query())
        }
        #expect(try answer(client)?.counts == [3, 2])
    }

    @Test("over TCP a recursor is asked over TCP, and responses keep the order of their queries")
    func stream() throws {
        let channel = try node.connect()
        let queries =
            try TestNode.framed("www.example.com", id: 1)
            + TestNode.framed("web.node.consul", id: 2)
        try channel.writeInbound(ByteBuffer(bytes: queries))
        try node.replica.advance(milliseconds: 10)
        #expect(try channel.readOutbound(as: ByteBuffer.self) == nil)
        let socket = try #require(node.sockets.all.first)
        #expect(socket.transport == .stream)
        try socket.respond(last: 9, to: socket.query())
        try node.replica.advance(milliseconds: 10)
        for id in [UInt8(1), 2] {
            let buffer = try #require(try channel.readOutbound(as: ByteBuffer.self))
            #expect(Array(buffer.readableBytesView)[3] == id)
        }
        #expect(channel.isActive)
    }

    @Test("a client that is gone needs no response")
    func gone() throws {
        let channel = try node.connect()
        try channel.writeInbound(ByteBuffer(bytes: TestNode.framed("www.example.com")))
        let socket = try #require(node.sockets.all.first)
        _ = try channel.finish()
        try socket.respond(last: 9, to: socket.query())
        #expect(node.loop.connectionCount == 0)
    }
}
