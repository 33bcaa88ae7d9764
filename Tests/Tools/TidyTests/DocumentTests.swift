import Foundation
import Testing

/// A page of the manual and its links, as a Markdown viewer sees them.
struct Document {
    let path: String
    /// Without fenced blocks and code spans, which have no links.
    private let prose: String
    /// Valid targets of `#...`: headings in the form that GitHub and editors use.
    let anchors: Set<String>
    /// Code counts; the targets of links, and marks that stand alone, do not.
    let wordCount: Int

    init(path: String, text: String) {
        self.path = path
        let parts = text.split(separator: /\n *```/, omittingEmptySubsequences: false)
        let unfenced = parts.enumerated().filter { $0.offset.isMultiple(of: 2) }.map(\.element)
        let lines = unfenced.flatMap { $0.split(separator: "\n") }
        prose = lines.joined(separator: "\n").replacing(/`[^`\n]*`/, with: "")
        anchors = Set(lines.filter { $0.hasPrefix("#") }.map(Self.anchor))
        wordCount = text.replacing(/\]\([^)]*\)/, with: "]")
            .split(whereSeparator: \.isWhitespace)
            .count { word in word.contains { $0.isLetter || $0.isNumber || $0 == "_" } }
    }

    private static func anchor(of heading: Substring) -> String {
        heading.drop { $0 == "#" || $0 == " " }.lowercased()
            .filter { $0.isLetter || $0.isNumber || " -_".contains($0) }
            .replacing(" ", with: "-")
    }

    /// The targets of links within the repository.
    var links: [String] {
        prose.matches(of: /\]\(([^)\s]+)\)/).map { String($0.1) }.filter { !$0.contains("://") }
    }

    /// Links to missing files or headings.
    func broken(in pages: [String: Document], exists: (String) -> Bool) -> [String] {
        links.filter { link in
            let parts = link.split(separator: "#", omittingEmptySubsequences: false)
            let target = parts[0].isEmpty ? path : resolved(String(parts[0]))
            guard exists(target) else { return true }
            return parts.count > 1 && pages[target]?.anchors.contains(String(parts[1])) != true
        }.map { "\(path): \($0)" }
    }

    private func resolved(_ relative: String) -> String {
        let folder = URL(fileURLWithPath: "/\(path)").deletingLastPathComponent()
        return String(folder.appendingPathComponent(relative).standardizedFileURL.path.dropFirst())
    }
}

@Suite struct DocumentTests {
    private static let manual = "Sources/Documentation"
    private static let generated = [
        "Configuration", "Commands", "Limits", "Metrics", "Rights", "Routes",
    ]
    private static let forContributors = [
        "Architecture", "Contributing", "Formats", "Testing", "Measuring",
    ]
    let root: URL
    let pages: [String: Document]

    init() throws {
        let root = try SourceTree.shared.get().root
        var paths = ["README.md"]
        for folder in ["Sources", "Tests", "Tools", "Fuzz"] {
            let place = root.appendingPathComponent(folder).path
            let names = try FileManager.default.subpathsOfDirectory(atPath: place)
            paths += names.filter(Self.isPage).map { "\(folder)/\($0)" }
        }
        let documents = try paths.map { path in
            let text = try String(contentsOf: root.appendingPathComponent(path), encoding: .utf8)
            return (path, Document(path: path, text: text))
        }
        self.root = root
        pages = Dictionary(uniqueKeysWithValues: documents)
    }

    @Test func `links lead to files and headings that exist`() {
        let broken = pages.values.flatMap { page in
            page.broken(in: pages) { path in
                FileManager.default.fileExists(atPath: root.appendingPathComponent(path).path)
            }
        }
        #expect(broken.sorted() == [])
    }

    @Test func `the contents list every page`() throws {
        let contents = try #require(pages["\(Self.manual)/Roost.md"])
        let listed = contents.links.compactMap { $0.split(separator: "/").last }
        let names = pages.keys.filter { $0.hasPrefix(Self.manual) }
            .compactMap { $0.split(separator: "/").last }
        let missing = Set(names).subtracting(listed).subtracting(["Roost.md"])
        #expect(missing == [])
    }

    private static func paths(of names: [String]) -> [String] {
        names.map { "\(manual)/\($0).md" }
    }

    /// Of the README and these pages.
    private func wordCount(with paths: [String]) throws -> Int {
        try (["README.md"] + paths).map { try #require(pages[$0]).wordCount }.reduce(0, +)
    }

    @Test func `the README has at most 500 words`() throws {
        #expect(try wordCount(with: []) <= 500)
    }

    @Test func `what is written for users has at most 38,000 words`() throws {
        let others = Self.paths(of: Self.generated + Self.forContributors)
        let written = pages.keys.filter { $0.hasPrefix(Self.manual) && !others.contains($0) }
        #expect(try wordCount(with: written) <= 38_000)
    }

    @Test func `the way to a secured cluster has at most 5,000 words`() throws {
        let way = ["Tutorial", "TutorialCluster", "Concepts", "Deploying", "Security"]
        #expect(try wordCount(with: Self.paths(of: way)) <= 5_000)
    }

    @Test func `words are counted without marks and the targets of links`() {
        let text = "# One\n| two | [three](Four five.md) |\n|---|---|\n```\n$ four --five\n```\n"
        #expect(Document(path: "A.md", text: text).wordCount == 5)
    }

    /// The links of a template lead somewhere from the page that is made of it.
    private static func isPage(_ name: String) -> Bool {
        name.hasSuffix(".md") && !name.contains("reference_pages/templates/")
    }

    private func text(of path: String) throws -> String {
        try String(contentsOf: root.appendingPathComponent(path), encoding: .utf8)
    }

    @Test func `the architecture names every module`() throws {
        let page = try text(of: "\(Self.manual)/Architecture.md")
        #expect(try SourceTree.shared.get().modules.keys.filter { !page.contains("`\($0)`") } == [])
    }

    @Test func `the Swift files that a page names exist`() throws {
        let files = try SourceTree.shared.get().files.map { "/\($0.path)" } + ["/Package.swift"]
        for path in pages.keys {
            let named = try text(of: path).matches(of: /`([\w\/-]+\.swift)`/).map { "/\($0.1)" }
            let missing = named.filter { name in !files.contains { $0.hasSuffix(name) } }
            #expect(missing == [], "\(path)")
        }
    }

    @Test func `links of DocC's own kind are not used, since only DocC follows them`() throws {
        for path in pages.keys {
            #expect(try !text(of: path).contains("<doc:"), "\(path)")
        }
    }

    @Test func `a link that leads nowhere is seen`() {
        let text = """
            # One `two`'s
            [a](#one-twos) [b](#two) [c](B.md) [d](../C.md) [e](https://example.org) `[f](F.md)`
            ```
            # three
            [g](G.md)
            ```
            [h](#three)
            """
        let page = Document(path: "docs/A.md", text: text)
        let broken = page.broken(in: [page.path: page]) { ["docs/A.md", "C.md"].contains($0) }
        #expect(broken == ["#two", "B.md", "#three"].map { "docs/A.md: \($0)" })
    }
}
