import Bytes
import DNSProtocol
import DNSServer
import IPAddresses
import NIOCore
import NIOEmbedded
import Testing

/// Stands for the sockets to recursors: records what is asked, and responds as a test wants.
final class RecursorSockets {
    struct Socket {
        let address: SocketAddress
        let transport: DNSLoop.Transport
        let channel: EmbeddedChannel
    }

    private let eventLoop: EmbeddedEventLoop
    private(set) var all: [Socket] = []

    init(_ eventLoop: EmbeddedEventLoop) {
        self.eventLoop = eventLoop
    }

    func connect(
        to address: SocketAddress,
        by transport: DNSLoop.Transport
    ) -> EventLoopFuture<any Channel> {
        let channel = EmbeddedChannel(loop: eventLoop)
        channel.connect(to: address, promise: nil)
        all.append(Socket(address: address, transport: transport, channel: channel))
        return eventLoop.makeSucceededFuture(channel as any Channel)
    }

    static func addresses(_ ports: Int...) throws -> [SocketAddress] {
        try ports.map { try SocketAddress(ipAddress: "127.0.0.1", port: $0) }
    }
}

extension RecursorSockets.Socket {
    enum RecursorError: Error {
        case noQuery
    }

    /// The query that was sent.
    func query() throws -> Query {
        var buffer = try #require(try channel.readOutbound(as: ByteBuffer.self))
        if transport == .stream { buffer.moveReaderIndex(forwardBy: 2) }
        guard case .query(let query) = Query.read(buffer.readableBytesSpan) else {
            throw RecursorError.noQuery
        }
        return query
    }

    func respond(_ message: [UInt8]) throws {
        switch transport {
        case .datagram:
            let data = ByteBuffer(bytes: message)
            try channel.writeInbound(AddressedEnvelope(remoteAddress: address, data: data))
        case .stream:
            let length = [UInt8(message.count >> 8), UInt8(truncatingIfNeeded: message.count)]
            for byte in length + message { try channel.writeInbound(ByteBuffer(bytes: [byte])) }
        }
    }

    /// Responds with the address 192.0.2.LAST.
    func respond(last: UInt8, to query: Query) throws {
        let address = RecordData.address(.v4(0xc000_0200 | UInt32(last)))
        try respond([Record(query.name, secondsToLive: 60, address)], to: query)
    }

    func respond(
        _ records: [Record],
        code: ResponseCode = .noError,
        to query: Query
    ) throws {
        var response = DNSResponse(code)
        response.isAuthoritative = false
        response.answers = records
        try respond(response.stream(to: query))
    }
}
