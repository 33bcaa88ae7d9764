import Bytes
import ChangeRecords
import ConsulProtocol
import ConsulServer
import LogCommands
import Replica
import StateMachine
import Testing
import ZooKeeperProtocol

/// Rewinds to an excerpt of a backup, which the client may also have invented.
@Suite struct ExcerptTests {
    private let node: UndoFixture

    init() throws {
        node = try UndoFixture()
        try node.create("/q", "settings")
        for item in ["a", "b", "c"] { try node.enqueue(item) }
        for key: ByteString in ["k/a", "k/c", "k/e", "l"] { try node.set(key: key, "old") }
    }

    private func cut(_ body: (borrowing StateView) throws -> Excerpt?) throws -> Excerpt {
        let port = node.server.node.loop.replica
        try port.begin()
        defer { port.end() }
        let found = try port.read(body)
        return try #require(found)
    }

    private func znodes(_ root: ByteString = "/q") throws -> [UInt8] {
        try cut { try Excerpt.znodes(from: root.bytes, bytesMax: .max, in: $0) }.bytes
    }

    private func keys(from start: ByteString = "", bytesMax: Int = .max) throws -> Excerpt {
        try cut {
            try Excerpt.keys(below: Array("k/".utf8), from: start, bytesMax: bytesMax, in: $0)
        }
    }

    private func invented(
        _ name: ByteString,
        valueBytes: Int = 1,
        change: (inout Excerpt.Item) -> Void = { _ in }
    ) -> [UInt8] {
        var excerpt = Excerpt(of: name.text.hasPrefix("/") ? .znode : .key)
        let value = [UInt8](repeating: 120, count: valueBytes)
        var item = Excerpt.Item(name, PreviousValue(value: value, flags: 0))
        change(&item)
        excerpt.append(item)
        return excerpt.bytes
    }

    @discardableResult
    private func rewind(_ query: String, to body: [UInt8], expecting status: Int = 200) throws
        -> [String: Any]
    {
        try node.ask("POST", "rewind?\(query)", body: body, expecting: status)
    }

    @Test(arguments: [1, Int.max])
    func `a folder returns whole or in parts, and nothing else does`(bytesMax: Int) throws {
        var parts = [try keys(bytesMax: bytesMax)]
        while let end = parts.last?.head.end, end != "" {
            parts.append(try keys(from: end, bytesMax: bytesMax))
        }
        #expect(parts.count == (bytesMax == 1 ? 3 : 1))
        try node.apply(.key(KeyOperation(verb: .deleteTree, key: "k/a")))
        for key: ByteString in ["k/", "k/b", "k/c", "k/f", "l"] { try node.set(key: key, "new") }
        let preview = node.index
        for part in parts { try rewind("prefix=k/&dry-run", to: part.bytes) }
        #expect(node.index == preview)
        for part in parts { try rewind("prefix=k/&cas=\(preview)", to: part.bytes) }
        let values = try ["k/", "k/a", "k/b", "k/c", "k/e", "k/f", "l"].map(node.value)
        #expect(values == ["", "old", "", "old", "old", "", "new"])
    }

    @Test func `keys that were written since the preview are not overwritten unseen`() throws {
        let (backup, query) = (try keys().bytes, "prefix=k/&cas=\(node.index)")
        try node.apply(.key(KeyOperation(verb: .deleteTree, key: "k/a")))
        for key: ByteString in ["k/b", "k/c"] { try node.set(key: key, "new") }
        #expect(try rewind(query, to: backup, expecting: 409)["Count"] as? Int == 2)
        try rewind("prefix=k/&missing", to: backup)
        #expect(try ["k/a", "k/b", "k/c"].map(node.value) == ["old", "new", "new"])
        try rewind("\(query)&overwrite", to: backup)
        #expect(try ["k/a", "k/b", "k/c"].map(node.value) == ["old", "new", "old"])
    }

    @Test(arguments: [nil] + UndoFixture.Kind.allCases, ["", "&missing"])
    func `a queue returns with its counter`(parent: UndoFixture.Kind?, mode: String) throws {
        try node.create("/q/lock", as: .ephemeral)
        let backup = try znodes()
        try node.delete("/q")
        if let parent { try node.create("/q", as: parent) }
        let report = try rewind("znode=/q&cas=\(node.index)\(mode)", to: backup)
        #expect(report.column("Path", of: "Skipped") == ["/q/lock"])
        try node.enqueue("d")
        #expect(try node.znode("/q") == ["persistent", "settings"])
        #expect(try node.queue() == ["a", "b", "c", "d"])
    }

    @Test func `jobs that come and go after the preview are left alone`() throws {
        let backup = try znodes("/")
        try node.delete("/q/0000000001")
        try node.enqueue("unwanted")
        let query = "znode=/&cas=\(node.index)"
        try node.delete("/q/0000000000")
        try node.enqueue("d")
        try rewind(query, to: backup)
        #expect(try node.queue() == ["b", "c", "d"])
    }

    @Test(arguments: [false, true])
    func `one job raises its parent's counter`(isImported: Bool) throws {
        let backup = try znodes("/q/0000000002")
        try node.delete("/q")
        if isImported {
            let body = Array(#"{"Data":"Yw=="}"#.utf8)
            try node.ask("POST", "znode?path=/q/0000000002&numbered", expecting: 404)
            try node.ask("POST", "znode?path=/q/0000000002&numbered&parents", body: body)
        } else {
            try node.create("/q")
            try rewind("znode=/q/0000000002", to: backup)
        }
        try node.enqueue("d")
        #expect(try node.queue() == ["c", "d"])
    }

    @Test func `an invalid excerpt changes nothing`() throws {
        let index = node.index
        for body in [[], [2], invented("l"), Array(invented("k/a").dropLast())] {
            try rewind("prefix=k/", to: body, expecting: 400)
        }
        let withTTL = invented("/n") { $0.revival.owner = -1 << 56 | 1 }
        let unlisted = invented("/n") { $0.accessList = [] }
        for body in [invented("/nn"), invented("/n/../q"), withTTL, unlisted] {
            try rewind("znode=/n", to: body, expecting: 400)
        }
        try rewind("znode=/n", to: invented("/n") { $0.revival.owner = 1 })
        try rewind("znode=/zookeeper", to: invented("/zookeeper"))
        #expect(node.index == index)
    }

    @Test func `an excerpt keeps to the limits of values and of memory`() throws {
        let node = try UndoFixture {
            ($0.limits.valueBytesMax, $0.limits.reversalHeldBytesMax) = (10, 1_000)
        }
        let route = "rewind?prefix="
        for (bytes, status) in [(10, 200), (11, 400), (1_000, 413)] {
            try node.ask("POST", route, body: invented("k", valueBytes: bytes), expecting: status)
        }
        for key: ByteString in ["a", "b", "c"] { try node.set(key: key, "") }
        try node.ask("POST", route, body: invented("k"), expecting: 413)
    }

    @Test(arguments: [
        ("cdwa", 0, 403), ("cdr", 0, 403), ("rw", 0, 200), ("rw", 9, 403), ("crw", 9, 200),
        ("crw", Int32.max, 403), ("crwa", Int32.max, 200),
    ])
    func `today's access list decides`(letters: String, sequence: Int32, status: Int) throws {
        let granted = try #require(Permissions(letters: letters))
        let list = [ACLEntry(permissions: granted, identity: .anyone)]
        try node.apply(.createZnode(.init(path: "/n", data: [1], acl: list), .none))
        let body = invented("/n") { $0.revival.sequence = sequence }
        try rewind("znode=/n", to: body, expecting: status)
        guard status == 200 else { return }
        let now = try node.ask("GET", "znode?path=/n").column("Permissions", of: "ACL")
        #expect(now == [letters])
    }
}
