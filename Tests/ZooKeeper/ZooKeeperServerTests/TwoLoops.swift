import Bytes
import Fairness
import Listeners
import NIOCore
import NIOEmbedded
import Replica
import Synchronization
import VirtualReplica
import ZooKeeperProtocol

@testable import ZooKeeperServer

/// A node with two event loops, which run one step at a time.
final class TwoLoops {
    private final class Usage: Sendable {
        let microseconds = Atomic<Int64>(0)
        let words = Atomic<UInt64>(0)
    }

    let node: TestNode
    let loops: [(eventLoop: EmbeddedEventLoop, port: ReplicaHandle)]
    private let usage = Usage()
    private var clients: [MovingClient] = []

    init(configure: (inout ZooKeeperSettings) -> Void = { _ in }) throws {
        node = try TestNode(configure: configure) { [usage] in
            ThreadUsage(microseconds: usage.microseconds.load(ordering: .relaxed), majorFaults: 0)
        } randomWord: { [usage] in
            usage.words.add(2, ordering: .relaxed).newValue
        }
        loops = [(node.replica.eventLoop, node.replica.port), try node.replica.addLoop()]
        node.frontEnd.open(loops[1].port, on: loops[1].eventLoop)
    }

    /// Opens a session whose connection has this loop as its home.
    func open(
        on loop: Int,
        _ request: ConnectRequest = ConnectRequest(timeoutMilliseconds: 10_000)
    ) throws -> MovingClient {
        let client = try MovingClient(of: node.frontEnd, on: loops[loop].eventLoop)
        clients.append(client)
        var writer = ByteWriter()
        request.encodeFrame(into: &writer)
        try client.send(writer.bytes)
        try settle()
        client.greeting = try client.received()
        return client
    }

    func loop(of client: MovingClient) -> Int {
        client.channel.eventLoop === loops[0].eventLoop ? 0 : 1
    }

    var moveCount: Int {
        node.frontEnd.loops.reduce(0) { $0 + Int($1.value.traffic.connectionsMoved) }
    }
    var connectionCount: Int { node.frontEnd.loops.reduce(0) { $0 + $1.value.connections.count } }

    /// Runs a loop's tasks, but gives it no events of the log.
    func run(_ loop: Int) {
        loops[loop].eventLoop.run()
        loops[loop].port.flushOutgoing()
        loops[loop].port.turns.socketsPolled()
    }

    func settle() throws {
        for _ in 0..<8 {
            for loop in loops.indices {
                run(loop)
                try node.replica.commitInputs()
                try loops[loop].port.deliver()
            }
            for client in clients { try client.send([]) }
        }
    }

    /// Lets a window pass in which each loop is so busy. A loop notices at its next request.
    func passWindow(percent: Int64) {
        node.replica.advanceClocks(milliseconds: 100)
        usage.microseconds.add(percent * 1_000, ordering: .relaxed)
    }

    func ask(_ client: MovingClient, _ request: [UInt8]) throws -> [TestFrame] {
        try client.send(request)
        try settle()
        return try client.frames()
    }

    /// Has a client of the second loop offered to the first, which has not seen the offer yet.
    func beginGathering(_ client: MovingClient, beside resident: MovingClient) throws {
        for _ in 0..<12 {
            passWindow(percent: 20)
            for each in [resident, client] { _ = try ask(each, Ask.ping) }
        }
        for _ in 1..<PlacementLimits.busyRequestsMin { try client.send(Ask.ping) }
        run(1)
        _ = try client.received()
    }
}

/// A client whose socket passes from one embedded channel to another.
///
/// `@unchecked Sendable`: embedded loops run on the test's thread.
final class MovingClient: @unchecked Sendable {
    private(set) var channel: EmbeddedChannel
    var greeting: [UInt8] = []
    /// Whether a move finds a free descriptor.
    var hasDescriptor = true
    private var isArriving = false
    /// The bytes in the socket, in each direction.
    private var unread: [UInt8] = []
    private var answered: [UInt8] = []

    init(of frontEnd: ZooKeeperFrontEnd, on loop: EmbeddedEventLoop) throws {
        channel = EmbeddedChannel(loop: loop)
        try frontEnd.initialize(channel, carrier: SocketCarrier { [self] in carry(to: $1, $2) })
        try activate()
    }

    var isOpen: Bool { isArriving || channel.isActive }

    private func activate() throws {
        channel.connect(to: try SocketAddress(ipAddress: "127.0.0.1", port: 1), promise: nil)
    }

    private func carry(
        to group: any EventLoopGroup,
        _ setup: @escaping SocketCarrier.Setup
    ) -> EventLoopFuture<any Channel>? {
        guard hasDescriptor, let loop = group as? EmbeddedEventLoop, let rest = try? received()
        else { return nil }
        (channel, answered, isArriving) = (EmbeddedChannel(loop: loop), rest, true)
        return loop.submit { [self] in
            isArriving = false
            try setup(channel)
            try activate()
            return channel
        }
    }

    func send(_ bytes: [UInt8]) throws {
        unread += bytes
        guard channel.isActive, !unread.isEmpty else { return }
        try channel.writeInbound(ByteBuffer(bytes: exchange(&unread, with: [])))
    }

    func received() throws -> [UInt8] {
        while let buffer = try channel.readOutbound(as: ByteBuffer.self) {
            answered += buffer.readableBytesView
        }
        return exchange(&answered, with: [])
    }

    func frames() throws -> [TestFrame] { try TestFrame.all(in: received()) }

    /// The request that resumes this client's session.
    var resumption: ConnectRequest {
        var request = ConnectRequest(timeoutMilliseconds: 10_000)
        request.session = greeting[12..<20].reduce(0) { $0 << 8 | Int64($1) }
        request.password = Array(greeting[24..<40])
        return request
    }
}

extension Ask {
    static var ping: [UInt8] { frame(-2, .ping) }

    static func watchTree(_ xid: Int32, _ path: String) -> [UInt8] {
        frame(xid, .addWatch) {
            $0.juteText(path)
            $0.integer(Int32(1))
        }
    }
}
