import Settings

/// The variables that a script such as java.env assigns, as far as they can be told without running
/// it: quotes, `export`, `$NAME`, `${NAME}` and `${NAME:-TEXT}`.
struct ShellScript {
    /// Stands in a value for what only a shell can compute. It splits no word.
    static let unknown: Character = "\u{1}"

    private(set) var variables: [String: Property]
    /// Assignments that depend on a condition; they are not in `variables`.
    private(set) var conditional: [Property] = []
    /// Places where another script is read.
    private(set) var inclusions: [String] = []
    private var rest: ArraySlice<Character> = []
    private var line = 1
    /// Open `if`, `case`, loops and functions.
    private var depth = 0
    private var expandedBytes = 0

    init(environment: [String: String]) {
        variables = [:]
        for (name, value) in environment {
            variables[name] = Property(key: name, value: value, place: name)
        }
    }

    mutating func read(_ bytes: [UInt8], path: String) throws(ConfigurationError) {
        let text = String(decoding: PropertiesFile.withoutEncodingMark(bytes), as: UTF8.self)
        rest = text.map { $0.isNewline ? "\n" : $0 }[...]
        (line, depth) = (1, 0)
        var isChained = false
        while !rest.isEmpty {
            let place = "\(path):\(line)"
            let words = command()
            guard expandedBytes <= ZooCfgLimits.expandedBytesMax else {
                throw .file(path: place, reason: "its variables are too long")
            }
            perform(words, at: place, isChained: isChained)
            guard let end = take() else { break }
            isChained = end == "&" || end == "|" || isChained && words.isEmpty
        }
    }

    private mutating func perform(_ all: [String], at place: String, isChained: Bool) {
        depth += all.count { $0 == "{" || $0.hasSuffix("(){") }
        let words = all.drop {
            ["then", "else", "do", "{"].contains($0) || $0.hasSuffix(")") && !$0.contains("=")
        }
        switch words.first {
        case "if", "case", "for", "while", "until": depth += 1
        case "fi", "esac", "done", "}": depth = max(0, depth - 1)
        case ".", "source": inclusions.append(place)
        case "unset" where depth == 0 && !isChained: words.forEach { variables[$0] = nil }
        default:
            for word in words.drop(while: { ["export", "declare", "readonly", "-x"].contains($0) })
            {
                guard let assignment = assignment(word, at: place) else { break }
                if depth > 0 || isChained {
                    conditional.append(assignment)
                } else {
                    variables[assignment.key] = assignment
                }
            }
        }
    }

    private mutating func assignment(_ word: String, at place: String) -> Property? {
        let name = String(word.prefix(while: Self.isOfName))
        let tail = word.dropFirst(name.count)
        guard !name.isEmpty, tail.hasPrefix("=") || tail.hasPrefix("+=") else { return nil }
        let value =
            tail.hasPrefix("=")
            ? String(tail.dropFirst()) : value(of: name) + String(tail.dropFirst(2))
        return Property(key: name, value: value, place: place)
    }

    private static func isOfName(_ character: Character) -> Bool {
        character.isASCII && (character.isLetter || character.isNumber || character == "_")
    }

    @discardableResult
    private mutating func take() -> Character? {
        if rest.first == "\n" { line += 1 }
        return rest.popFirst()
    }

    /// The words up to the next line break, `;`, `&` or `|`.
    private mutating func command() -> [String] {
        var words: [String] = []
        while let next = rest.first, !"\n;&|".contains(next) {
            if next == "#" {
                rest = rest.drop { $0 != "\n" }
            } else if next.isWhitespace {
                take()
            } else if rest.starts(with: "\\\n") {
                take()
                take()
            } else {
                words.append(word())
            }
        }
        return words
    }

    private mutating func word() -> String {
        var word = ""
        var quote: Character?
        while let next = rest.first, quote != nil || !next.isWhitespace && !";&|".contains(next) {
            take()
            switch next {
            case quote: quote = nil
            case _ where quote == "'": word.append(next)
            case "\"" where quote == nil, "'" where quote == nil: quote = next
            case "\\":
                guard let escaped = take(), escaped != "\n" else { continue }
                if quote != nil, !"$`\"\\".contains(escaped) { word.append("\\") }
                word.append(escaped)
            case "`":
                _ = text(until: "`", openedBy: nil)
                word.append(Self.unknown)
            case "$": word += expansion()
            default: word.append(next)
            }
        }
        return word
    }

    /// Behind a dollar sign.
    private mutating func expansion() -> String {
        if rest.first == "(" {
            take()
            _ = text(until: ")", openedBy: "(")
            return String(Self.unknown)
        }
        guard rest.first == "{" else {
            let name = String(rest.prefix(while: Self.isOfName))
            rest = rest.dropFirst(name.count)
            return name.isEmpty ? "$" : value(of: name)
        }
        take()
        let inner = text(until: "}", openedBy: "{")
        let name = String(inner.prefix(while: Self.isOfName))
        let (tail, value) = (inner.dropFirst(name.count), value(of: name))
        if tail.isEmpty || tail.hasPrefix(":-") && !value.isEmpty { return value }
        let isPlain = tail.hasPrefix(":-") && !tail.contains { "$`\\".contains($0) }
        return isPlain
            ? String(tail.dropFirst(2)).filter { !"\"'".contains($0) } : String(Self.unknown)
    }

    private mutating func text(until closing: Character, openedBy opening: Character?) -> String {
        var text = ""
        var open = 1
        while let next = take() {
            if next == opening { open += 1 }
            if next == closing { open -= 1 }
            guard open > 0 else { break }
            text.append(next)
        }
        return text
    }

    private mutating func value(of name: String) -> String {
        let value = variables[name]?.value ?? ""
        expandedBytes += value.utf8.count
        return expandedBytes <= ZooCfgLimits.expandedBytesMax ? value : ""
    }
}
