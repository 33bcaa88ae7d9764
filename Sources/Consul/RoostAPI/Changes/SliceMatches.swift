import Bytes
import ChangeRecords
import DequeModule
import HistoryStore

/// The newest changes of a slice that a selector matches, to be taken newest first. Records can
/// only be read forwards, so a pass in steps notes where they are.
struct SliceMatches {
    struct Match {
        let place: StreamPosition
        fileprivate let entryOffset: Int
        fileprivate let bookmark: EntryBookmark
    }

    /// Whether the pass has ended.
    private(set) var isComplete = false
    /// No match from here on is missing.
    private(set) var start: StreamPosition
    /// Entries that were not kept, and may have had a match; oldest first.
    var notKept: [(index: UInt64, isRestore: Bool)] = []
    private var matches = Deque<Match>()
    private let records: [UInt8]
    private let selector: ChangeSelector
    private let authors: AuthorFilter?
    private let before: StreamPosition
    private let countMax: Int
    /// Where the pass goes on.
    private var offset = 0
    private var bookmark: EntryBookmark?

    /// - Parameter before: later changes are left out.
    init(
        _ slice: HistorySlice,
        of selector: ChangeSelector,
        by authors: AuthorFilter?,
        before: StreamPosition,
        countMax: Int
    ) {
        records = slice.records
        start = StreamPosition(index: slice.after + 1, ordinal: 0)
        self.selector = selector
        self.authors = authors
        self.before = before
        self.countMax = countMax
    }

    /// Goes on with the pass for so many changes.
    mutating func find(changeCount: Int) throws(RecordError) {
        let records = self.records
        let first = offset
        var reader = RecordReader(records.rawSpan.extracting(first..<records.count))
        var left = changeCount
        while var entry = try reader.next(),
            StreamPosition(index: entry.index, ordinal: 0) < before
        {
            if try entry.hasLostChanges(of: selector) {
                notKept.append((entry.index, try entry.isRestore()))
            }
            if let bookmark = bookmark.take() { entry.resume(at: bookmark) }
            var isWanted = true
            if let authors { isWanted = authors.matches(try entry.author()) }
            var previous = entry
            while let change = try entry.next() {
                let place = StreamPosition(index: change.index, ordinal: change.ordinal)
                guard place < before else { break }
                if isWanted, selector.matches(change) {
                    add(Match(place: place, entryOffset: offset, bookmark: previous.bookmark))
                }
                previous = entry
                left -= 1
                if left == 0 { return bookmark = entry.bookmark }
            }
            offset = first + entry.bytes.upperBound
        }
        isComplete = true
    }

    private mutating func add(_ match: Match) {
        matches.append(match)
        guard matches.count > countMax else { return }
        matches.removeFirst()
        start = matches.first?.place ?? start
    }

    var oldest: StreamPosition? { matches.first?.place }

    mutating func takeNewest() -> Match? { matches.popLast() }

    /// Nil if the client may not see it.
    func event(
        of match: Match,
        isVisible: (borrowing ChangeView) throws(RecordError) -> Bool
    ) throws(RecordError) -> ChangeEvent? {
        let records = self.records
        var reader = RecordReader(records.rawSpan.extracting(match.entryOffset..<records.count))
        guard var entry = try reader.next() else { return nil }
        entry.resume(at: match.bookmark)
        guard let change = try entry.next(), try isVisible(change) else { return nil }
        return try change.decoded()
    }
}
