import Invariants
internal import Raft

/// The segments in use, and the log's metadata after its last frame. The same code updates them
/// when a frame is written and when recovery reads it.
///
/// Invariants:
/// - Segments ascend by number, and each has a slot of its own.
/// - Their entries are contiguous, from the log's first to its last.
/// - A frame directly follows the previous one, has its checksum, and has the next write number.
///
/// Writes trap on a violation. Frames that are read are checked by `flaw` and `flaw(ofNext:)`, but
/// recorded even if invalid, so that an inspection gets past damage.
struct SegmentList {
    private(set) var commit: LogCommit
    private(set) var memberships: [MembershipRecord]
    /// The segments, oldest first. Writes go to the last one.
    private(set) var all: [Segment]

    var newest: Segment { all[all.count - 1] }

    var latest: LatestWrite { LatestWrite(commit, segment: newest.number, slot: newest.slot) }

    var byteCount: Int { all.reduce(0) { $0 + $1.end } }

    /// Begins with the first frame of a segment.
    /// - Parameter older: the segments that the frame names.
    init(_ frame: LogFrame, in segment: Segment, older: [Segment]) {
        commit = frame.commit
        memberships = frame.memberships ?? []
        all = older + [segment]
        all[all.count - 1].add(frame)
    }

    // MARK: Invariants

    /// The invariant that the segments break; nil if there is none.
    var flaw: String? {
        var slots: Set<UInt32> = []
        var number: UInt64 = 0
        var next: LogIndex?
        for segment in all {
            guard segment.number > number, slots.insert(segment.slot.key).inserted else {
                return "segment \(segment.number) is out of order, or shares its slot"
            }
            number = segment.number
            guard let held = segment.entries, held.upperBound >= commit.firstIndex else { continue }
            guard max(held.lowerBound, commit.firstIndex) == next ?? commit.firstIndex else {
                return "segment \(number) does not continue the entries before it"
            }
            next = held.upperBound.next
        }
        guard next ?? commit.firstIndex != commit.lastIndex.next else { return nil }
        return "the segments do not end with entry \(commit.lastIndex.rawValue)"
    }

    /// The invariant that `frame` would break as the newest segment's next; nil if there is none.
    func flaw(ofNext frame: LogFrame) -> String? {
        let place = all.count - 1
        guard frame.offset == all[place].end, frame.previous == all[place].chain,
            frame.commit.transaction == commit.transaction + 1
        else { return "a frame does not follow the one before it" }
        guard frame.offset + frame.byteCount <= all[place].slot.byteCount else {
            return "a frame ends beyond its slot"
        }
        let isRestart = frame.commit.era != commit.era
        let next = isRestart ? frame.commit.firstIndex : commit.lastIndex.next
        guard frame.last == frame.commit.lastIndex,
            frame.count > 0 ? frame.first <= next : frame.first == next
        else { return "a frame's entries do not continue the log" }
        return nil
    }

    private static func require(_ flaw: String?) {
        if let flaw { preconditionFailure(flaw) }
    }

    // MARK: Writes

    /// Traps on an invalid frame. Call this before the write, so that it never reaches the disk.
    func requireNext(_ frame: LogFrame) { Self.require(flaw(ofNext: frame)) }

    /// Records a frame that was written to the newest segment.
    /// - Returns: the slots in which nothing is left.
    mutating func append(_ frame: LogFrame) -> [Slot] {
        let isPlain =
            frame.first == commit.lastIndex.next && frame.commit.firstIndex == commit.firstIndex
        let freed = follow(frame)
        if !isPlain { Self.require(flaw) }
        invariant(!freed.contains(newest.slot), "the newest segment keeps its slot")
        return freed
    }

    /// Drops the segments without entries, before the next one is begun.
    /// - Returns: their slots, which may be reused once the next segment's first frame is durable.
    mutating func endSegment() -> [Slot] { prepare(for: commit, first: nil, beginsSegment: true) }

    /// Begins the next segment with its first frame.
    mutating func begin(_ segment: Segment, with frame: LogFrame) {
        precondition(frame.opening != nil, "a segment's first frame names the older segments")
        precondition(frame.memberships != nil, "a segment's first frame has the memberships")
        precondition(frame.count == 0, "a segment's first frame has no entries")
        all.append(segment)
        requireNext(frame)
        add(frame)
        Self.require(flaw)
    }

    // MARK: Following

    /// Records a frame of the newest segment.
    /// - Returns: the slots in which nothing is left.
    @discardableResult
    mutating func follow(_ frame: LogFrame) -> [Slot] {
        let first = frame.count > 0 ? frame.first : nil
        let freed = prepare(for: frame.commit, first: first, beginsSegment: false)
        add(frame)
        return freed
    }

    /// Goes on with a segment whose first frame is unreadable.
    mutating func followSegment(_ segment: Segment) { all.append(segment) }

    /// Removes what a write replaces or drops, before the write's frame is added.
    /// - Parameters:
    ///   - first: its first entry.
    ///   - beginsSegment: `begin` comes next.
    /// - Returns: the slots in which nothing is left; they may be reused when the write is durable.
    private mutating func prepare(
        for next: LogCommit,
        first: LogIndex?,
        beginsSegment: Bool
    ) -> [Slot] {
        let isRestart = next.era != commit.era
        let isReplacing = first.map { $0 <= commit.lastIndex } ?? false
        guard isRestart || isReplacing || beginsSegment || next.firstIndex != commit.firstIndex
        else { return [] }
        let newest = beginsSegment ? nil : newest.number
        for place in all.indices {
            if isRestart { all[place].clear() }
            // The newest segment is cut by `Segment.add`, when it gets the frame.
            if let first, isReplacing, all[place].number != newest { all[place].cut(from: first) }
        }
        var freed: [Slot] = []
        all.removeAll { segment in
            let isHeld = segment.entries.map { $0.upperBound >= next.firstIndex } ?? false
            guard segment.number != newest, !isHeld else { return false }
            freed.append(segment.slot)
            return true
        }
        return freed
    }

    /// Adds a frame of the newest segment, after `prepare` was called for it.
    private mutating func add(_ frame: LogFrame) {
        commit = frame.commit
        if let memberships = frame.memberships { self.memberships = memberships }
        all[all.count - 1].add(frame)
    }

    // MARK: Entries

    /// Passes the entries from `from` on to `body`, until it returns false. Each frame is checked.
    /// - Parameter from: a stored entry.
    mutating func forEachEntry(
        from: LogIndex,
        in file: SegmentFile,
        _ body: (LogIndex, Term, Entry.Kind, _ payload: RawSpan) -> Bool
    ) throws(StoreError) {
        var next = from
        while next <= commit.lastIndex {
            guard let place = all.firstIndex(where: { $0.entries?.contains(next) ?? false }) else {
                throw .damaged(path: file.path, [Damage(.gap, index: next, "entry is missing")])
            }
            try index(place, in: file)
            guard let part = all[place].part(from: next) else {
                throw .damaged(path: file.path, [Damage(.gap, index: next, "entry is missing")])
            }
            invariant(part.last >= next, "the part holds the entry")
            let first = next
            var goesOn = true
            var walk = try file.frames(all[place], part.offsets)
            do throws(Damage) {
                while goesOn, let frame = try walk.next() {
                    let last = min(frame.last, part.last)
                    guard frame.count > 0, frame.first <= next, next <= last else { continue }
                    try frame.forEachEntry(in: walk.bytes(of: frame)) {
                        index,
                        term,
                        kind,
                        payload in
                        guard index >= next else { return true }
                        guard index <= last else { return false }
                        goesOn = body(index, term, kind, payload)
                        next = index.next
                        return goesOn
                    }
                }
            } catch { throw file.damaged(all[place], at: next, by: error) }
            guard goesOn else { return }
            guard next > first else {
                throw .damaged(path: file.path, [Damage(.gap, index: next, "entry is missing")])
            }
        }
    }

    /// Like `forEachEntry`, but reads what seems damaged again from the disk: a read during a
    /// direct write may have left an old page in the cache.
    mutating func forEachEntryBesideWrites(
        from: LogIndex,
        in file: SegmentFile,
        _ body: (LogIndex, Term, Entry.Kind, _ payload: RawSpan) -> Bool
    ) throws(StoreError) {
        var next = from
        do throws(StoreError) {
            try forEachEntry(from: from, in: file) { index, term, kind, payload in
                next = index.next
                return body(index, term, kind, payload)
            }
        } catch {
            guard !error.damage.isEmpty else { throw error }
            try file.dropCache()
            try forEachEntry(from: next, in: file, body)
        }
    }

    /// Reads the frames of an older segment once, so that its entries can be found.
    private mutating func index(_ place: Int, in file: SegmentFile) throws(StoreError) {
        guard !all[place].isIndexed else { return }
        all[place].index(by: try file.checked(all[place]))
    }

    /// Reads all segments, and checks every frame.
    mutating func indexAll(in file: SegmentFile) throws(StoreError) {
        for place in all.indices { try index(place, in: file) }
    }
}
