import ArgumentParser
import Bytes
import Disk
import Foundation
import RoostServer

/// Writes results to stdout and errors to stderr.
enum Terminal {
    static func write(_ bytes: Data) {
        let bytes = Array(bytes)
        do throws(DiskError) { try StandardStream.output.write(bytes.rawSpan) } catch {
            end(of: error)
        }
    }

    private static func end(of error: DiskError) {
        // The reader, such as `head`, closed the pipe.
        if error.isEndedPipe { exit(endedPipe) }
        let failure = CommandFailure.file(path: error.path, reason: error.reason)
        exit(failure.reported().rawValue)
    }

    /// The exit code that shells report for SIGPIPE, which is ignored here.
    private static let endedPipe: Int32 = 128 + SIGPIPE

    static var isOutput: Bool { isatty(STDOUT_FILENO) == 1 }

    static func line(_ text: String) {
        write(Data((text + "\n").utf8))
    }

    /// Prints one JSON object on a line.
    static func json(_ value: some Encodable) throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        write(try encoder.encode(value) + Data("\n".utf8))
    }

    static func printError(_ text: String) {
        // There is nowhere to report that stderr failed.
        try? StandardStream.error.write("roost: \(text)\n")
    }

    /// Prints aligned columns.
    static func table(_ names: [String], _ rows: [[String]]) {
        for text in lines(of: [names] + rows) { line(text) }
    }

    /// The lines of a table, without trailing spaces.
    static func lines(of rows: [[String]]) -> [String] {
        let widths = (rows.first ?? []).indices.map { column in
            rows.map { $0[column].count }.max() ?? 0
        }
        return rows.map { row in
            let cells = zip(row, widths).map { cell, width in
                cell + String(repeating: " ", count: width - cell.count)
            }
            let text = cells.joined(separator: "  ")
            return String(text.reversed().drop { $0 == " " }.reversed())
        }
    }

    /// Escapes control characters in a name.
    static func printable(_ name: String) -> String { PrintableText.escaping(name) }

    /// A value as text, with other bytes escaped.
    static func shown(_ value: Data) -> String {
        guard let text = String(validating: value, as: UTF8.self),
            !text.unicodeScalars.contains(where: { $0.properties.generalCategory == .control })
        else { return "(\(value.count) bytes)" }
        return text
    }
}
