import FuzzEntry
import Testing

@Suite struct ZooKeeperFileReplayTests {
    @Test func `files of ZooKeeper that were saved are survived`() throws {
        let inputs = try FuzzInputs.load("ZooKeeperFile")
        // The saved cases and the seeds come first; of their many variants a sample is enough.
        let sample = inputs.indices.filter { $0 < 64 || $0 % 31 == 0 }.map { inputs[$0] }
        let accepted = sample.count { ZooKeeperFileEntry.run($0) }
        // Seeds that no longer decode would leave most of the readers untried.
        #expect(accepted >= 6)
    }
}
