import Bytes
import LogCommands
import SeededRandom
import StateMachine
import Testing

@Suite struct QuotaTests {
    private static let root = "/zookeeper/quota"

    /// As zkCli's setquota does it.
    private func setQuota(_ limits: String, on path: String, in state: StateFixture) throws {
        var parent = Self.root
        for name in path.split(separator: "/") {
            parent += "/\(name)"
            try state.create(parent)
        }
        try state.create("\(parent)/zookeeper_limits", limits)
        try state.create("\(parent)/zookeeper_stats", "count=0,bytes=0")
    }

    private func usage(of path: String, in state: StateFixture) throws -> String {
        String(decoding: try state.data("\(Self.root)\(path)/zookeeper_stats") ?? [], as: UTF8.self)
    }

    private func creation(_ path: ByteString, bytes: Int = 0) -> MultiOperation {
        let data = [UInt8](repeating: 1, count: bytes)
        return .create(CreateOperation(path: path, data: data, options: .enforcesQuota))
    }

    private func excesses(of command: Command, in state: StateFixture) throws -> [String] {
        state.index += 1
        let payload = command.encode(state.header())
        let batch = try state.machine.apply([
            CommittedEntry(index: state.index, term: 1, payload: payload)
        ])
        return batch.quotaExcesses.map {
            "\($0.path) \($0.measure) \($0.amount) > \($0.limit)" + ($0.isRefused ? " refused" : "")
        }
    }

    @Test func `quotas from before level 4 are counted when it begins`() throws {
        let state = try StateFixture()
        try state.create("/a", "12")
        try setQuota("count=-1,bytes=-1=;countHardLimit=1", on: "/a", in: state)
        _ = try state.multi([creation("/a/b", bytes: 3), creation("/a/b/c")])
        try state.create("/ab", "no part of it")
        #expect(try usage(of: "/a", in: state) == "count=0,bytes=0")
        try state.raiseToLevelFour()
        #expect(try usage(of: "/a", in: state) == "count=3,bytes=5")
        #expect(try state.stat("\(Self.root)/a/zookeeper_stats")?.version == 0)
        let quotas = try state.read { try $0.quotas() }
        #expect(quotas.map(\.path) == ["/a"] && quotas.first?.limits.countHardLimit == 1)
        #expect(try state.referenceFlaws() == [])
    }

    @Test func `a hard limit counts the steps of a multi together, and none remains`() throws {
        let state = try StateFixture.atLevelFour()
        try state.create("/a")
        try setQuota("count=-1,bytes=0=;countHardLimit=2", on: "/a", in: state)
        let both = Command.multi([creation("/a/b", bytes: 1), creation("/a/c")], .none)
        #expect(try excesses(of: both, in: state) == ["/a count 3 > 2 refused"])
        #expect(try state.children("/a") == [])
        #expect(try usage(of: "/a", in: state) == "count=1,bytes=0")
        let one = Command.multi([creation("/a/b", bytes: 1)], .none)
        #expect(try excesses(of: one, in: state) == ["/a bytes 1 > 0"])
        let unenforced = Command.createZnode(CreateOperation(path: "/a/c", data: nil), .none)
        #expect(try excesses(of: unenforced, in: state) == ["/a count 3 > 2"])
        #expect(try usage(of: "/a", in: state) == "count=3,bytes=1")
    }

    @Test func `the last quota still counts after a multi that failed to delete it`() throws {
        let state = try StateFixture.atLevelFour()
        try setQuota("count=5,bytes=-1", on: "/a", in: state)
        let tree = DeleteTreeOperation(path: ByteString("\(Self.root)/a"), countMax: 3)
        let outcome = try state.multi([.deleteTree(tree), creation("/b"), creation("/none/c")])
        #expect(outcome == .multi([.checked, .checked, .failed(.noNode)]))
        try state.create("/a", "1")
        #expect(try usage(of: "/a", in: state) == "count=1,bytes=1")
    }

    @Test(arguments: [
        "", "count", "=", "count=x,bytes=", ";;,", "countHardLimit=99999999999999999999",
        "count=9223372036854775807,bytes=-9223372036854775808",
        String(repeating: "x", count: 5_000),
    ])
    func `text that is no limit or usage refuses nothing`(text: String) throws {
        let state = try StateFixture.atLevelFour()
        try setQuota(text, on: "/a", in: state)
        try state.setData("\(Self.root)/a/zookeeper_stats", text)
        try state.create("\(Self.root)/zookeeper_stats")
        _ = try state.multi([creation("/a", bytes: 1)])
        #expect(try state.delete("/a") == .deleted)
        #expect(try state.referenceFlaws() == [])
    }

    @Test func `after any random command the usage is that of the subtree`() throws {
        let commands = RandomCommands(random: SeededGenerator(suite: "QuotaTests"))
        commands.isAtLevelFour = true
        let state = try StateFixture.atLevelFour()
        try setQuota("count=2,bytes=-1=;byteHardLimit=9000", on: "/a", in: state)
        for _ in 0..<900 {
            try state.applyPayload(commands.payload())
            var (count, bytes) = (0, 0)
            try state.read { view in
                try view.forEachZnodeSize { path, dataBytes in
                    guard path.byteCount > 1, path[byte: 1] == UInt8(ascii: "a"),
                        path.byteCount == 2 || path[byte: 2] == UInt8(ascii: "/")
                    else { return }
                    (count, bytes) = (count + 1, bytes + dataBytes)
                }
            }
            try #require(try usage(of: "/a", in: state) == "count=\(count),bytes=\(bytes)")
        }
        #expect(try state.referenceFlaws() == [])
    }
}
