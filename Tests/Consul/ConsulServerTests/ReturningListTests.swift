import Bytes
import ChangeRecords
import ConsulServer
import LogCommands
import Replica
import StateMachine
import Testing
import ZooKeeperProtocol

/// A rewind from a backup opened a znode that had been closed since.
@Suite struct ReturningListTests {
    private let node: UndoFixture
    private let superuser = IdentityList([Identity(scheme: "super", id: "")])

    init() throws { node = try UndoFixture() }

    /// The test's client has every permission by its address. Others get the letters.
    private static func list(_ letters: String, for address: ByteString = "10.0.0.1") -> [ACLEntry]
    {
        let other = Identity(scheme: "ip", id: address)
        return [
            ACLEntry(permissions: .all, identity: Identity(scheme: "ip", id: "127.0.0.1")),
            ACLEntry(permissions: Permissions(letters: letters) ?? [], identity: other),
        ]
    }

    private func create(_ path: ByteString, _ data: String, _ list: [ACLEntry]) throws {
        try node.apply(
            .createZnode(.init(path: path, data: Array(data.utf8), acl: list), superuser)
        )
    }

    private func set(_ path: ByteString, list: [ACLEntry]) throws {
        try node.apply(.setACL(SetACLOperation(path: path, acl: list), superuser))
    }

    private func empty(_ path: ByteString) throws {
        try node.apply(.setData(SetDataOperation(path: path, data: []), superuser))
    }

    private func delete(_ path: ByteString) throws {
        try node.apply(.deleteZnodeTree(DeleteTreeOperation(path: path, countMax: 9), superuser))
    }

    private func backup() throws -> [UInt8] {
        let port = node.server.node.loop.replica
        try port.begin()
        defer { port.end() }
        let found = try port.read { try Excerpt.znodes(from: [47, 97], bytesMax: .max, in: $0) }
        return try #require(found).bytes
    }

    /// The data, and the ID and permissions of the list's last entry.
    private func state(_ path: String = "/a") throws -> [String?] {
        let znode = try node.ask("GET", "znode?path=\(path)")
        let last = ["ID", "Permissions"].map { znode.column($0, of: "ACL").last }
        return [try node.znode(path)[1]] + last
    }

    @Test(arguments: ["stays", "deleted", "created again"], ["", "&lists=snapshot"])
    func `a list that was narrowed since the backup stays`(fate: String, choice: String) throws {
        try create("/a", "old", [.open])
        let saved = try backup()
        try empty("/a")
        try set("/a", list: Self.list("r"))
        if fate != "stays" { try delete("/a") }
        if fate == "created again" { try node.create("/a") }
        let report = try node.ask("POST", "rewind?znode=/a\(choice)", body: saved)
        #expect(report["KeptLists"] as? [String] == ["/a"] && report["Gains"] == nil)
        #expect(try state() == ["old", "10.0.0.1", "r"])
    }

    @Test(arguments: ["", "&lists=present"])
    func `a list that was widened since the backup is narrowed`(choice: String) throws {
        try create("/a", "old", Self.list("r"))
        let saved = try backup()
        try empty("/a")
        try set("/a", list: [.open])
        try node.ask("POST", "rewind?znode=/a\(choice)", body: saved)
        #expect(try state() == ["old", "10.0.0.1", "r"])
    }

    @Test(arguments: [("present", "10.0.0.2"), ("snapshot", "10.0.0.1")], [false, true])
    func `other lists refuse it all until the user chooses`(
        choice: (name: String, reader: String),
        isDeleted: Bool
    ) throws {
        try create("/a", "old", [.open])
        try create("/a/b", "old", Self.list("r"))
        let saved = try backup()
        try empty("/a")
        try empty("/a/b")
        try set("/a", list: Self.list("w"))
        try set("/a/b", list: Self.list("r", for: "10.0.0.2"))
        if isDeleted { try delete("/a/b") }
        let (index, route) = (node.index, "rewind?znode=/a")
        for preview in ["&dry-run", ""] {
            let refusal = try node.ask("POST", route + preview, body: saved, expecting: 409)
            #expect(refusal["Names"] as? [String] == ["/a/b"])
            #expect((refusal["Message"] as? String)?.contains("?lists=present") == true)
        }
        try node.ask("POST", "\(route)&lists=both", body: saved, expecting: 400)
        #expect(node.index == index)
        let report = try node.ask("POST", "\(route)&lists=\(choice.name)", body: saved)
        #expect(report.column("ID", of: "Gains") == (choice.name == "present" ? [] : ["10.0.0.1"]))
        #expect(try state("/a/b") == ["old", choice.reader, "r"])
        #expect(try state() == ["old", "10.0.0.1", "w"])
    }

    @Test func `a deletion that the cluster may not remember needs a choice`() throws {
        try create("/other", "", Self.list("r"))
        // Its index is 0, which precedes the level that remembers lists.
        var saved = Excerpt(of: .znode)
        saved.append(Excerpt.Item("/a", PreviousValue(value: [118], flags: 0)))
        let refusal = try node.ask("POST", "rewind?znode=/a", body: saved.bytes, expecting: 409)
        #expect(refusal["Names"] as? [String] == ["/a"])
        try node.ask("POST", "rewind?znode=/a&lists=snapshot", body: saved.bytes)
        #expect(try state() == ["v", "anyone", "cdrwa"])
    }

    @Test func `a list that is remembered only in part needs a choice`() throws {
        try create("/a", "old", [.open])
        let saved = try backup()
        try set(
            "/a",
            list: (0..<400).flatMap {
                Self.list("r", for: ByteString("10.0.\($0 / 200).\($0 % 200)"))
            }
        )
        try delete("/a")
        let refusal = try node.ask("POST", "rewind?znode=/a", body: saved, expecting: 409)
        #expect(refusal["Names"] as? [String] == ["/a"])
        try node.ask("POST", "rewind?znode=/a&lists=present", body: saved, expecting: 409)
        try node.ask("POST", "rewind?znode=/a&lists=snapshot", body: saved)
        #expect(try state() == ["old", "anyone", "cdrwa"])
    }

    @Test func `a znode that is left alone needs no choice`() throws {
        try create("/a", "old", Self.list("r"))
        try create("/a/b", "old", [.open])
        let saved = try backup()
        try set("/a", list: Self.list("r", for: "10.0.0.2"))
        try delete("/a/b")
        let report = try node.ask("POST", "rewind?znode=/a&missing", body: saved)
        #expect(report["Creates"] as? Int == 1)
    }

    @Test(arguments: ["set", "set and deleted", "created"])
    func `a list that is narrowed after the plan stays`(race: String) throws {
        try create("/a", "old", [.open])
        let saved = try backup()
        try delete("/a")
        if race != "created" { try node.create("/a") }
        try node.ask("POST", "rewind?znode=/a", body: saved, expecting: 409) {
            if race == "created" { return try create("/a", "", Self.list("r")) }
            try set("/a", list: Self.list("r"))
            if race != "set" { try delete("/a") }
        }
        try node.ask("POST", "rewind?znode=/a", body: saved)
        #expect(try state() == ["old", "10.0.0.1", "r"])
    }

    @Test(arguments: [false, true])
    func `a rewind from the history names who gains, beyond the listed items`(isDeleted: Bool)
        throws
    {
        for path: ByteString in ["/a", "/a/b", "/a/c"] { try create(path, "v", Self.list("rw")) }
        let route = "rewind?znode=/a&to=\(node.index)&limit=1"
        try set("/a", list: [.open])
        for path: ByteString in ["/a/b", "/a/c"] { try set(path, list: Self.list("w")) }
        if isDeleted { try delete("/a") }
        for method in ["GET", "PUT"] {
            let gains = try #require(try node.ask(method, route)["Gains"] as? [[String: Any]])
            let shown = gains.map { gain in
                ["ID", "Permissions", "Example"].map { gain[$0] as? String }
            }
            #expect(shown == [["10.0.0.1", "r", "/a/b"]] && gains[0]["Count"] as? Int == 2)
        }
        #expect(try state("/a/c") == ["v", "10.0.0.1", "rw"])
    }

    @Test(arguments: [false, true])
    func `an undo shows no old value under a list that was opened since`(isDeleted: Bool) throws {
        try create("/a", "secret", Self.list("w"))
        if isDeleted { try delete("/a") } else { try empty("/a") }
        let route = "undo?entry=\(node.index)"
        if isDeleted { try node.create("/a") } else { try set("/a", list: [.open]) }
        try node.ask("PUT", route, expecting: isDeleted ? 200 : 409)
        #expect(
            try state() == (isDeleted ? ["secret", "10.0.0.1", "w"] : ["", "anyone", "cdrwa"])
        )
    }
}
