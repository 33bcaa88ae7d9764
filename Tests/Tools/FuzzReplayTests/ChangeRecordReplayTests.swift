import FuzzEntry
import Testing

@Suite struct ChangeRecordReplayTests {
    @Test func `change records that were saved are survived`() throws {
        let inputs = try FuzzInputs.load("ChangeRecord")
        let valid = inputs.count { ChangeRecordEntry.run($0) }
        // Seeds that no longer decode would leave most of the reader untried.
        #expect(valid > inputs.count / 10)
    }
}
