package import Foundation
import Platform

/// Reads the value of a key or znode from a command's argument.
package enum ValueSource {
    /// Whether the words begin with a command that takes a value.
    package static func isTaken(by words: [String]) -> Bool {
        let commands = ["kv", "znode"].flatMap { [[$0, "put"], [$0, "set"], [$0, "create"]] }
        return commands.contains(Array(words.prefix(2)))
    }

    /// Moves a value that is a negative number behind "--", because the parser would take it for a
    /// flag.
    package static func shielded(_ words: [String]) -> [String] {
        guard isTaken(by: words), !words.contains("--"),
            let index = words.indices.dropFirst(3).first(where: { index in
                words[index].hasPrefix("-") && Double(words[index]) != nil
                    && !words[index - 1].hasPrefix("-")
            })
        else { return words }
        return Array(words[..<index] + words[(index + 1)...]) + ["--", words[index]]
    }

    /// The value of a key or znode. Empty input is no value, since a failed producer leaves it.
    static func value(of argument: String) throws(CommandFailure) -> Data {
        let value = try bytes(of: argument)
        guard value.isEmpty, !argument.isEmpty else { return value }
        throw .file(
            path: argument == "-" ? "stdin" : String(argument.dropFirst()),
            reason: "empty, so nothing was changed; for an empty value, write ''"
        )
    }

    package static func bytes(of argument: String) throws(CommandFailure) -> Data {
        if argument.hasPrefix("@") {
            let path = String(argument.dropFirst())
            do throws(DiskError) { return try InputFile.contents(of: path) } catch {
                throw .file(path: path, reason: "failed to read: \(error.reason)")
            }
        }
        guard argument == "-" else { return Data(argument.utf8) }
        do throws(DiskError) { return Data(try StandardInput.readToEnd()) } catch {
            throw .file(path: "stdin", reason: "failed to read: \(error.reason)")
        }
    }
}
