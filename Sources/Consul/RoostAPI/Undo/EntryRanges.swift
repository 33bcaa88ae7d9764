import ConsulProtocol

/// The entries that one undo reverses, such as the writes of a large import.
struct EntryRanges: Sendable {
    /// At least one range, in ascending order and without overlaps.
    let ranges: [ClosedRange<UInt64>]

    /// Parses indexes and ranges in any order, such as `42` or `42-45,48`.
    init?(_ text: String) {
        let parts = text.split(separator: ",", omittingEmptySubsequences: false)
        guard parts.count <= ConsulLimits.undoRangesMax else { return nil }
        var found: [ClosedRange<UInt64>] = []
        for part in parts {
            let ends = part.split(separator: "-", maxSplits: 1, omittingEmptySubsequences: false)
            guard let low = UInt64(ends[0]), let high = UInt64(ends[ends.count - 1]), low > 0,
                low <= high
            else { return nil }
            found.append(low...high)
        }
        ranges = found.sorted { $0.lowerBound < $1.lowerBound }
        guard zip(ranges, ranges.dropFirst()).allSatisfy({ !$0.overlaps($1) }) else { return nil }
    }

    var first: UInt64 { ranges[0].lowerBound }
    var last: UInt64 { ranges[ranges.count - 1].upperBound }

    /// The subject of a message.
    var name: String { first == last ? "entry \(first)" : "entries \(first) to \(last)" }

    func contains(_ index: UInt64) -> Bool {
        index <= last && ranges.firstInOrder { $0.upperBound >= index }?.contains(index) == true
    }
}
