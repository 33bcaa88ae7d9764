import FuzzEntry
import Testing

@Suite struct HistoryFileReplayTests {
    @Test func `files of history that were saved are survived`() throws {
        let inputs = try FuzzInputs.load("HistoryFile")
        #expect(!inputs.isEmpty)
        for input in inputs { HistoryFileEntry.run(input) }
    }
}
