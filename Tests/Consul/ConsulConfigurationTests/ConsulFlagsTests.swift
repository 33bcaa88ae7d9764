import Testing

@testable import ConsulConfiguration

@Suite struct ConsulFlagsTests {
    @Test func `flags have one or two dashes, and values behind = or as a word`() throws {
        let words = [
            "-server", "--bootstrap-expect=3", "-retry-join", "10.0.0.2", "-retry-join=10.0.0.3",
            "-https-port", "-1", "-config-dir=/etc/consul.d/", "-config-file", "a.json",
            "-node-meta", "rack:7", "-ui=false", "-dev", "-hcl", "a = 1", "-config-format", "json",
        ]
        let flags = try ConsulFlags(words)
        #expect(flags.paths == ["/etc/consul.d/", "a.json"] && flags.format == .json)
        #expect(flags.pieces == ["a = 1"] && flags.isDevelopment && !flags.isEmpty)
        var keys = MergedKeys()
        for assignment in flags.assignments { keys.add(assignment) }
        #expect(keys.flag("server") == true && keys.flag("ui_config.enabled") == false)
        #expect(keys.integer("bootstrap_expect") == 3 && keys.integer("ports.https") == -1)
        #expect(keys.texts("retry_join") == ["10.0.0.2", "10.0.0.3"])
        #expect(keys.map("node_meta").map(\.text) == ["7"])
        #expect(keys.place("retry_join") == "-retry-join")
        #expect(try ConsulFlags([]).isEmpty)
    }

    @Test(arguments: [
        (["--htp-port", "1"], "Unknown option '--htp-port'. Did you mean '--http-port'?"),
        (["-sevrer"], "Unknown option '-sevrer'. Did you mean '-server'?"),
        (["--nonsense=1"], "Unknown option '--nonsense'"), (["foo"], "Unexpected argument 'foo'"),
        (["-server", "true"], "Unexpected argument 'true'"),
        (["-data-dir"], "Missing value for '-data-dir'"),
        (["-http-port", "x"], "The value 'x' is invalid for '-http-port': not a number"),
        (["-server=maybe"], "The value 'maybe' is invalid for '-server': not true or false"),
        (["-config-format", "yaml"], "-config-format must be either 'hcl' or 'json'"),
    ])
    func `wrong usage is refused`(_ words: [String], _ told: String) throws {
        let error = #expect(throws: SourceError.self) {
            _ = try ConsulFlags(words, others: ["--http-port"])
        }
        #expect(try #require(error).description == told)
    }

    @Test func `the tables of keys agree`() {
        for (old, new) in KnownKeys.renamed {
            #expect(KnownKeys.all[old] == nil, "\(old) has two meanings")
            #expect(KnownKeys.all[new] != nil, "\(new) is unknown")
        }
        for key in KnownKeys.all.keys { #expect(key == key.lowercased()) }
    }

    @Test(arguments: ["advertise", "client", "encrypt", "log-file", "recursor", "serf-wan-port"])
    func `a flag is a key`(_ name: String) throws {
        let flags = try ConsulFlags(["-\(name)", "1"])
        let key = try #require(flags.assignments.first).key
        #expect(KnownKeys.all[key] != nil, "\(key)")
    }
}
