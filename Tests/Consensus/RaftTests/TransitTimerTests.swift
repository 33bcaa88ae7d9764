import Testing

@testable import Raft

/// A leader that could send 0.2 Mbit/s stayed, although no write succeeded.
@Suite struct TransitTimerTests {
    /// Sends 8 MB to a follower whose disk stores none of it.
    private func firstLateTick(messageBytes: Int, bytesPerTick: Int) -> Int? {
        var (inflights, timer) = (Inflights(), TransitTimer())
        for index in 1...8_000_000 / messageBytes {
            inflights.add(last: LogIndex(UInt64(index)), bytes: messageBytes)
        }
        return (0...1_000).first { tick in
            let received = LogIndex(UInt64(tick * bytesPerTick / messageBytes))
            timer.update(received: received, of: inflights, at: UInt64(tick), limits: RaftLimits())
            return timer.overrun > 0
        }
    }

    @Test(arguments: [100_000, 8_000_000])
    func `neither a flood nor a slow disk makes a link narrow`(messageBytes: Int) {
        #expect(firstLateTick(messageBytes: messageBytes, bytesPerTick: 12_500) == nil)
    }

    @Test func `a long queue does not hide a narrow link`() {
        #expect(firstLateTick(messageBytes: 500_000, bytesPerTick: 1_250) == 120)
    }
}
