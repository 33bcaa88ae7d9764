import ConsulServer
import Testing

/// Under the default policy "allow", everybody was told the addresses and accessors of writers.
@Suite struct HistoryAuthorTests {
    private let server: HistoryNode
    private let token = "token=\(HistoryNode.secret)"

    init() throws {
        server = try HistoryNode {
            $0.tokens.isEnabled = true
            $0.tokens.allowsByDefault = true
            $0.tokens.initialManagement = "root"
        }
        try server.grant(#"operator = "read""#)
        _ = try server.node.connect(from: "10.0.0.7").ask("PUT", "/v1/kv/own?\(token)")
        try server.write("kv/other")
    }

    private func authors(_ query: String) throws -> [[String: String]?] {
        try server.items("prefix=&\(query)").map { $0["Who"] as? [String: String] }
    }

    @Test func `the default policy shows no author, also by a filter`() throws {
        #expect(try authors("limit=5") == [nil, nil])
        #expect(try server.history("prefix=&client=10.0.0.7").status == 403)
    }

    @Test func `another token's accessor needs the right to read tokens`() throws {
        #expect(try authors(token).map { $0?["Accessor"] } == [nil, HistoryNode.accessor])
        let other = try #require(try authors("token=root").compactMap { $0?["Accessor"] }.first)
        #expect(try server.history("prefix=&accessor=\(other)&\(token)").status == 403)
    }

    @Test(arguments: ["client=10.0.0.7", "accessor=\(HistoryNode.accessor)"])
    func `a filter selects one client's changes`(filter: String) throws {
        #expect(try authors("\(filter)&\(token)").map { $0?["Address"] } == ["10.0.0.7"])
        #expect(try authors("\(filter)&session=0x1&\(token)").isEmpty)
        #expect(try server.history("prefix=&\(filter)x&\(token)").status == 400)
    }
}
