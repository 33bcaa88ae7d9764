import Foundation
import InMemoryLogging
import Logging
import Testing

@testable import NodeServices

@Suite struct AccessTests {
    @Test func `a reset of no use is told of once, however often anybody has it read`()
        async throws
    {
        let directory = FileManager.default.temporaryDirectory
            .appendingPathComponent("roost-access-\(UUID())")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: directory) }
        let file = directory.appendingPathComponent("acl-bootstrap-reset")
        let lines = InMemoryLogHandler()
        let reset = BootstrapReset(in: directory.path, logger: Logger(label: "t") { _ in lines })
        #expect(reset.index() == 0)
        #expect(lines.entries.isEmpty)
        for text in ["thirteen", "13 14 x", String(repeating: "1", count: 40), ""] {
            try text.write(to: file, atomically: true, encoding: .utf8)
            #expect(reset.index() == 0, "\(text)")
        }
        #expect(lines.entries.map { "\($0.metadata["reason"] ?? "")" } == ["not a number"])
        try "13\n".write(to: file, atomically: true, encoding: .utf8)
        #expect(reset.index() == 13)
    }

}
