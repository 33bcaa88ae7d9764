import Foundation
import HistoryStore
import LMDB
import LogCommands
import Raft
import RaftStore
import Replica
import Synchronization
import Testing

@testable import NodeStore
@testable import Simulation

/// What a start makes of the files that a process has left.
@Suite struct OpenedStoreTests {
    private let disk: NodeDisk

    init() throws { disk = try NodeDisk() }

    /// Runs a process that applies one entry, makes it durable, and then crashes.
    private func crash(after body: (StoredNode) throws -> Void = { _ in }) throws {
        let node = try StoredNode(on: disk)
        try node.write()
        node.store.handle(.clusterChanged)
        node.run()
        try body(node)
    }

    @Test func `what was applied before a crash counts as committed`() throws {
        try crash { try $0.write() }
        let restored = try disk.open().restoredState
        #expect(restored.applied == LogIndex(1))
        #expect(restored.hardState.commit == LogIndex(2))
    }

    @Test func `that holds after an installation too`() throws {
        try crash { node in
            let manifest = try disk.receiveSnapshot()
            try disk.log.beginBehind(manifest)
            try node.apply(.install(manifest))
            try node.write()
        }
        #expect(try disk.open().restoredState.hardState.commit == LogIndex(6))
    }

    @Test func `a snapshot that has reached only the log is installed`() throws {
        try crash()
        try disk.log.beginBehind(disk.receiveSnapshot())
        #expect(try disk.open().applied.index == LogIndex(5))
    }

    @Test func `a leader's snapshot that is damaged before its installation is awaited again`()
        throws
    {
        let member = try NodeDisk(voters: [NodeID(1), NodeID(2), NodeID(3)])
        _ = try StoredNode(on: member)
        var manifest = try member.receiveSnapshot()
        try Data([1]).write(to: URL(filePath: member.snapshots.path(of: manifest)))
        manifest.membership.membership = Membership(voters: [NodeID(1), NodeID(2), NodeID(3)])
        try member.log.beginBehind(manifest)
        #expect(try member.open().state.origin.awaitsLeader)
    }

    @Test func `a snapshot that has reached only the state restarts the log`() throws {
        try crash { try $0.apply(.install(disk.receiveSnapshot())) }
        try disk.open().confirmContinuity()
        #expect(try disk.log.firstIndex() == LogIndex(6))
    }

    @Test(arguments: [(false, "but state ends at 1"), (true, "has term 1, but 2")])
    func `a log that does not continue the state is refused, and no copy is deleted`(
        hasEntry: Bool,
        text: String
    ) throws {
        try crash()
        try Data().write(to: URL(filePath: "\(disk.snapshots.directory)/1-1.mdb"))
        let other = try NodeDisk()
        if hasEntry { try other.append(term: Term(2)) }
        let error = #expect(throws: StoreError.self) {
            try disk.open(withLog: other.log).confirmContinuity()
        }
        #expect(error?.description.contains(text) == true)
        #expect(try disk.snapshotFiles() == ["1-1.mdb"])
        try disk.open().confirmContinuity()
        #expect(try disk.snapshotFiles() == [])
    }

    @Test func `a corrupt state stays so, without its history and without snapshots`() throws {
        try crash { node in
            #expect(node.history.oldest == 0)
            node.store.handle(.corruption)
            #expect(node.history.oldest == 1)
        }
        #expect(try disk.open().divergence != nil)
        let node = try StoredNode(on: disk)
        #expect(node.history.oldest == 1)
        #expect(node.takeSnapshot() == nil)
    }

    @Test func `a corrupt state's history and snapshots go before it is replaced`() throws {
        try crash { node in
            #expect(node.takeSnapshot() != nil)
            let path = try #require(node.history.upkeep.durableSizes.first).path
            node.store.handle(.corruption)
            node.performer.failure = { _ in .full }
            #expect(try !node.apply(.refill(disk.receiveSnapshot())))
            #expect(!FileManager.default.fileExists(atPath: path))
            #expect(try disk.snapshots.list().map(\.index) == [LogIndex(5)])
        }
    }

    @Test func `a lost snapshot is replaced without a further entry`() throws {
        try crash { node in
            let manifest = try #require(node.takeSnapshot())
            try disk.log.record(manifest, keeping: 2)
            try disk.snapshots.remove(manifest)
        }
        let node = try StoredNode(on: disk)
        node.run()
        #expect(node.announced()?.index == LogIndex(1))
    }
}
