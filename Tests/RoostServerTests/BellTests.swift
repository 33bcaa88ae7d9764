import Disk
import Testing

@Suite(.timeLimit(.minutes(1))) struct BellTests {
    @Test func `a bell that was rung is heard once, and else the time passes`() throws {
        let bell = AutoResetEvent()
        bell.signal()
        bell.signal()
        bell.wait(milliseconds: 3_600_000)
        let begun = monotonicNanoseconds()
        bell.wait(milliseconds: 20)
        #expect(monotonicNanoseconds() - begun >= 20_000_000, "it was heard before")
        bell.wait(milliseconds: -5)
    }

    @Test func `polling takes a signal once`() {
        let bell = AutoResetEvent()
        #expect(!bell.poll())
        bell.signal()
        #expect(bell.poll())
        #expect(!bell.poll())
    }

    @Test func `a bell wakes who sleeps`() throws {
        let bell = AutoResetEvent()
        let ringer = try BlockingThread(named: "ringer") { bell.signal() }
        bell.wait(milliseconds: 3_600_000)
        ringer.join()
    }
}
