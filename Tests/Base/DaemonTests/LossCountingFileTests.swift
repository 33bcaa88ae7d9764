import Daemon
import Platform
import Testing

@Suite struct LossCountingFileTests {
    @Test func `lines are counted that a full disk or a full queue does not take`() throws {
        let file = try LossCountingFile(
            threadName: "test",
            queuedBytesMax: 10,
            report: { _ in },
            reportLoss: {},
            lossLine: { "lost \($0)" },
            makeFile: { RotatingFile(path: "/dev/full", rotation: .init(), now: { 0 }) }
        )
        for line in ["a", "longer than the queue", "b"] { file.append(line) }
        #expect(file.close(milliseconds: 60_000) == 3)
    }
}
