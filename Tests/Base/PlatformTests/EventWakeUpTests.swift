import Foundation
import Platform
import Testing

@Suite struct EventWakeUpTests {
    /// A wait that misses its signal ends after this time, which no busy machine needs otherwise.
    private static let timeoutMilliseconds: Int64 = 60_000

    private static func milliseconds(since start: UInt64) -> Int64 {
        Int64((monotonicNanoseconds() - start) / 1_000_000)
    }

    @Test func `signals sent before a wait end that one, and the next times out`() {
        let event = AutoResetEvent()
        event.signal()
        event.signal()
        let first = monotonicNanoseconds()
        event.wait(milliseconds: Self.timeoutMilliseconds)
        #expect(Self.milliseconds(since: first) < Self.timeoutMilliseconds)
        let second = monotonicNanoseconds()
        event.wait(milliseconds: 20)
        #expect(Self.milliseconds(since: second) >= 20)
        event.wait(milliseconds: -5)
    }

    @Test func `polling takes a signal once`() {
        let event = AutoResetEvent()
        #expect(!event.poll())
        event.signal()
        #expect(event.poll())
        #expect(!event.poll())
    }

    /// The signal is sent when the kernel reports the thread as sleeping: an earlier one would need
    /// no wake-up.
    @Test func `a signal wakes a sleeping thread`() throws {
        let event = AutoResetEvent()
        let start = monotonicNanoseconds()
        let waiter = try BlockingThread(named: "event-waiter") {
            event.wait(milliseconds: Self.timeoutMilliseconds)
        }
        while try !Self.isSleeping(thread: "event-waiter") {
            try #require(Self.milliseconds(since: start) < Self.timeoutMilliseconds)
        }
        event.signal()
        waiter.join()
        #expect(Self.milliseconds(since: start) < Self.timeoutMilliseconds)
    }

    private static func isSleeping(thread name: String) throws -> Bool {
        try FileManager.default.contentsOfDirectory(atPath: "/proc/self/task").contains { id in
            // A thread of another test may have ended meanwhile.
            let status = (try? FileSystem.contents("/proc/self/task/\(id)/stat")) ?? []
            return String(decoding: status, as: UTF8.self).contains("(\(name)) S")
        }
    }
}
