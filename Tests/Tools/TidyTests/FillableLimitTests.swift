import Foundation
import Testing

/// A count that is compared with a limit where clients are served is in the table `FillableLimit`,
/// which gives it a gauge, a problem and an alert, unless it cannot fill up.
@Suite struct FillableLimitTests {
    /// By the names of their constants.
    private static let neverFull: Set = [
        // The work, results or memory of one request.
        "pageBytesMax", "pageRowsMax", "historyPageBytesMax", "itemsMax", "reversalNamesMax",
        "treeCountMax", "uploadHeldBytesMax", "queuedReadsMax", "auditedFailuresMax", "repeatsMax",
        "reapedMax", "outlivedMax",
        // Caches, whose overflow no client sees.
        "rememberedMax", "heldOutputsMax", "verdictsMax",
        // Searches end within seconds.
        "historySearchesMax",
    ]

    @Test func `every count that can fill up has a row`() throws {
        let tree = try SourceTree.shared.get()
        let reported = try ["CollectedMetrics", "ConsulCounts", "MetricsSource"]
            .map { try tree.file(named: $0).text }.joined()
        let modules = ["StateMachine", "ConsulServer", "RoostAPI", "ZooKeeperServer"]
        var compared: Set<String> = []
        for line in try tree.files(ofModules: modules).flatMap(\.codeLines)
        where line.contains("Max") {
            let words = line.split(separator: " ")
            for place in words.indices.dropFirst(2)
            where words[place - 2].lowercased().hasSuffix("count")
                && ["<", ">="].contains(words[place - 1])
            {
                let path = words[place].trimmingCharacters(in: .punctuationCharacters)
                    .split(separator: ".")
                guard path.count > 1, let name = path.last, name.hasSuffix("Max") else { continue }
                compared.insert(String(name))
            }
        }
        #expect(compared.isSuperset(of: ["objectsMax", "queriesMax", "connectionsMax"]))
        #expect(compared.subtracting(Self.neverFull).filter { !reported.contains(".\($0)") } == [])
    }
}
