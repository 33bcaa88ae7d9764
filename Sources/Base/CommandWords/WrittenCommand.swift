package import ArgumentParser
import Foundation

/// A command line, with each word assigned to the argument that takes it.
package struct WrittenCommand {
    /// A part of the parser's description of a command.
    private struct Description: Decodable {
        struct Command: Decodable { var arguments: [Parameter]? }

        var command: Command
    }

    private struct Parameter: Decodable {
        struct Name: Decodable { var kind, name: String }

        var kind: String
        var names: [Name]?
        var valueName: String?
        var isRepeating: Bool
        var parsingStrategy: String

        var spellings: [String] { (names ?? []).map { ($0.kind == "long" ? "--" : "-") + $0.name } }
        var title: String { spellings.last ?? valueName?.uppercased() ?? "an argument" }

        /// An argument is a path if its name, or that of its value, ends in one of `pathWords`.
        var isPath: Bool {
            [title, valueName ?? ""].contains {
                WrittenCommand.pathWords.contains($0.lowercased().split(separator: "-").last ?? "")
            }
        }
    }

    private static let pathWords: Set<Substring> = [
        "backup", "dir", "directory", "file", "files", "folder", "paths", "scratch", "snapshot",
        "target",
    ]

    private var values: [(parameter: Parameter, text: String)] = []
    /// All spellings of the command's options.
    package private(set) var options: [String] = []
    /// The first word that begins with a dash, but is no option of the command.
    package private(set) var unknownOption: String?

    package var positionalCount: Int { values.count { $0.parameter.kind == "positional" } }

    package init(_ words: [String], root: any ParsableCommand.Type) {
        var (command, rest) = (root, words[...])
        while let word = rest.first, let next = Self.subcommand(word, of: command) {
            (command, rest) = (next, rest.dropFirst())
        }
        let described = try? JSONDecoder().decode(
            Description.self,
            from: Data(command._dumpHelp().utf8)
        )
        assign(rest, to: described?.command.arguments ?? [])
    }

    package static func subcommand(
        _ word: String,
        of parent: any ParsableCommand.Type
    ) -> (any ParsableCommand.Type)? {
        parent.configuration.subcommands.first { names(of: $0).contains(word) }
    }

    package static func names(of command: any ParsableCommand.Type) -> [String] {
        [command._commandName] + command.configuration.aliases
    }

    private mutating func assign(_ words: ArraySlice<String>, to parameters: [Parameter]) {
        var (rest, places) = (words, parameters.filter { $0.kind == "positional" }[...])
        var takesOptions = true
        options = parameters.flatMap(\.spellings)
        while let word = rest.popFirst() {
            if takesOptions, word == "--" {
                takesOptions = false
            } else if takesOptions, word.hasPrefix("-"), word != "-" {
                let name = String(word.prefix { $0 != "=" })
                let option = parameters.first { $0.spellings.contains(name) }
                if option == nil, unknownOption == nil { unknownOption = word }
                guard let option, option.kind == "option" else { continue }
                let text = name == word ? rest.popFirst() : String(word.dropFirst(name.count + 1))
                if let text { values.append((option, text)) }
            } else if let place = places.first {
                // The remaining words are another program's.
                if place.parsingStrategy == "allRemainingInput" { return }
                values.append((place, word))
                if !place.isRepeating { places.removeFirst() }
            }
        }
    }

    /// The rule for empty paths: they are an error. They come from empty variables, and with a
    /// file's name appended they lead into the root directory.
    /// - Parameter optional: the options for which an empty path means "none".
    /// - Returns: the message, or nil if no path is empty.
    package static func emptyPath(
        in words: [String],
        root: any ParsableCommand.Type,
        except optional: @autoclosure () -> [String] = []
    ) -> String? {
        // Describing a command takes longer than parsing it.
        guard words.contains(where: { $0.isEmpty || $0.hasSuffix("=") }) else { return nil }
        let empty = WrittenCommand(words, root: root).values.filter(\.text.isEmpty).map(\.parameter)
        return empty.first { $0.isPath && !optional().contains($0.title) }
            .map { "\($0.title) is empty; give a path, or check for an empty variable" }
    }
}
