import LogCommands
import RaftStore
import Testing

@Suite struct FormatTests {
    @Test func `snapshots of the newest level can be read`() {
        #expect(SnapshotManifest.formatVersion == Int(ClusterLevel.newest.number) + 1)
    }
}
