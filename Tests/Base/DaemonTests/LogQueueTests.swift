import Glibc
import Logging
import Platform
import Synchronization
import Testing

@testable import Daemon

@Suite final class LogQueueTests: Sendable {
    private let events = Mutex<[LogQueue.Event]>([])
    private let written = Mutex<[String]>([])
    private let long: Int64 = 60_000

    /// - Parameter before: runs before each line is written.
    private func queue(
        before: @escaping @Sendable (String) -> SystemError? = { _ in nil }
    ) throws -> LogQueue {
        try LogQueue(
            threadName: "test",
            report: { event in self.events.withLock { $0.append(event) } },
            makeWriter: {
                { line, _ in
                    if let error = before(line) { throw error }
                    self.written.withLock { $0.append(line) }
                }
            }
        )
    }

    @Test func `all lines are written in their order before it closes`() throws {
        let (queue, lines) = (try queue(), (1...1_000).map(String.init))
        for line in lines { queue.append(line, level: .info) }
        queue.close(milliseconds: long)
        #expect(written.withLock { $0 } == lines)
        #expect(events.withLock { $0 } == [])
    }

    @Test func `a destination that hangs holds nobody, and is reported once`() throws {
        let disk = AutoResetEvent()
        let queue = try queue { [long] line in
            if line == "first" { disk.wait(milliseconds: long) }
            return nil
        }
        queue.append("first", level: .info)
        let line = String(repeating: "x", count: DaemonLimits.queuedBytesMax / 4)
        for _ in 1...10 { queue.append(line, level: .info) }
        queue.close(milliseconds: 1)
        #expect(written.withLock { $0.count } == 0)
        #expect(events.withLock { $0 } == [.failed(reason: "it is too slow")])
        disk.signal()
        queue.close(milliseconds: long)
        #expect(written.withLock { $0.count } == 4)
    }

    @Test func `a disk that takes only some lines is reported once`() throws {
        let queue = try queue { $0 == "long" ? SystemError(code: ENOSPC) : nil }
        for line in ["long", "a", "long", "b"] { queue.append(line, level: .info) }
        queue.close(milliseconds: long)
        #expect(written.withLock { $0 } == ["a", "b"])
        #expect(events.withLock { $0 } == [.failed(reason: SystemError(code: ENOSPC).text)])
    }

    @Test func `an outage ends after a quiet time, and the next is reported again`() {
        var outage = LogOutage()
        let end = 5 + DaemonLimits.recoveryMilliseconds
        let begins = [outage.failed(now: 0), outage.failed(now: 5)]
        let ends = [end - 1, end, end].map { outage.succeeded(now: $0) }
        let beginsAgain = outage.failed(now: end)
        #expect(begins == [true, false] && beginsAgain)
        #expect(ends == [nil, 2, nil])
    }
}
