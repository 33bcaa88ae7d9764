import Fairness
import HTTP
import HTTPServing
import Listeners
import NIOCore
import NIOEmbedded

/// A connection on an embedded channel, whose requests are recorded.
final class TestPort: RequestReceiver {
    let channel: EmbeddedChannel
    var demand = Demand.request
    /// What it asks for after a head, and after a request's end.
    var bodyDemand = Demand.body(bytesMax: 1_000)
    var endDemand = Demand.request
    /// By how much each request advances the clock.
    var cost = TimeAmount.zero
    private(set) var socket: HTTP1Connection?
    private(set) var body = ""
    /// Of the complete requests.
    private(set) var bodies: [String] = []
    private(set) var isMalformed = false

    init(
        on loop: ServingLoop? = nil,
        eventLoop: EmbeddedEventLoop = EmbeddedEventLoop(),
        from host: String = "10.0.0.1"
    ) throws {
        let loop = loop ?? ServingLoop(turns: LoopTurns(on: eventLoop))
        channel = EmbeddedChannel(loop: eventLoop)
        try channel.pipeline.syncOperations.addHandler(HTTP1Connection(for: self, on: loop))
        let address = try SocketAddress(ipAddress: host, port: 1)
        channel.remoteAddress = address
        channel.connect(to: address, promise: nil)
    }

    static func head(bodyBytes: Int) -> String {
        "PUT / HTTP/1.1\r\nHost: x\r\nContent-Length: \(bodyBytes)\r\n\r\n"
    }

    static func request(_ body: String) -> String { head(bodyBytes: body.utf8.count) + body }

    func send(_ text: String) throws { try channel.writeInbound(ByteBuffer(string: text)) }

    /// Ends the request in work.
    func finish() {
        demand = .request
        socket?.resume()
    }

    func open(_ socket: HTTP1Connection, on channel: any Channel) -> Bool {
        self.socket = socket
        return true
    }

    func receive(_ part: RequestPart) {
        switch part {
        case .head: (demand, body) = (bodyDemand, "")
        case .body(let bytes): body += String(buffer: bytes)
        case .end:
            bodies.append(body)
            demand = endDemand
            if cost > .zero { channel.embeddedEventLoop.advanceTime(by: cost) }
        case .malformed: isMalformed = true
        }
    }

    func partsPaused() { socket?.flush() }

    func release() { socket = nil }
}
