import Foundation
import Logging
import Testing

@testable import RoostServer

@Suite struct ServerLogTests {
    /// A node whose log went to a full disk or a closed pipe trapped at the next line, because
    /// Foundation's write ends the process.
    @Test func `a line that cannot be written ends no node`() async {
        await #expect(processExitsWith: .exitCode(9)) {
            let full = try #require(FileHandle(forWritingAtPath: "/dev/full"))
            dup2(full.fileDescriptor, STDERR_FILENO)
            Logger(label: "roost") { JSONLineHandler(label: $0) }.error("the disk is full")
            exit(9)
        }
    }

    /// A server's name with a line break became a line of another server's log.
    @Test func `a text from outside stays in its line`() async {
        let result = await #expect(processExitsWith: .success, observing: [\.standardErrorContent])
        {
            let logger = Logger(label: "roost") {
                let text = StreamLogHandler.standardError(label: $0)
                return SharedLevelHandler(
                    handler: text,
                    level: SharedLogLevel(.info),
                    escapes: true
                )
            }
            logger.error("one\ntwo", metadata: ["name": "three\r\u{1b}four"])
        }
        let text = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
        #expect(text.contains("one\\u{a}two") && text.contains("three\\u{d}\\u{1b}four"))
    }
}

@Suite struct StartProblemTests {
    @Test func `what another start meets again is told from what may pass`() {
        let name = StartupError.otherNode(directory: "/d", owner: "n1", name: "n2")
        #expect(name.isConfiguration)
        #expect(StartupError.clusterOfOne(directory: "/d").isConfiguration)
        #expect(!StartupError.notReady(seconds: 60).isConfiguration)
        #expect(!StartupError.join("nobody answers").isConfiguration)
    }
}
