import Foundation
import ProcessConfiguration
import Settings
import Testing

/// The configuration file as people write and save it.
@Suite struct SettingsFileTests {
    private func load(
        _ bytes: some Sequence<UInt8>,
        environment: [String: String] = [:]
    ) throws -> ServerConfiguration {
        let file = FileManager.default.temporaryDirectory
            .appendingPathComponent("roost-file-\(UUID()).json")
        try Data(bytes).write(to: file)
        defer { try? FileManager.default.removeItem(at: file) }
        let sources = SettingSources(command: .server, file: file.path, environment: environment)
        return try ServerConfiguration.load(from: sources)
    }

    private func problem(_ text: String) throws -> String {
        let problem = #expect(throws: ConfigurationError.self) { _ = try load(text.utf8) }
        return try #require(problem).description
    }

    /// An extra comma was reported as "The operation could not be completed. The data i...".
    @Test(arguments: [
        ("{\n  \"httpPort\": 1,\n}", "line 2, column 16: remove the comma"),
        ("{\n  \"httpPort\": 1\n  \"bind\": \"::1\"}", "line 2, column 16: a comma is missing"),
        ("{\r\n  // ours\r\n  \"httpPort\": 1}", "line 2, column 3: JSON has no comments"),
        ("{\"bind\": \"::1\" # ours\n}", "column 16: JSON has no comments"),
        ("{\"bind\": localhost}", "column 10: text must be in double quotes"),
        ("{'bind': 1}", "column 2: a name in double quotes"),
        ("{\"bind\": “::1”}", "column 10: text must be in double quotes"),
        ("{\"bind\" \"::1\"}", "column 9: a colon is missing after \"bind\""),
        ("{\"bind\": }", "column 10: the value of \"bind\" is missing"),
        ("{\"bind\": \"::1}\n", "column 10: the closing quote is missing"),
        (#"{"dataDir": "C:\roost\data"}"#, #"column 22: write a backslash as \\"#),
        (#"{"dataDir": "\u12"}"#, "column 14: \\u needs four hexadecimal digits"),
        ("{\"bind\": \"::1\"", "the closing } is missing"), ("{", "the closing } is missing"),
        ("{}\n{}", "line 2, column 1: unexpected text"), (" \n", "the file is empty"),
        ("[]", "line 1, column 1: not a JSON object"),
        (#"{"cluster": ["a"]}"#, "column 13: \"cluster\" must be text"),
    ])
    func `a slip in the file is told with its line and column`(_ text: String, _ told: String)
        throws
    {
        let problem = try problem(text)
        #expect(problem.contains(".json: line ") && problem.contains(told), "\(problem)")
    }

    @Test(arguments: [
        (#"{"htttpPort": 1}"#, "line 1: unknown setting \"htttpPort\"; did you mean \"httpPort\"?"),
        (
            "{\n\"data_dir\": \"x\"}",
            "line 2: unknown setting \"data_dir\"; did you mean \"dataDir\"?"
        ),
        (#"{"cloud": {"a": 1}}"#, "unknown setting \"cloud\"; see roost server --help"),
        (#"{"config_entries": {}}"#, "Consul's key; here it is the list \"configEntries\""),
        (#"{"services": [{"port": 80}]}"#, ".json:1: service \"\": Service name missing"),
        (#"{"httpPort": "many"}"#, ".json: \"httpPort\" is \"many\"; expected -1 to 65535"),
        (#"{"logLevel": "loud"}"#, ".json: \"logLevel\" is \"loud\"; expected trace"),
    ])
    func `a wrong name or value is told by its key and file`(_ text: String, _ told: String) throws
    {
        let problem = try problem(text)
        #expect(problem.contains(told) && !problem.contains("--http-port"), "\(problem)")
    }

    /// An `allow` further down silently won over a `deny` that was pasted at the top.
    @Test func `a setting with two values is refused`() throws {
        let problem = try problem("{\"aclDefaultToken\": \"a\",\n\"aclDefaultToken\": \"b\"}")
        #expect(problem.hasSuffix("line 1: \"aclDefaultToken\" is set again in line 2; keep one"))
        #expect(try load(#"{"httpPort": 1, "httpPort": 1}"#.utf8).httpPort == 1)
    }

    /// One file, saved in all encodings of editors and PowerShell.
    private static var saved: [(way: String, bytes: [UInt8])] {
        let text =
            "{\r\n  \"httpPort\": \"8501\",\r\n  \"name\": \"n\u{e9}\",\r\n  "
            + "\"aclEnabled\": true\r\n}\r\n"
        let plain = Array(text.utf8)
        let little = text.utf16.flatMap { [UInt8(truncatingIfNeeded: $0), UInt8($0 >> 8)] }
        let big = text.utf16.flatMap { [UInt8($0 >> 8), UInt8(truncatingIfNeeded: $0)] }
        return [
            ("UTF-8 with CRLF", plain), ("UTF-8 with a mark", [0xef, 0xbb, 0xbf] + plain),
            ("no newline at the end", Array(plain.dropLast(2))),
            ("UTF-16LE", [0xff, 0xfe] + little), ("UTF-16BE", [0xfe, 0xff] + big),
            ("UTF-16LE without a mark", little), ("UTF-16BE without a mark", big),
        ]
    }

    @Test func `a file reads the same however it was saved`() throws {
        for (way, bytes) in Self.saved {
            let settings = try load(bytes)
            #expect(settings.httpPort == 8501 && settings.name == "n\u{e9}", "\(way)")
            #expect(settings.hasACLs, "\(way)")
        }
    }

    @Test func `a file in an old code page is told to be no UTF-8`() {
        let problem = #expect(throws: ConfigurationError.self) {
            _ = try load(Array(#"{"name": "n"#.utf8) + [0xe9] + Array(#""}"#.utf8))
        }
        #expect(problem?.description.contains("save it as UTF-8") == true)
    }

    @Test func `texts keep their escapes, and whole numbers may be written in any way`() throws {
        let settings = try load(
            #"{"name": "\u00e9\ud83d\ude00\n\"", "httpPort": 85e2, "dnsPort": -1, "join": null}"#
                .utf8
        )
        #expect(settings.name == "é😀\n\"" && settings.httpPort == 8500)
        #expect(settings.dnsPort == nil && settings.join == nil)
    }

    /// A machine with another program's ROOST_HOME could not start a server.
    @Test func `a variable that is no setting is warned of, with the nearest setting`() throws {
        let settings = try load(
            "{}".utf8,
            environment: ["ROOST_HOME": "/x", "ROOST_HTTP_PROT": "1", "ROOST_SOMETHING_ELSE": ""]
        )
        #expect(
            settings.warnings == [
                "ignored unknown variable ROOST_HOME; did you mean ROOST_NAME?",
                "ignored unknown variable ROOST_HTTP_PROT; did you mean ROOST_HTTP_PORT?",
                "ignored unknown variable ROOST_SOMETHING_ELSE",
            ]
        )
    }

    @Test func `a wrong value in the environment is told by its variable`() throws {
        let problem = #expect(throws: ConfigurationError.self) {
            _ = try load("{}".utf8, environment: ["ROOST_HTTP_PORT": "http"])
        }
        #expect(problem?.description == "ROOST_HTTP_PORT is \"http\"; expected -1 to 65535")
    }
}
