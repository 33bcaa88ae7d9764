import Synchronization
import Testing

@testable import Replica

/// Nothing comes out before the snapshot that shows it.
@Suite struct LoopInboxTests {
    private func notice(_ transaction: UInt64) -> LoopEvent {
        LoopEvent(transaction: transaction, body: .barrier(index: transaction, []))
    }

    private func refusal() -> LoopEvent {
        LoopEvent(transaction: 0, body: .refused([], .noLeader))
    }

    private func taken(_ inbox: LoopInbox, _ transaction: UInt64) -> [UInt64] {
        inbox.drain(upTo: transaction).map(\.transaction)
    }

    @Test func `a refusal does not release the events before it`() {
        let inbox = LoopInbox {}
        inbox.announce(notice(101))
        inbox.post(refusal())
        #expect(taken(inbox, 100).isEmpty)
        #expect(taken(inbox, 101) == [101, 0])
        #expect(taken(inbox, 101).isEmpty)
    }

    @Test func `events come in order, up to the snapshot's transaction`() {
        let inbox = LoopInbox {}
        for transaction: UInt64 in [3, 3, 4, 5] { inbox.post(notice(transaction)) }
        #expect(taken(inbox, 4) == [3, 3, 4])
        #expect(taken(inbox, 9) == [5])
    }

    @Test func `a commit between a loop's snapshot and its drain wakes it again`() {
        let rings = Mutex(0)
        let inbox = LoopInbox { rings.withLock { $0 += 1 } }
        inbox.post(notice(1))
        inbox.post(notice(2))
        #expect(taken(inbox, 1) == [1])
        #expect(rings.withLock { $0 } == 2)
        #expect(taken(inbox, 2) == [2])
        #expect(rings.withLock { $0 } == 2)
    }

    @Test(arguments: [false, true])
    func `a refusal behind a batch for others is not left waiting`(commitsFirst: Bool) {
        let rings = Mutex(0)
        let inbox = LoopInbox { rings.withLock { $0 += 1 } }
        inbox.announce(notice(2))
        inbox.post(refusal())
        if commitsFirst { inbox.wakeListener() }
        #expect(taken(inbox, 1).isEmpty)
        if !commitsFirst {
            #expect(rings.withLock { $0 } == 1, "it would spin until the commit")
            inbox.wakeListener()
        }
        #expect(rings.withLock { $0 } == 2)
    }

    @Test func `a loop is not woken for others' events until many are queued`() {
        let rings = Mutex(0)
        let inbox = LoopInbox { rings.withLock { $0 += 1 } }
        for number in 1..<ReplicaLimits.quietEventsMax {
            inbox.announce(notice(UInt64(number)))
            inbox.wakeListener()
        }
        #expect(rings.withLock { $0 } == 0)
        inbox.announce(notice(100))
        inbox.wakeListener()
        #expect(rings.withLock { $0 } == 1)
        #expect(taken(inbox, 100).count == ReplicaLimits.quietEventsMax)
    }

    @Test func `a loop that begins to listen gets the events queued meanwhile`() {
        let rings = Mutex(0)
        let inbox = LoopInbox { rings.withLock { $0 += 1 } }
        inbox.announce(notice(1))
        inbox.wakeListener()
        inbox.listen(true)
        #expect(rings.withLock { $0 } == 1)
        #expect(taken(inbox, 1) == [1])
        inbox.announce(notice(2))
        inbox.wakeListener()
        #expect(rings.withLock { $0 } == 2)
        #expect(taken(inbox, 2) == [2])
        inbox.listen(false)
        inbox.announce(notice(3))
        inbox.wakeListener()
        #expect(rings.withLock { $0 } == 2)
    }
}
