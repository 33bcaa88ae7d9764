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

    /// Each break began a new sample, so a link that dropped packets counted as a wide one.
    @Test func `a narrow link is noticed although its connection keeps breaking`() {
        let (index, limits) = (LogIndex(1), RaftLimits())
        var follower = Progress(id: NodeID(2), next: index, tick: 0)
        _ = follower.accepted(.zero)
        let entry = Entry(index: index, term: Term(1))
        let append = Message.Append(
            previousIndex: .zero,
            previousTerm: .zero,
            commit: .zero,
            entries: [entry]
        )
        follower.sent(append, bytes: 500_000)
        let firstLateTick = (UInt64(0)...1_000).first { tick in
            if tick % 40 == 39 { follower.connectionBroke(last: index) }
            follower.received(.zero, at: tick, limits: limits)
            return follower.transit.overrun > 0
        }
        #expect(firstLateTick == 120)
        follower.received(index, at: 121, limits: limits)
        #expect(follower.transit.overrun == 0)
    }
}
