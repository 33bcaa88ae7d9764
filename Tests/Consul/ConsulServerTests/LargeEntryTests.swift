import ConsulProtocol
import ConsulServer
import Testing

/// `roost history` took minutes after a large deletion, and printed a line for each key.
@Suite struct LargeEntryTests {
    private func deleteFolder(on server: HistoryNode) throws {
        try server.setInOneEntry((10..<50).map { "app/\($0)" })
        try server.write("kv/app/?recurse", method: "DELETE")
    }

    private func omitted(_ member: String, in page: [String: Any]) -> [Int] {
        (page["Omitted"] as? [[String: Any]] ?? []).compactMap { $0[member] as? Int }
    }

    @Test func `a page counts what it leaves out of each entry, in steps`() throws {
        let server = try HistoryNode { $0.limits.changesMatchedPerStep = 7 }
        try deleteFolder(on: server)
        let page = try object(try server.history("prefix=&per-entry=2&limit=4").body)
        #expect(page.column("Action", of: "Items") == ["delete", "delete", "set", "set"])
        #expect(
            omitted("Count", in: page) == [38, 38] && omitted("Deletions", in: page) == [38, 0]
        )
        #expect(page.column("Folder", of: "Omitted") == ["app/", "app/"])
        #expect(page["Next"] as? String == "\(server.index - 1).0")
    }

    @Test func `keys that the token may not read are not counted`() throws {
        let server = try HistoryNode.guarded()
        try server.grant(#"key_prefix "app/3" { policy = "read" }"#)
        try deleteFolder(on: server)
        let answer = try server.history("prefix=app/&per-entry=2&token=\(HistoryNode.secret)")
        #expect(omitted("Count", in: try object(answer.body)) == [8, 8])
    }

    @Test func `pages that go on within an entry list each change once`() throws {
        let server = try HistoryNode { $0.limits.changesMatchedPerStep = 7 }
        try deleteFolder(on: server)
        let ordinals = try server.items("prefix=app/&limit=3").compactMap { $0["Ordinal"] as? Int }
        #expect(ordinals == (0..<80).reversed().map { $0 % 40 })
    }
}
