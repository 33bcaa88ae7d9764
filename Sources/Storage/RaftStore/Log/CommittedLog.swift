package import Raft

/// The committed entries that a log held at one moment, for another thread to read from its file.
///
/// It pins nothing: the log may drop these entries and reuse their slots. A read then fails as for
/// damage, and never yields other entries, since each frame has its segment's mark.
package struct CommittedLog: Sendable {
    private(set) var segments: SegmentList
    let file: SegmentFile
    package let range: LogRange
    /// The newest snapshot's index. The next compaction may drop the entries up to it.
    package let snapshotIndex: LogIndex

    init(_ segments: SegmentList, in file: SegmentFile, last: LogIndex, snapshotIndex: LogIndex) {
        self.segments = segments
        self.file = file
        self.snapshotIndex = snapshotIndex
        range = LogRange(first: segments.commit.firstIndex, last: last)
    }

    /// The bytes of the segments that begin at or after an entry.
    package func byteCount(from index: LogIndex) -> Int {
        segments.all.reversed().prefix { ($0.entries?.lowerBound ?? index) >= index }
            .reduce(0) { $0 + $1.end }
    }

    /// Passes entries to `body` until it returns false, beginning at an index within `range`.
    package mutating func forEachEntry(
        from: LogIndex,
        _ body: (LogIndex, Term, Entry.Kind, _ payload: RawSpan) -> Bool
    ) throws(StoreError) {
        let last = range.last
        precondition(from >= range.first && from <= last, "only committed entries are read")
        let file = try file.uncached()
        try segments.forEachEntryBesideWrites(from: from, in: file) { index, term, kind, payload in
            body(index, term, kind, payload) && index < last
        }
    }
}
