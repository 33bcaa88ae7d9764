import NIOCore
import NIOEmbedded
import Platform
import Testing

@testable import LocalAgent

@Suite final class ResponsePollerTests {
    private var now: Int64 = 0
    private let pipe = EmbeddedChannel()
    private lazy var poller = ResponsePoller(PollingPolicy(microsecondsMax: 100)) {
        [weak self] in self?.now ?? 0
    }

    /// A server has responded quickly once.
    init() throws {
        try pipe.pipeline.syncOperations.addHandler(poller)
        poller.requestSent()
        #expect(try turns(for: 50) == 0)
        poller.responseBegan()
    }

    /// Lets time pass, and counts how often the loop is kept awake: every 10 us while it polls.
    private func turns(for microseconds: Int64) throws -> Int {
        var count = 0
        for _ in 0..<(microseconds / 10) {
            now += 10
            guard let byte = try pipe.readOutbound(as: ByteBuffer.self) else { continue }
            count += 1
            try pipe.writeInbound(byte)
        }
        return count
    }

    @Test func `polling ends with the response`() throws {
        poller.requestSent()
        #expect(try turns(for: 50) == 5)
        poller.responseBegan()
        #expect(try turns(for: 500) == 1)
    }

    @Test func `a slow server is polled for once`() throws {
        for expected in [10, 0] {
            poller.requestSent()
            #expect(try turns(for: 500) == expected)
            poller.responseBegan()
        }
    }

    @Test func `requests at the same time share one byte`() throws {
        for _ in 0..<3 { poller.requestSent() }
        #expect(try turns(for: 500) == 10)
    }
}
