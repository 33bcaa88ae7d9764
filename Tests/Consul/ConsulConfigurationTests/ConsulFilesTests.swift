import Bytes
import ConsulProtocol
import Foundation
import Settings
import Testing

@testable import ConsulConfiguration

/// Directories of files, as people save them.
@Suite struct ConsulFilesTests {
    /// Runs the body with a directory of these files.
    private func withFiles<Result>(
        _ files: [String: [UInt8]],
        _ body: (String) throws -> Result
    ) throws -> Result {
        let folder = FileManager.default.temporaryDirectory
            .appendingPathComponent("consul-files-\(UUID())")
        defer { try? FileManager.default.removeItem(at: folder) }
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        for (name, bytes) in files {
            try Data(bytes).write(to: folder.appendingPathComponent(name))
        }
        return try body(folder.path)
    }

    private func read(_ words: [String]) throws -> TranslatedSettings {
        try ConsulFiles(ConsulFlags(words)).settings(for: .server, interfaces: [])
    }

    private func problem(_ words: [String]) throws -> String {
        let error = #expect(throws: SourceError.self) { _ = try read(words) }
        return try #require(error).description
    }

    @Test func `later files win, and flags win over files`() throws {
        let files = [
            "a.hcl": "node_name = \"a\" datacenter = \"a\" retry_join = [\"a\"]",
            "b.json": #"{"node_name": "b", "retry_join": ["b"], "log_level": "warn"}"#,
            "c.txt": "not read",
        ].mapValues { Array($0.utf8) }
        let settings = try withFiles(files) { folder in
            try read(["-log-level", "err", "-retry-join", "flag", "-config-dir", folder])
        }
        let texts = settings.values.mapValues(\.text)
        #expect(texts[.name] == "b" && texts[.datacenter] == "a" && texts[.logLevel] == "err")
        #expect(texts[.retryJoin] == "flag:8300,a:8300,b:8300")
        #expect(settings.values[.name]?.source.description.hasSuffix("/b.json:1") == true)
        #expect(settings.values[.logLevel]?.source.description == "-log-level")
        #expect(settings.warnings.count == 1 && settings.warnings[0].contains("/c.txt"))
    }

    @Test func `-config-format reads files of any name, and -hcl wins over all`() throws {
        let words = ["-config-format", "hcl", "-hcl", "node_name = \"last\"", "-node", "flag"]
        let settings = try withFiles(["consul.conf": Array("log_level = \"warn\"".utf8)]) {
            try read(words + ["-config-dir=\($0)/"])
        }
        #expect(
            settings.values[.name]
                == GivenValue("last", from: .consul(key: "node_name", place: "-hcl:1"))
        )
        #expect(settings.values[.logLevel]?.text == "warn" && settings.warnings == [])
    }

    @Test func `a file reads the same however it was saved`() throws {
        let text = "log_json = true\r\nnode_name = \"n\u{e9}\"\r\n"
        let plain = Array(text.utf8)
        let little = text.utf16.flatMap { [UInt8(truncatingIfNeeded: $0), UInt8($0 >> 8)] }
        let big = text.utf16.flatMap { [UInt8($0 >> 8), UInt8(truncatingIfNeeded: $0)] }
        let saved = [
            plain, Array(plain.dropLast(2)), [0xef, 0xbb, 0xbf] + plain, [0xff, 0xfe] + little,
            [0xfe, 0xff] + big, little, big,
        ]
        for bytes in saved {
            let settings = try withFiles(["a.hcl": bytes]) { try read(["-config-dir", $0]) }
            #expect(settings.values[.name]?.text == "n\u{e9}", "\(bytes)")
        }
    }

    @Test(arguments: [
        ("a = [1", "/a.hcl:1:5: the closing ] is missing"),
        (
            "\nserver = true\nservr = true\nports { htp = 1 }",
            "/a.hcl:3: invalid config key servr; did you mean server?; "
                + "line 4: invalid config key ports.htp; did you mean ports.http?"
        ),
        ("server = \"yes\"", "/a.hcl:1: server must be true or false"),
        ("retry_join = \"a\"", "/a.hcl:1: retry_join must be a list of texts"),
        ("ports = 5", "/a.hcl:1: ports must be a block"),
        ("ports { dns = 1 }\nports { http = 1 }", "/a.hcl:1: ports may be there only once"),
        ("service { port = 1 }", "/a.hcl:1: service \"\": Service name missing"),
    ])
    func `a slip is told with its file and line`(_ text: String, _ told: String) throws {
        let shown = try withFiles(["a.hcl": Array(text.utf8)]) {
            try problem(["-config-file", "\($0)/a.hcl"])
        }
        #expect(shown.contains(told), "\(shown)")
    }

    @Test(arguments: [
        #"acl { default_policy = "deny" default_policy = "allow" }"#,
        #"{"acl": {"default_policy": "deny"}, "acl": {"enabled": true}}"#,
        #"encrypt = "hush" encrypt = """#,
        #"{"http_config": {"allow_write_http_from": ["10.0.0.0/8"]}, "http_config": {}}"#,
        #"{"retry_join": ["a"], "retry_join": ["b"]}"#,
        #"client_addr = "127.0.0.1" client_addr = "0.0.0.0""#,
        #"client_addr = "127.0.0.1" Client_Addr = "0.0.0.0""#,
        #"acl_default_policy = "deny" acl { default_policy = "allow" }"#,
        #"acl_master_token = "hush" acl { tokens { master = "b" } }"#,
        #"ports { http = -1 http = 8500 }"#, #"{"bootstrap": true, "bootstrap": null}"#,
        #"{"service": {"name": "a"}, "service": {"name": "b"}}"#,
        #"services = [{ name = "a" port = 1 port = 2 }]"#,
    ])
    func `a file may not replace its own value`(_ text: String) throws {
        let shown = try problem(["-hcl", text])
        #expect(shown.hasPrefix("-hcl:1: ") && shown.contains("is given again"), "\(shown)")
        #expect(!shown.contains("hush"))
    }

    @Test(arguments: [
        #"server = true server = true ui = true ui_config { enabled = true }"#,
        #"retry_join = ["a"] retry_join = ["b"] start_join = ["c"]"#,
        #"service { name = "a" } service { name = "b" }"#,
        #"{"ports": {"dns": 1}, "ports": {"dns": 1, "http": 2}, "ui": null, "ui": true}"#,
        #"{"retry_join": ["a"], "retry_join": ["b", "a"], "acl": {}, "acl": {"enabled": true}}"#,
    ])
    func `a repeat that loses nothing is accepted`(_ text: String) throws {
        _ = try ConsulFiles(ConsulFlags(["-hcl", text]))
    }

    @Test func `a flag may not replace another, but for the directory of an image`() throws {
        let shown = try problem(["-client", "127.0.0.1", "-client=0.0.0.0"])
        #expect(shown.hasPrefix("-client: client_addr is given again"))
        #expect(try problem(["-node-meta=a:1", "-node-meta=a:2"]).contains("node_meta.a is given"))
        let words = [
            "-ui", "-ui", "-data-dir=/a", "-data-dir=/b", "-node-meta=a:1", "-node-meta=b:2",
        ]
        #expect(try read(words).values[.dataDir]?.text == "/b")
    }

    @Test func `a file that cannot be read is told by its path`() throws {
        #expect(try problem(["-config-file", "/nowhere/a.hcl"]) == "/nowhere/a.hcl: no such file")
        let latin = Array("node_name = \"n".utf8) + [0xe9] + Array("\"".utf8)
        try withFiles(["a.hcl": latin, "consul.conf": []]) { folder in
            let encoding = try problem(["-config-dir", folder])
            #expect(encoding == "\(folder)/a.hcl: not UTF-8 text; save it as UTF-8")
            let other = try problem(["-config-file", "\(folder)/consul.conf"])
            #expect(other.contains("its extension must be .hcl or .json"))
        }
    }

    /// As for a reload.
    @Test func `definitions are read again`() throws {
        let text = """
            acl { tokens { config_file_service_registration = "t" } }
            service { name = "web" }
            check { id = "disk", ttl = "1m" }
            """
        try withFiles(["a.hcl": Array(text.utf8)]) { folder in
            let flags = try ConsulFlags(["-config-dir", folder])
            let first = try ConsulFiles(flags).definitions
            #expect(first.services.map(\.body.name) == ["web"] && first.checks.count == 1)
            #expect(first.services[0].place == "\(folder)/a.hcl:2")
            #expect(try ConsulFiles(flags).definitions == first)
            try Data(#"{"service": {"name": "db"}}"#.utf8)
                .write(to: URL(fileURLWithPath: "\(folder)/b.json"))
            let second = try ConsulFiles(flags).definitions
            #expect(second.services.map(\.body.name) == ["web", "db"])
        }
    }
}
