package import Fairness

/// Reads and writes of ZooKeeper's clients for each top-level znode, since it got its label.
package struct NamespaceCounts: Sendable {
    package struct Namespace: Sendable {
        /// The znode's name, with %XX for each byte that could break a line of `mntr`.
        package let label: String
        package fileprivate(set) var reads = LoadCounts()
        package fileprivate(set) var writes = LoadCounts()
        fileprivate var idleTicks = 0
    }

    private var namespaces: [[UInt8]: Namespace] = [:]

    package init() {}

    package var all: [Namespace] { namespaces.values.sorted { $0.label < $1.label } }

    /// Call it once in a tick.
    /// - Parameter isPublic: whether the znode exists, and anybody may know that. Others get no
    ///   label, or lose it.
    package mutating func add(_ loops: [LoopLoad], isPublic: ([UInt8]) -> Bool) {
        let isFull = namespaces.count == LoadLimits.namespacesMax
        let idleTicksMax = isFull ? LoadLimits.windowSecondsMax / LoadLimits.tickSeconds : .max
        namespaces = namespaces.filter { $0.value.idleTicks < idleTicksMax && isPublic($0.key) }
        for path in Array(namespaces.keys) { namespaces[path]?.idleTicks += 1 }
        for row in loops.lazy.flatMap(\.rows) where row.operation.port == .zooKeeper {
            guard row.operation.space == .znode, row.counts.requests > 0, let top = row.top,
                top.count > 1
            else { continue }
            if namespaces.count < LoadLimits.namespacesMax, namespaces[top] == nil, isPublic(top) {
                namespaces[top] = Namespace(label: Self.label(of: top.dropFirst()))
            }
            guard let place = namespaces.index(forKey: top) else { continue }
            namespaces.values[place].idleTicks = 0
            if row.counts.writes > 0 {
                namespaces.values[place].writes.add(row.counts)
            } else {
                namespaces.values[place].reads.add(row.counts)
            }
        }
    }

    private static func label(of name: ArraySlice<UInt8>) -> String {
        // The sum of all namespaces has this label.
        if name.elementsEqual("all".utf8) { return "%61ll" }
        return name.map { byte in
            switch Unicode.Scalar(byte) {
            case "a"..."z", "A"..."Z", "0"..."9", "_", "-", ".": String(Unicode.Scalar(byte))
            default: (byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true)
            }
        }.joined()
    }
}
