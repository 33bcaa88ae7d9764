import Bytes
import Foundation
import LogCommands
import Platform
import SeededRandom
import StateMachine
import Testing

@testable import Import

/// Files that a real server writes only by chance, or no longer.
@Suite struct ZooKeeperReplayTests {
    @Test func `a snapshot that was written during any of the transactions gives the last tree`()
        throws
    {
        var random = SeededGenerator(suite: "ZooKeeperReplayTests")
        for _ in 0..<20 {
            var history = ModelHistory()
            while history.trees.count <= 150 { history.step(&random) }
            let start = Int.random(in: 20..<100, using: &random)
            let scene = try ZooKeeperScene()
            try scene.write(history.log.bytes, to: "log.1")
            let name = DataFileName(.snapshot, zxid: UInt64(start)).text
            try scene.write(history.fuzzySnapshot(from: start, &random), to: name)
            let imported = try scene.imported()
            var found: [String: ModelHistory.Znode] = [:]
            for (path, znode) in imported.znodes where !path.text.hasPrefix("/zookeeper") {
                var stat = znode.stat
                (stat.dataLength, stat.childCount) = (0, 0)
                let list = imported.lists[path]?.first?.permissions.rawValue ?? -1
                found[path.text] = ModelHistory.Znode(stat: stat, data: znode.data, list: list)
            }
            #expect(found == history.trees.last)
            #expect(imported.report.warnings == [])
        }
    }

    @Test func `a snapshot with parts of transactions that no log has is refused`() throws {
        let scene = try scene { $0.add("/later", stat: WrittenSnapshot.stat(zxid: 9)) }
        #expect(scene.refusal().contains("up to 0x9 were applied, and the logs end at 0x5"))
        #expect(try scene.imported(isForced: true).fact("last zxid") == "0x9")
    }

    @Test func `a reconfig in the log does not bring the old servers back`() throws {
        let scene = try scene { _ in }
        var log = WrittenLog()
        log.add(zxid: 6, type: 16, [.text("/zookeeper/config"), .text("server.1=a"), .int(-1)])
        try scene.write(log.bytes, to: "log.6")
        #expect(try scene.imported().znodes["/zookeeper/config"]?.data == [])
    }

    @Test func `a create of 3.3 counts in its parent`() throws {
        let scene = try scene { _ in }
        var log = WrittenLog()
        for (zxid, path) in [(UInt64(6), "/a"), (7, "/b")] {
            log.add(
                zxid: zxid,
                type: 1,
                [.text(path), .text(""), .list(permissions: 31), .bool(false)]
            )
        }
        try scene.write(log.bytes, to: "log.6")
        #expect(try scene.imported().znodes["/"]?.stat.cversion == 2)
    }

    @Test func `a new epoch follows any transaction, and no other gap is passed`() throws {
        for (zxid, isGap) in [(UInt64(7), true), (1 << 32 | 1, false), (1 << 32 | 2, true)] {
            let scene = try scene { _ in }
            var log = WrittenLog()
            log.add(zxid: 5, type: -1, [.int(-101)])
            log.add(zxid: zxid, type: -10, [.int(4_000)])
            try scene.write(log.bytes, to: "log.5")
            #expect(scene.refusal().contains("log.5: damaged at offset 65: transactions") == isGap)
        }
    }

    @Test func `owners are told apart`() throws {
        // Of servers 128 and 255; they begin like the TTLs of 3.5.3 and of later versions.
        let sessions = [0x8000_0012_3456_0001, 0xff8f_1234_5678_0001].map(Int64.init(bitPattern:))
        let owners: [String: Int64] = [
            "/128": sessions[0], "/255": sessions[1], "/container": .min, "/orphan": 77,
            "/ttl": StoredOwner.ttl(5_000), "/old-ttl": .min | 5_000,
        ]
        let scene = try scene(sessions: sessions) { snapshot in
            for (path, owner) in owners {
                snapshot.add(path, stat: WrittenSnapshot.stat(zxid: 1, owner: owner))
            }
        }
        let imported = try scene.imported()
        let counts = imported.report.imported.map { "\($0.count) \($0.kind)" }
        let expected = [
            "9 znodes", "2 ephemeral znodes", "1 containers", "2 TTL znodes", "2 sessions",
        ]
        #expect(counts == expected)
        #expect(imported.znodes["/old-ttl"]?.stat.ephemeralOwner == StoredOwner.ttl(5_000))
        #expect(imported.report.leftOut.map(\.count) == [1])
    }

    @Test func `a znode whose access list is lost is closed to all`() throws {
        let imported = try scene { $0.add("/secret", list: 7) }.imported()
        #expect(imported.lists["/secret"] == [ACLEntry(permissions: [], identity: .anyone)])
        #expect(imported.report.warnings.contains { $0.contains("such as /secret") })
    }

    @Test(arguments: [
        (["/a/b"], "no parent"), (["/z", "/z/b/c"], "no parent"), (["/a", "/a"], "twice"),
        (["//a"], "invalid path"), (["ab"], "invalid path"), (["/a/"], "invalid path"),
    ])
    func `a snapshot that is no tree is refused`(_ paths: [String], _ reason: String) throws {
        let refusal = try scene { snapshot in for path in paths { snapshot.add(path) } }.refusal()
        #expect(refusal.contains("snapshot.5: damaged at offset") && refusal.contains(reason))
    }

    @Test func `children need not follow their parent directly`() throws {
        let paths = ["/a", "/b", "/a/1", "/b/1", "/a/2"]
        let imported = try scene { snapshot in for path in paths { snapshot.add(path) } }.imported()
        #expect(imported.znodes["/a"]?.stat.childCount == 2)
    }

    @Test(arguments: [500, 200_000, 1 << 30])
    func `records are sorted in runs of any size`(_ runBytes: Int) throws {
        var random = SeededGenerator(suite: "ZooKeeperReplayTests")
        let scene = try ZooKeeperScene()
        var sorter = try RecordSorter(in: scene.path, runBytes: runBytes)
        var records: [(key: [UInt8], value: [UInt8])] = []
        for number in 0..<1_000 {
            let key = (0..<Int.random(in: 0...20, using: &random)).map { _ in
                UInt8.random(in: 0...1, using: &random) * 200
            }
            let size = number % 50 == 0 ? 8_180 + number / 50 : number
            let value = [UInt8](repeating: UInt8(number % 256), count: size)
            try sorter.add(key: key.rawSpan, number: UInt64(number), value: value.rawSpan)
            records.append((key, value))
        }
        var keys: [[UInt8]] = []
        try sorter.merge { key, number, value in
            keys.append(key.copiedBytes())
            let isSame = (key.copiedBytes(), value.copiedBytes()) == records[Int(number)]
            #expect(isSame)
        }
        #expect(keys == records.map(\.key).sorted { $0.lexicographicallyPrecedes($1) })
    }

    @Test func `a page that the disk has lost ends the sorting`() throws {
        let scene = try ZooKeeperScene()
        var sorter = try RecordSorter(in: scene.path, runBytes: 500)
        let value = [UInt8](repeating: 1, count: 1_000)
        for _ in 0..<50 { try sorter.add(key: value.rawSpan, number: 0, value: value.rawSpan) }
        let fds = "/proc/self/fd"
        let name = try #require(
            try FileSystem.list(fds).first {
                (try? FileManager.default.destinationOfSymbolicLink(atPath: "\(fds)/\($0)"))?
                    .hasPrefix("\(scene.path)/sorted") == true
            }
        )
        let zeros = [UInt8](repeating: 0, count: 4_096)
        try File("\(fds)/\(name)", .readWrite).write(zeros.rawSpan, at: 20_480)
        var isRefused = false
        do { try sorter.merge { _, _, _ in } } catch is DiskError { isRefused = true }
        #expect(isRefused)
    }

    /// With `snapshot.5`, which has a root and what `fill` adds.
    private func scene(
        sessions: [Int64] = [],
        _ fill: (inout WrittenSnapshot) -> Void
    ) throws -> ZooKeeperScene {
        var snapshot = WrittenSnapshot(sessions: sessions)
        snapshot.add("/")
        fill(&snapshot)
        let scene = try ZooKeeperScene()
        try scene.write(snapshot.finish(), to: "snapshot.5")
        try scene.write(WrittenLog().bytes, to: "log.1")
        return scene
    }
}

extension WrittenLog.Field {
    fileprivate static func texts(_ texts: [String]) -> [Self] {
        [.int(Int32(texts.count))] + texts.map { .text($0) }
    }
}

/// Random transactions on few paths, and the tree after each.
private struct ModelHistory {
    struct Znode: Equatable {
        var stat: Stat
        var data: [UInt8]? = []
        var list: Int32 = 31
    }

    /// By zxid.
    private(set) var trees: [[String: Znode]] = []
    private(set) var log = WrittenLog()
    private var tree = ["/": Znode(stat: WrittenSnapshot.stat())]
    /// The open session by zxid; one at a time.
    private var sessions: [Int64?] = [nil]
    private var session: Int64?

    private var zxid: UInt64 { UInt64(trees.count) }

    init() { trees = [tree] }

    mutating func step(_ random: inout SeededGenerator) {
        let names = (0..<Int.random(in: 1...3, using: &random)).map { _ in
            Bool.random(using: &random) ? "/a" : "/b"
        }
        let (path, choice) = (names.joined(), Int.random(in: 0..<10, using: &random))
        if session == nil {
            session = Int64(zxid)
            record(-10, [.int(30_000)])
        } else if choice == 0 {
            let owned = tree.filter { $0.value.stat.ephemeralOwner == session }.keys.sorted()
            for path in owned { delete(path) }
            let closed = session.take()
            record(-11, WrittenLog.Field.texts(owned), session: closed)
        } else if tree[path] == nil {
            create(path, isEphemeral: choice < 3, list: Int32.random(in: 1...31, using: &random))
        } else if choice < 7, Self.children(of: path, in: tree).isEmpty {
            delete(path)
            record(2, [.text(path)])
        } else {
            change(path, list: choice == 9 ? Int32.random(in: 1...31, using: &random) : nil)
        }
    }

    private mutating func create(_ path: String, isEphemeral: Bool, list: Int32) {
        guard var parent = tree[Self.parent(of: path)], parent.stat.ephemeralOwner == 0 else {
            return
        }
        parent.stat.cversion += 1
        parent.stat.pzxid = zxid
        tree[Self.parent(of: path)] = parent
        let stat = WrittenSnapshot.stat(zxid: zxid, owner: isEphemeral ? session ?? 0 : 0)
        tree[path] = Znode(stat: stat, list: list)
        let fields: [WrittenLog.Field] = [
            .text(path), .text(""), .list(permissions: list), .bool(isEphemeral),
            .int(parent.stat.cversion),
        ]
        record(1, fields)
    }

    private mutating func delete(_ path: String) {
        let now = zxid
        tree[path] = nil
        tree[Self.parent(of: path)]?.stat.pzxid = now
    }

    /// Sets the access list, or else the data.
    private mutating func change(_ path: String, list: Int32?) {
        guard var znode = tree[path] else { return }
        if let list {
            znode.list = list
            znode.stat.aversion += 1
            tree[path] = znode
            return record(7, [.text(path), .list(permissions: list), .int(znode.stat.aversion)])
        }
        let data = String(repeating: "x", count: Int(zxid) * 20)
        znode.data = Array(data.utf8)
        znode.stat.version += 1
        (znode.stat.mzxid, znode.stat.mtimeMilliseconds) = (zxid, Int64(zxid))
        tree[path] = znode
        record(5, [.text(path), .text(data), .int(znode.stat.version)])
    }

    private mutating func record(_ type: Int32, _ fields: [WrittenLog.Field], session: Int64? = nil)
    {
        log.add(zxid: zxid, session: session ?? self.session ?? 0, type: type, fields)
        trees.append(tree)
        sessions.append(self.session)
    }

    /// As ZooKeeper walks: each znode, and the names of its children, as of the time of its visit.
    func fuzzySnapshot(from start: Int, _ random: inout SeededGenerator) -> [UInt8] {
        var snapshot = WrittenSnapshot(
            sessions: sessions[start].map { [$0] } ?? [],
            lists: Set(trees[start].values.map(\.list)).sorted()
        )
        var (time, pending) = (start, ["/"])
        while let path = pending.popLast() {
            time = min(trees.count - 1, time + Int.random(in: 0...15, using: &random))
            guard let znode = trees[time][path] else { continue }
            snapshot.add(path, data: znode.data, list: znode.list, stat: znode.stat)
            pending += Self.children(of: path, in: trees[time]).shuffled(using: &random)
        }
        return snapshot.finish()
    }

    private static func parent(of path: String) -> String {
        path.count == 2 ? "/" : String(path.dropLast(2))
    }

    private static func children(of path: String, in tree: [String: Znode]) -> [String] {
        tree.keys.filter { $0 != "/" && parent(of: $0) == path }.sorted()
    }
}
