import Bytes
import LogCommands
import Testing

/// The forms of znodes' commands that level 4 adds.
@Suite struct ZnodeOptionTests {
    private static let both = WriteConditions(enforcesQuota: true, modifyIndex: .max)
    private static let steps: [MultiOperation] = [
        .create(CreateOperation(path: "/a", data: [], options: [.enforcesQuota, .keepsExisting])),
        .create(
            CreateOperation(
                path: "/a",
                data: nil,
                flags: 6,
                request: .timeToLive(milliseconds: 9),
                options: .allowsTimeToLive
            )
        ),
        .setData(SetDataOperation(path: "/a", data: [1], version: .min, conditions: both)),
        .delete(DeleteOperation(path: "/a", version: .max, conditions: .init(modifyIndex: 0))),
        .checkMissing(CheckOperation(path: "/a", version: 2)),
    ]

    private func isBounded(_ command: Command) -> Bool {
        let payload = command.encode(CommandHeader())
        return Command.isBounded(payload.rawSpan)
    }

    @Test func `they are read as written, and refused if cut`() throws {
        let tree = MultiOperation.deleteTree(DeleteTreeOperation(path: "/a", countMax: 7))
        let command = Command.multi(Self.steps + [tree], .none)
        let payload = command.encode(CommandHeader())
        #expect(try Command.decode(payload.rawSpan).command == command)
        #expect(!payload.indices.contains { Command.isCommand(Array(payload.prefix($0))) })
    }

    @Test func `what walks a subtree is not bounded`() {
        #expect(isBounded(.multi(Self.steps, .none)))
        let tree = DeleteTreeOperation(path: "/a", countMax: 7)
        #expect(!isBounded(.multi(Self.steps + [.deleteTree(tree)], .none)))
        #expect(!isBounded(.deleteZnodeTree(tree, .none)))
        let usage = CreateOperation(path: "/zookeeper/quota/a/zookeeper_stats", data: [])
        #expect(!isBounded(.createZnode(usage, .none)))
        #expect(!isBounded(.multi([.create(usage)], .none)))
        #expect(isBounded(.createZnode(CreateOperation(path: "/a", data: []), .none)))
    }
}
