import Logging
import Platform
import Synchronization
import Testing

@testable import Daemon

@Suite(.timeLimit(.minutes(1))) struct ErrorOutputTests {
    private struct DiskFull: Error {}

    @Test(arguments: [false, true])
    func `a stalled reader costs lines, whose number it is told`(isFile: Bool) throws {
        let resumed = AutoResetEvent()
        let text = Mutex("")
        let output = try ErrorOutput(isFile: isFile, bytesMax: 3, lossLine: { "lost \($0)" }) {
            line in
            if line == "0\n" { resumed.wait(milliseconds: 60_000) }
            text.withLock { $0 += line }
        }
        for number in 0..<10 { output.append("\(number)", level: .info) }
        #expect(!output.flush(milliseconds: 0))
        resumed.signal()
        #expect(output.flush(milliseconds: 60_000))
        #expect(text.withLock { $0 } == "0\nlost 7\n1\n2\n")
    }

    @Test func `lines that cannot be written are counted when writing works again`() throws {
        let isFull = Atomic(true)
        let text = Mutex("")
        let output = try ErrorOutput(isFile: false, lossLine: { "lost \($0)" }) { line in
            if isFull.load(ordering: .relaxed) { throw DiskFull() }
            text.withLock { $0 += line }
        }
        for line in ["a", "b"] { output.append(line, level: .info) }
        #expect(output.flush(milliseconds: 60_000))
        isFull.store(false, ordering: .relaxed)
        output.append("c", level: .info)
        #expect(output.flush(milliseconds: 60_000))
        #expect(text.withLock { $0 } == "c\nlost 2\n")
    }
}
