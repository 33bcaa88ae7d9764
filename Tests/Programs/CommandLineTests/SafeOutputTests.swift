import ArgumentParser
import Bytes
import Foundation
import Testing

@testable import ClientCommands
@testable import RoostCommand

/// Keys and names with escape sequences and line breaks reached terminals as they were.
@Suite struct SafeOutputTests {
    static let name = "a\u{1b}[31m\nb"
    private static let escaped = #"a\u{1b}[31m\u{a}b"#

    @Test(arguments: [
        (name, escaped), ("\u{7f}\u{9b}\r\t", #"\u{7f}\u{9b}\u{d}\u{9}"#),
        ("\u{202e}\u{2028}\u{200b}", #"\u{202e}\u{2028}\u{200b}"#), (#"é 鳥 \ ""#, #"é 鳥 \ ""#),
    ])
    func `only what is not printable is escaped, and only once`(_ text: String, _ wanted: String) {
        #expect(PrintableText.escaping(text) == wanted)
        #expect(PrintableText.escaping(wanted) == wanted)
    }

    @Test func `a value of several lines keeps its line breaks and tabs`() {
        #expect(PrintableText.escapingLines("a\tb\n\r\u{1b}") == "a\tb\n\\u{d}\\u{1b}")
    }

    @Test func `a field cannot break a line or pass for another field`() {
        #expect(PrintableText.field("app/a") == "app/a")
        #expect(PrintableText.field("a\nb\u{1b}[2J") == #""a\u{a}b\u{1b}[2J""#)
        #expect(PrintableText.field(#"a" b="#) == #""a\" b=""#)
        #expect(PrintableText.field("") == #""""#)
    }

    @Test func `escaped JSON has the same values`() throws {
        let values = ["\u{9b}31m", "\\\u{202e}", "\u{e0001}é"]
        let json = String(decoding: try JSONEncoder().encode(values), as: UTF8.self)
        let escaped = PrintableText.escapingJSON(json)
        #expect(PrintableText.isPrintable(escaped) && !PrintableText.isPrintable(json))
        #expect(try JSONDecoder().decode([String].self, from: Data(escaped.utf8)) == values)
    }

    @Test func `lines, tables and errors are escaped, and a value in a pipe is not`() async throws {
        let result = try await #require(
            processExitsWith: .success,
            observing: [\.standardOutputContent, \.standardErrorContent]
        ) {
            let name = SafeOutputTests.name
            Terminal.line(name)
            Terminal.table(["KEY", "N"], [[name, "1"]])
            try Terminal.json(["\u{9b}"])
            Terminal.value(Data(name.utf8))
            Terminal.printError(name)
        }
        let lines = [
            Self.escaped, "KEY                N", "\(Self.escaped)  1", #"["\u009b"]"#, Self.name,
        ]
        let output = String(decoding: result.standardOutputContent, as: UTF8.self)
        #expect(output.contains(lines.joined(separator: "\n")), "\(output)")
        let errors = String(decoding: result.standardErrorContent, as: UTF8.self)
        #expect(errors.contains("roost: \(Self.escaped)\n"))
    }

    @Test(arguments: [false, true])
    func `a status has no escape sequence but its colours`(_ isColoured: Bool) {
        let name = "\u{1b}[2J\n"
        let report = NodeReport(
            address: name,
            node: name,
            version: name,
            datacenter: name,
            leader: name,
            peers: [name],
            problems: [name]
        )
        let screen = NodeScreen(report, paint: Paint(isOn: isColoured)).lines.joined()
        #expect(screen.ranges(of: #"\u{1b}[2J\u{a}"#).count == 7)
        #expect(screen.contains("\u{1b}[0m") == isColoured)
    }
}

@Suite struct HelpTests {
    private static func commands(
        below command: any ParsableCommand.Type
    ) -> [any ParsableCommand.Type] {
        [command] + command.configuration.subcommands.flatMap { commands(below: $0) }
    }

    /// Exit codes were wrapped in the source and again by the parser, which left single words.
    @Test func `no help text is wrapped twice at 80 columns`() {
        for command in Self.commands(below: Roost.self) {
            for paragraph in command.configuration.discussion.split(separator: "\n\n") {
                let lines = paragraph.split(separator: "\n")
                #expect(lines.count == 1 || lines.allSatisfy { $0.count < 80 }, "\(paragraph)")
            }
        }
    }
}
