internal import Bytes
internal import Raft

/// What the readable frames of a damaged log say.
///
/// A frame that cannot be read may have replaced entries or memberships before it. So those are not
/// joined to the ones after the damage, even if the indexes around it fit.
struct LogRemains {
    /// A repair writes the entries in one frame. If there are more, it does without them.
    private static let bytesMax = 256 << 20

    /// Consecutive entries up to the last whole frame, from `first` on at the earliest.
    private(set) var entries: [Entry] = []
    /// Nil if no frame after the damage has them.
    private(set) var memberships: [MembershipRecord]?
    private let first: LogIndex
    private var byteCount = 0
    /// The last entries that begin at `first` or right after it, and the commit index at their end.
    private var leading: (entries: [Entry], commit: LogIndex) = ([], .zero)
    private var commit = LogIndex.zero

    init(_ segments: SegmentList, in file: SegmentFile, from first: LogIndex) throws(StoreError) {
        self.first = first
        for segment in segments.all {
            let last = segment.entries?.upperBound ?? .zero
            let isNewest = segment.number == segments.newest.number
            guard isNewest || last >= first else { continue }
            var walk = try file.frames(segment, 0..<segment.end)
            if follow(&walk) != segment.chain { forget() }
            if !isNewest { entries.removeAll { $0.index > last } }
        }
        keepIfLeading()
    }

    /// The entries right after `base` that no unreadable frame can have replaced: those that were
    /// committed, or all if no later leader has come.
    /// - Parameter term: the node's last term.
    func certainEntries(after base: LogPosition, term: Term) -> [Entry] {
        let (found, commit) = leading
        guard let start = found.first, start.index > base.index || start.term == base.term else {
            return []
        }
        let isCurrent = found.last?.term == term
        return found.filter { $0.index > base.index && (isCurrent || $0.index <= commit) }
    }

    /// - Returns: the checksum of the last whole frame.
    private mutating func follow(_ walk: inout FrameWalk) -> UInt64? {
        var previous: LogFrame?
        repeat {
            while let frame = try? walk.next() {
                let isLinked = previous.map { $0.checksum == frame.previous } ?? (frame.offset == 0)
                if !isLinked { forget() }
                if let previous, previous.commit.era != frame.commit.era { dropEntries() }
                do throws(Damage) { try add(frame, in: walk) } catch { forget() }
                previous = frame
            }
        } while walk.skip()
        return previous?.checksum
    }

    private mutating func add(_ frame: LogFrame, in walk: borrowing FrameWalk) throws(Damage) {
        if let repeated = frame.memberships { memberships = repeated }
        while let last = entries.last, last.index >= frame.first { entries.removeLast() }
        if entries.last?.index.next != frame.first || byteCount > Self.bytesMax { dropEntries() }
        try frame.forEachEntry(in: walk.bytes(of: frame)) { index, term, kind, payload in
            guard index >= first else { return true }
            entries.append(
                Entry(index: index, term: term, kind: kind, payload: payload.copiedBytes())
            )
            byteCount += payload.byteCount + Entry.overheadBytes
            return true
        }
        commit = frame.commit.hardState.commit
    }

    private mutating func keepIfLeading() {
        if let start = entries.first, start.index <= first.next { leading = (entries, commit) }
    }

    private mutating func dropEntries() {
        keepIfLeading()
        (entries, byteCount, commit) = ([], 0, .zero)
    }

    private mutating func forget() {
        dropEntries()
        memberships = nil
    }
}
