import Settings

/// How Java splits text into options.
enum JavaArguments {
    /// Splits a variable that Java reads itself, or a `-XX:VMOptionsFile`. These have quotes, but
    /// no escapes.
    static func split(_ text: String, at place: String) throws(ConfigurationError) -> [String] {
        var words = [""]
        var quote: Character?
        for next in text {
            if next == quote {
                quote = nil
            } else if quote == nil, next == "\"" || next == "'" {
                quote = next
            } else if quote == nil, next.isWhitespace {
                words.append("")
            } else {
                words[words.count - 1].append(next)
            }
        }
        guard quote == nil else { throw .file(path: place, reason: "a quote is not closed") }
        return words.filter { !$0.isEmpty }
    }

    /// Splits an `@argfile`, which has comments, quotes that end with their line, and escapes
    /// within quotes.
    static func split(file text: String) -> [(word: String, line: Int)] {
        var words = [(word: "", line: 1)]
        var (rest, line) = (text[...], 1)
        var quote: Character?
        while let next = rest.popFirst() {
            if next.isNewline || quote == nil && next.isWhitespace {
                line += next.isNewline ? 1 : 0
                quote = nil
                words.append(("", line))
            } else if next == quote {
                quote = nil
            } else if quote == nil, next == "\"" || next == "'" {
                quote = next
            } else if quote == nil, next == "#" {
                rest = rest.drop { !$0.isNewline }
            } else if quote != nil, next == "\\", rest.first?.isNewline == true {
                line += rest.prefix(while: \.isWhitespace).count(where: \.isNewline)
                rest = rest.drop(while: \.isWhitespace)
            } else if quote != nil, next == "\\", let escaped = rest.popFirst() {
                words[words.count - 1].word.append(escapes[escaped] ?? escaped)
            } else {
                words[words.count - 1].word.append(next)
            }
        }
        return words.filter { !$0.word.isEmpty }
    }

    private static let escapes: [Character: Character] = [
        "n": "\n", "r": "\r", "t": "\t", "f": "\u{c}",
    ]
}
