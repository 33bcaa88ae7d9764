import ArgumentParser
import LMDB
import LogCommands
import Platform
import Testing

@testable import Raft
@testable import RaftStore
@testable import roost_log

/// `downgrade` reported success for directories on which the older version then did not start.
@Suite struct DowngradeTests {
    private let node = ScratchNode()

    /// False if it is refused; no byte of the log has changed then.
    private func downgrades(to version: String) throws -> Bool {
        let before = try node.print().filter { $0.contains("/wal/") }
        do {
            try DowngradeCommand.parse([node.path, "--to", version]).run()
            return true
        } catch let code as ExitCode {
            #expect(code == ExitCodes.unreadable)
            #expect(try node.print().filter { $0.contains("/wal/") } == before)
            return false
        }
    }

    @Test(arguments: ["0.17.1", "0.24.0"])
    func `the state loses its seals`(version: String) throws {
        try node.fill(ScratchNode.entries(1...20))
        func isSealed() throws -> Bool {
            let file = try #require(try InspectedState.stopped(in: node.path)).open()
            _ = try file.openTables(["keys"], create: false)
            return file.isSealed
        }
        #expect(try isSealed() && downgrades(to: version) && !isSealed())
        #expect(try node.check().findings.isEmpty)
    }

    private func raise(to level: ClusterLevel, at index: UInt64) -> Entry {
        let payload = Command.raiseLevel(RaiseLevel(to: level)).encode(CommandHeader())
        return Entry(index: LogIndex(index), term: Term(1), payload: payload)
    }

    @Test func `a directory at the first level goes back to every version`() throws {
        try node.fill(ScratchNode.entries(1...20), snapshotAt: 10)
        #expect(try downgrades(to: "0.6.0"))
        #expect(try !LogTableContents.isFirstFormat(node.logFile))
        #expect(try downgrades(to: "0.5.0"))
        #expect(try LogTableContents.isFirstFormat(node.logFile))
    }

    @Test func `a level that only the log has counts`() throws {
        try node.fill(ScratchNode.entries(1...20) + [raise(to: .two, at: 21)], appliedMax: 20)
        #expect(try !downgrades(to: "0.5.0"))
        #expect(try downgrades(to: "0.6.0"))
        try node.crash(writing: [raise(to: .three, at: 22)])
        #expect(try !downgrades(to: "0.6.0"))
        #expect(try downgrades(to: "0.7.0"))
    }

    @Test func `a level that only the state has counts`() throws {
        let entries = ScratchNode.entries(1...20) + [raise(to: .two, at: 21)]
        try node.fill(entries + ScratchNode.entries(22...30), snapshotAt: 25, isCompacted: true)
        #expect(try !downgrades(to: "0.5.0"))
    }

    /// A new cluster has its level from its first command, and raises none.
    @Test func `a command that the version does not know counts`() throws {
        try node.fill(ScratchNode.entries(1...2))
        var entry = raise(to: .one, at: 3)
        entry.payload[1] = CommandKind.recordCluster.rawValue
        try node.crash(writing: [entry])
        #expect(try !downgrades(to: "0.5.0"))
        #expect(try !downgrades(to: "0.6.0"))
    }

    @Test func `version five reads no large entry`() throws {
        try node.fill(ScratchNode.entries(1...2))
        try node.crash(writing: ScratchNode.entries(3...3, valueBytes: 2 << 20))
        #expect(try !downgrades(to: "0.5.0"))
    }

    @Test func `version five knows no first index`() throws {
        for name in ["state", "snapshots"] { try FileSystem.makeDirectory("\(node.path)/\(name)") }
        try WriteAheadLog.create(
            "\(node.path)/wal",
            identity: NodeIdentity(
                clusterID: [UInt8](repeating: 7, count: 16),
                node: NodeID(1),
                name: "n1"
            ),
            memberships: [],
            firstIndex: LogIndex(1_000)
        )
        #expect(try !downgrades(to: "0.5.0"))
        #expect(try downgrades(to: "0.6.0"))
    }
}
