/// The newest entries, in memory: at least all that are not durable yet.
///
/// Removing entries at the front advances `head`; the array is compacted when more than half of it
/// is unused, so the amortized cost per entry is constant.
struct LogTail {
    private var entries: ContiguousArray<Entry> = []
    /// Number of dropped entries at the front of `entries`.
    private var head = 0
    /// Index of the first entry, or of the next one if the tail is empty.
    private(set) var first: LogIndex
    /// The term of the entry before `first`.
    private var previousTerm: Term
    private(set) var weightBytes = 0

    /// An empty tail after the given entry.
    init(after index: LogIndex, term: Term) {
        first = index.next
        previousTerm = term
    }

    var last: LogIndex { first.advanced(by: entries.count - head).previous }
    var lastTerm: Term { head < entries.count ? entries[entries.count - 1].term : previousTerm }

    /// The term of an entry in the tail or of the one before it; nil for others.
    func term(at index: LogIndex) -> Term? {
        if index.next == first { return previousTerm }
        guard index >= first, index <= last else { return nil }
        return entries[position(of: index)].term
    }

    /// The end of the range that starts at `from`, ends at `to` at most, and weighs at most
    /// `bytesMax`; it has at least one entry.
    func end(from: LogIndex, to: LogIndex, bytesMax: Int) -> (index: LogIndex, bytes: Int) {
        precondition(from < to, "the range has an entry")
        var bytes = 0
        var index = from
        while index < to {
            let weight = entries[position(of: index)].weightBytes
            if index > from, bytes + weight > bytesMax { break }
            bytes += weight
            index = index.next
        }
        return (index, bytes)
    }

    /// Copies the entries `from ..< to`.
    func copy(from: LogIndex, to: LogIndex) -> [Entry] {
        Array(entries[position(of: from)..<position(of: to)])
    }

    mutating func reserve(_ count: Int) {
        let needed = entries.count + count
        if needed > entries.capacity { entries.reserveCapacity(max(needed, entries.count * 2)) }
    }

    mutating func append(_ entry: Entry) {
        precondition(entry.index == last.next, "the log has no gaps")
        weightBytes += entry.weightBytes
        entries.append(entry)
    }

    /// Removes all entries from `index` on.
    mutating func truncate(from index: LogIndex) {
        while last >= index, head < entries.count {
            weightBytes -= entries.removeLast().weightBytes
        }
        precondition(last < index, "the cut is within the tail")
    }

    /// Drops entries up to `limit` while the rest weighs more than `bytesMax`.
    mutating func dropFront(upTo limit: LogIndex, keepingBytes bytesMax: Int) {
        let start = head
        while first <= limit, weightBytes > bytesMax, head < entries.count {
            weightBytes -= entries[head].weightBytes
            previousTerm = entries[head].term
            head += 1
            first = first.next
        }
        guard head > start else { return }
        if head == entries.count {
            precondition(weightBytes == 0, "an empty tail weighs nothing")
            entries = []
            head = 0
        } else if head > 1_024, head > entries.count / 2 {
            entries.removeFirst(head)
            head = 0
        } else {
            for place in start..<head { entries[place].payload = [] }
        }
    }

    private func position(of index: LogIndex) -> Int {
        precondition(index >= first && index <= last.next, "the index is within the tail")
        return head + Int(index.rawValue - first.rawValue)
    }
}
