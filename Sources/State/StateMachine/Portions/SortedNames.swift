internal import Bytes
internal import HeapModule
internal import LMDB

/// Sorts more names than fit into memory: it spills sorted runs, and merges them.
struct SortedNames {
    /// The unread part of a sorted run. Runs compare by their first names, which stay in the list
    /// because a name may be a large part of its run.
    private struct Run: Comparable {
        let list: SpillList
        var positions: Range<Int>

        var first: [UInt8] { list[positions.lowerBound] }

        static func < (left: Run, right: Run) -> Bool { precedes(left.first, right.first) }
        static func == (left: Run, right: Run) -> Bool { left.first == right.first }
    }

    private let list: SpillList
    private var runs = Heap<Run>()
    private var unsorted: [[UInt8]] = []
    private var unsortedBytes = 0

    init(beside environment: Environment) { list = SpillList(beside: environment) }

    mutating func insert(_ name: [UInt8]) throws(StateError) {
        unsorted.append(name)
        unsortedBytes += PortionLimits.overheadBytes + name.count
        if unsortedBytes >= PortionLimits.sortedBytes { try endRun() }
    }

    mutating func popFirst() throws(StateError) -> [UInt8]? {
        if !unsorted.isEmpty { try endRun() }
        guard var run = runs.popMin() else { return nil }
        let name = run.first
        run.positions.removeFirst()
        if !run.positions.isEmpty { runs.insert(run) }
        return name
    }

    private mutating func endRun() throws(StateError) {
        let start = list.count
        for name in unsorted.sorted(by: Self.precedes) { try list.add(name) }
        runs.insert(Run(list: list, positions: start..<list.count))
        (unsorted, unsortedBytes) = ([], 0)
    }

    private static func precedes(_ left: [UInt8], _ right: [UInt8]) -> Bool {
        left.rawSpan.precedes(right.rawSpan)
    }
}
