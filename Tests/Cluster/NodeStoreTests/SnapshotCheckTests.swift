import Foundation
import Raft
import RaftStore
import Replica
import Testing

@testable import NodeStore
@testable import Simulation

/// How a recorded snapshot is checked and replaced, although no entry has followed it.
@Suite struct SnapshotCheckTests {
    private let node: StoredNode
    private let manifest: SnapshotManifest
    private var path: String { node.disk.snapshots.path(of: manifest) }

    init() throws {
        node = try StoredNode()
        node.run()
        try node.write()
        manifest = try #require(node.takeSnapshot())
        node.store.handle(.snapshotsRecorded([manifest]))
        node.run()
    }

    private func flipBit(in path: String) throws {
        var bytes = try Data(contentsOf: URL(filePath: path))
        bytes[bytes.count / 2] ^= 1
        try bytes.write(to: URL(filePath: path))
    }

    private var repairCount: Int {
        node.instruments.notices.takeAll().count { if case .repairing = $0 { true } else { false } }
    }

    private var checkCount: Int {
        node.snapshotJobs.count { if case .check(_, _, begins: true) = $0 { true } else { false } }
    }

    @Test(arguments: [".mdb", ".manifest"])
    func `the background check finds damage, and keeps the file`(ending: String) throws {
        try flipBit(in: path.dropLast(".mdb".count) + ending)
        node.run(milliseconds: 30_000) { !node.replica.isEmpty }
        try node.disk.snapshots.verify(try #require(node.announced()))
        #expect(try node.disk.snapshotFiles().contains("damaged"))
        #expect(repairCount == 1)
    }

    @Test func `a refused snapshot is checked at once, and a missing one is no damage`() throws {
        try FileManager.default.removeItem(atPath: path)
        node.store.handle(.snapshotRefused)
        node.run()
        try node.disk.snapshots.verify(try #require(node.announced()))
        #expect(repairCount == 0)
    }

    @Test func `a replacement that is not on record yet is not taken for the damaged file`() throws
    {
        var other = manifest
        other.sha256[0] ^= 1
        node.store.handle(.snapshotsRecorded([other]))
        node.store.handle(.snapshotRefused)
        while node.stepSnapshots() {}
        #expect(repairCount == 0)
        try node.disk.snapshots.verify(manifest)
    }

    @Test func `refusals of an intact snapshot have it read only now and then`() {
        for _ in 1...10 {
            node.store.handle(.snapshotRefused)
            node.run()
        }
        #expect(checkCount == 1 && node.announced() == nil)
    }
}
