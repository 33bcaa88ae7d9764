import Foundation
import Testing

/// What Package.swift declares, read from its text.
struct Manifest {
    struct Target {
        var name: String
        var folder: String
        /// Names of modules.
        var dependencies: [String]
    }

    let targets: [Target]
    /// Of this package and its dependencies, without the toolchain's.
    let modules: Set<String>
    /// Packages of which no target uses a product.
    let unusedPackages: [String]

    init(text: String) {
        let products = text.matches(
            of: /let (\w+) = Target.Dependency.product\(\s*name: "(\w+)",\s*package: "([^"]+)"/
        )
        let productNames = Dictionary(uniqueKeysWithValues: products.map { ($0.1, String($0.2)) })
        let declarations = text.matches(
            of: /(module|command|tests)\(\s*"([\w-]+)",\s*\[([^\]]*)\](?:,\s*path: "([^"]+)")?/
        )
        targets = declarations.map { match in
            let parent = match.1 == "tests" ? "Tests" : "Sources"
            let words = match.3.split { ", \n\"".contains($0) }
            return Target(
                name: String(match.2),
                folder: match.4.map(String.init) ?? "\(parent)/\(match.2)",
                dependencies: words.map { productNames[$0] ?? String($0.replacing("-", with: "_")) }
            )
        }
        let used = Set(targets.flatMap(\.dependencies))
        modules = used.union(productNames.values).union(targets.map(\.name))
        let usedPackages = products.filter { used.contains(String($0.2)) }.map(\.3)
        unusedPackages = text.matches(of: /\.package\(\s*url: "[^"]*\/([\w-]+)(?:\.git)?"/)
            .map(\.1).filter { !usedPackages.contains($0) }.map(String.init)
    }

    /// Dependencies that no file of their target imports, and imports that are not declared.
    func mismatches(with files: [SourceFile]) -> [String] {
        targets.flatMap { target in
            let own = files.filter { $0.path.hasPrefix("\(target.folder)/") }
            let imported = Set(own.flatMap(\.importedModules))
            let unused = target.dependencies.filter { !imported.contains($0) }
            let undeclared = imported.intersection(modules).subtracting(target.dependencies)
            return unused.map { "\(target.name) does not import \($0)" }
                + undeclared.sorted().map { "\(target.name) does not declare \($0)" }
        }
    }
}

extension SourceFile {
    var importedModules: [String] {
        codeLines.compactMap { line in
            let words = line.split(separator: " ")
            guard words.dropLast().contains("import") else { return nil }
            return words.last.map { String($0.prefix { $0 != "." }) }
        }
    }
}

/// An unused dependency makes modules wait for each other, or compiles a package for nothing. An
/// undeclared one passes the build's check if another dependency has it.
@Suite struct ManifestTests {
    private let tree: SourceTree
    private let manifest: Manifest

    init() throws {
        tree = try SourceTree.shared.get()
        let url = tree.root.appendingPathComponent("Package.swift")
        manifest = Manifest(text: try String(contentsOf: url, encoding: .utf8))
    }

    @Test func `a target declares exactly what it imports`() {
        #expect(manifest.targets.contains { $0.name == "roost" })
        #expect(manifest.mismatches(with: tree.files) == [])
    }

    @Test func `each package is used by a target`() {
        #expect(manifest.unusedPackages == [])
    }

    @Test func `mismatches and unused packages are found`() {
        let manifest = Manifest(
            text: """
                let log = Target.Dependency.product(name: "Logging", package: "swift-log")
                .package(url: "https://example.org/swift-log.git", exact: "1.0.0"),
                .package(url: "https://example.org/swift-extras", exact: "1.0.0"),
                command("a-tool", ["Used", "Unused", log], path: "Tools/a-tool"),
                tests(
                    "ToolTests",
                    ["a-tool", log]
                ),
                """
        )
        let files = [
            SourceFile(path: "Tools/a-tool/A.swift", text: "package import Used\nimport Logging"),
            SourceFile(path: "Tools/a-tool/B.swift", text: "// import Unused\nimport Foundation"),
            SourceFile(path: "Tests/ToolTests/B.swift", text: "import Used"),
            SourceFile(path: "Tests/ToolTests/A.swift", text: "@testable import a_tool"),
        ]
        let expected = [
            "a-tool does not import Unused", "ToolTests does not import Logging",
            "ToolTests does not declare Used",
        ]
        #expect(manifest.mismatches(with: files) == expected)
        #expect(manifest.unusedPackages == ["swift-extras"])
    }
}
