import Clocks
import Fairness
import Listeners
import NIOCore
import NIOEmbedded
import Testing
import TimeLiterals

@testable import HTTPServing

@Suite struct HTTP1ConnectionTests {
    private static let chunked = "PUT / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n"

    private final class ReadCount: ChannelOutboundHandler {
        typealias OutboundIn = NIOAny
        var value = 0

        func read(context: ChannelHandlerContext) { value += 1 }
    }

    private let port: TestPort

    init() throws { port = try TestPort() }

    @Test func `requests are found in bytes that come one by one`() throws {
        let second = Self.chunked + "3;x=y\r\ntwo\r\n1\r\n!\r\n0\r\nT: 1\r\n\r\n"
        for letter in (TestPort.request("one") + "\r\n" + second).unicodeScalars {
            try port.send(String(letter))
        }
        #expect(port.bodies == ["one", "two!"])
    }

    @Test(arguments: [
        "GET / HTTP/1.1\r\n\r\n", "GET\r\n", chunked + "x\r\n", chunked + "1\nab",
    ])
    func `nothing follows an invalid request`(bytes: String) throws {
        try port.send(bytes)
        #expect(port.isMalformed)
        try port.send(TestPort.request("a"))
        #expect(port.bodies.isEmpty)
    }

    @Test func `requests sent ahead come one at a time, and many wait in the socket`() throws {
        let reads = ReadCount()
        try port.channel.pipeline.syncOperations.addHandler(reads, position: .first)
        port.endDemand = .nothing
        let long = String(repeating: "c", count: ServingLimits.pipelinedBytesMax)
        try port.send(["a", "b", long].map(TestPort.request).joined())
        port.channel.read()
        #expect(port.bodies == ["a"])
        port.finish()
        #expect(port.bodies == ["a", "b"] && reads.value == 0)
        port.finish()
        #expect(port.bodies.count == 3 && reads.value == 1)
    }

    @Test func `a client with many dear requests gets turns`() throws {
        port.cost = .milliseconds(2)
        try port.send(String(repeating: TestPort.request("a"), count: 100))
        port.channel.embeddedEventLoop.run()
        #expect(port.bodies.count == 1)
        port.cost = .zero
        port.channel.embeddedEventLoop.advanceTime(by: .milliseconds(1))
        #expect(port.bodies.count == 100)
    }

    @Test(arguments: [false, true])
    func `a client that closes its side gets its response`(waits: Bool) throws {
        port.endDemand = waits ? .nothingForLong : .nothing
        try port.send(TestPort.request("a"))
        port.channel.pipeline.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
        port.socket?.resume()
        #expect(try output() == (waits ? "H" : ""))
        port.socket?.send(encoded: ByteBuffer(string: "HTTP/1.1"))
        port.finish()
        #expect(try output() == (waits ? "TTP/1.1" : "HTTP/1.1"))
        #expect(!port.channel.isActive)
    }

    @Test(arguments: [false, true])
    func `a waiting client that closes its side is probed, and waits for a limited time`(
        isAnswered: Bool
    ) throws {
        port.endDemand = .nothingForLong
        try port.send(TestPort.request("a"))
        port.channel.pipeline.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
        port.channel.embeddedEventLoop.advanceTime(by: .milliseconds(300))
        #expect(try output() == "HTT")
        port.channel.embeddedEventLoop.advanceTime(by: .seconds(12))
        #expect(try output() == "P/1." && port.channel.isActive)
        if isAnswered {
            port.socket?.send(encoded: ByteBuffer(string: "HTTP/1.1 200"))
            port.finish()
        } else {
            port.channel.embeddedEventLoop.advanceTime(by: .seconds(1))
        }
        #expect(try output() == (isAnswered ? "1 200" : ""))
        #expect(!port.channel.isActive)
    }

    @Test(arguments: ["\r\n", TestPort.request("b")])
    func `bytes behind a waiting request do not hide that its client has gone`(more: String) throws
    {
        port.endDemand = .nothingForLong
        try port.send(TestPort.request("a") + more)
        port.channel.pipeline.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
        port.channel.embeddedEventLoop.advanceTime(by: .seconds(13))
        #expect(try output() == "HTTP/1." && !port.channel.isActive)
    }

    @Test func `a client that closes its side ends its stream`() throws {
        port.endDemand = .nothingForLong
        try port.send(TestPort.request("a"))
        port.socket?.send(encoded: ByteBuffer(string: "HTTP/1.1"))
        port.channel.pipeline.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
        #expect(!port.channel.isActive)
    }

    private func output() throws -> String {
        var text = ""
        while let bytes: ByteBuffer = try port.channel.readOutbound() {
            text += String(buffer: bytes)
        }
        return text
    }

    @Test(arguments: [false, true])
    func `only a body that is passed on may take long`(isPassed: Bool) throws {
        if isPassed { port.bodyDemand = .pieces }
        let socket = try #require(port.socket)
        try port.send(TestPort.head(bodyBytes: 9))
        #expect(socket.stall(now: 0, requestMillisecondsMax: 10) == nil)
        try port.send("a")
        #expect((socket.stall(now: 10, requestMillisecondsMax: 10) == nil) == isPassed)
        #expect(socket.stall(now: 20, requestMillisecondsMax: 10) == .notSending)
    }

    @Test func `a silent client times out also after the machine has slept`() throws {
        let eventLoop = EmbeddedEventLoop()
        let woke: MonotonicTime = 3_600_000
        let turns = LoopTurns(on: eventLoop) {
            PreciseTime(converting: woke + (EventLoopTime(of: eventLoop.now) - EventLoopTime.zero))
        }
        turns.listening.advance(to: 0, every: 1_000)
        turns.listening.advance(to: woke, every: 1_000)
        let silent = try TestPort(on: ServingLoop(turns: turns), eventLoop: eventLoop)
        silent.socket?.abortWhenStalled(requestMillisecondsMax: 5_000)
        eventLoop.advanceTime(by: .seconds(4))
        #expect(silent.channel.isActive)
        eventLoop.advanceTime(by: .seconds(60))
        #expect(!silent.channel.isActive)
    }

    @Test func `there is room while the client reads and little waits`() {
        var writer = ResponseWriter()
        writer.append(ByteBuffer(repeating: 1, count: ServingLimits.unsentBytesMax - 1))
        #expect(writer.hasRoom)
        writer.isWritable = false
        #expect(!writer.hasRoom)
        writer.isWritable = true
        writer.append(ByteBuffer(string: "d"))
        #expect(!writer.hasRoom)
        #expect(writer.take()?.readableBytes == ServingLimits.unsentBytesMax)
        #expect(writer.hasRoom)
    }

    @Test func `a client stalls while the channel holds the same bytes`() {
        var progress = WriteProgress()
        #expect(progress.stalledMilliseconds(unsentBytes: 0, now: 1_000) == 0)
        #expect(progress.stalledMilliseconds(unsentBytes: 9, now: 2_000) == 0)
        #expect(progress.stalledMilliseconds(unsentBytes: 9, now: 5_000) == 3_000)
        #expect(progress.stalledMilliseconds(unsentBytes: 8, now: 6_000) == 0)
        #expect(progress.stalledMilliseconds(unsentBytes: 0, now: 9_000) == 0)
    }
}
