internal import Bytes
package import Raft

/// A log that does not open. It decides whether a start can replace it by one that begins behind
/// the verified state, and changes nothing.
///
/// | what the new log needs | where it comes from | without it |
/// |---|---|---|
/// | term and vote | the last write, or the marker unless the system has stopped | no repair |
/// | memberships | a frame after the damage, or the marker | no repair |
/// | entries after the state | the readable frames | the other members send them |
///
/// See "Protocol-Aware Recovery for Consensus-Based Storage" (Alagappan and others, 2018).
package struct DamagedLog {
    package let identity: NodeIdentity
    private let stored: StoredLog
    private let file: SegmentFile
    /// Nil if no segment's first frame is readable.
    private let segments: SegmentList?
    /// Whether the last whole frame is the last durable write.
    private let isEndIntact: Bool

    /// - Parameter applied: the last entry that was applied, if that is known.
    package init(_ stored: StoredLog, reading: any LogReading, applied: AppliedPosition?)
        throws(StoreError)
    {
        let contents = try LogContents(LogCommit(), stored.records, path: reading.path)
        guard let identity = contents.identity, contents.damage.isEmpty,
            Slot.flaw(of: stored.slots) == nil
        else { throw .database("the log's records are damaged") }
        let file = SegmentFile(reading, salt: stored.records.salt)
        var loaded: LoadedLog?
        do throws(StoreError) {
            loaded = try .load(file, stored.slots, isTrusted: false, isInspection: true)
        } catch {
            guard !error.damage.isEmpty else { throw error }
        }
        let evidence = LogEvidence(marker: stored.marker, applied: applied)
        isEndIntact = try loaded?.hasIntactEnd(in: file, by: evidence) == true
        (self.identity, self.stored, self.file) = (identity, stored, file)
        segments = loaded?.segments
    }

    /// - Parameter state: the last entry of the verified state's file; nil if it has none.
    /// - Throws: the reason why there is no repair.
    package func repair(behind state: LogPosition?) throws(StoreError) -> LogRepair {
        let (hardState, end) = try ending()
        let bases = [state, segments?.commit.base].compactMap(\.self)
        guard let base = bases.max(by: { $0.index < $1.index }) else {
            throw .database("neither the state nor the log says where the log begins")
        }
        var remains: LogRemains?
        if let segments { remains = try LogRemains(segments, in: file, from: base.index) }
        guard
            let memberships = (isEndIntact ? remains?.memberships : nil)
                ?? stored.marker.summary?.memberships
        else { throw .database("the list of members is lost") }
        var entries = remains?.entries ?? []
        let heldTerm = entries.first?.index == base.index ? entries.removeFirst().term : base.term
        guard heldTerm == base.term, base.term <= hardState.term, base <= end ?? base,
            base.index <= end?.index ?? base.index
        else { throw .database("the state does not belong to this log") }
        var repair = LogRepair(
            number: nextNumber,
            base: base,
            hardState: hardState,
            memberships: memberships
        )
        let last = entries.last.map { LogPosition(term: $0.term, index: $0.index) }
        if end == base { return repair }
        if entries.first?.index == base.index.next, last == end {
            repair.entries = entries
            return repair
        }
        repair.entries = remains?.certainEntries(after: base, term: hardState.term) ?? []
        guard let members = memberships.last?.membership, !members.isEmpty else {
            return repair.forgetting(upTo: end)
        }
        guard members.isQuorum({ $0 != identity.node }) else {
            throw .database(
                "the state has only the entries up to \(base.index.rawValue), and no quorum of "
                    + "other servers could send the rest"
            )
        }
        return repair.forgetting(upTo: end)
    }

    /// The hard state after the last write, and the last entry if that is known.
    private func ending() throws(StoreError) -> (HardState, LogPosition?) {
        if isEndIntact, let commit = segments?.commit { return (commit.hardState, commit.end) }
        let isFinal = stored.marker.state != .open
        guard let summary = stored.marker.summary, isFinal || stored.marker.verdict == .sameBoot
        else { throw .database("the term and the vote are lost") }
        var hardState = segments?.commit.hardState ?? HardState()
        if summary.isLater(than: hardState) {
            (hardState.term, hardState.vote) = (summary.term, summary.vote)
        }
        return (hardState, isFinal ? summary.end : nil)
    }

    /// A number for the new segment and its write. It is far above those of any lost frames, whose
    /// marks would otherwise be taken for the new log's.
    private var nextNumber: UInt64 {
        let last = max(segments?.commit.transaction ?? 0, stored.marker.lastWrite ?? 0)
        return min(last, LogFrame.numberMax / 2) + 1 << 32
    }
}

/// The one frame that replaces a damaged log. It takes a slot of its own, so a crash leaves either
/// the damaged log or the new one.
package struct LogRepair {
    fileprivate let number: UInt64
    /// The entry before the new log's first one.
    package let base: LogPosition
    fileprivate let hardState: HardState
    fileprivate let memberships: [MembershipRecord]
    fileprivate var entries: [Entry] = []
    package var lastIndex: LogIndex { entries.last?.index ?? base.index }
    /// What the node may have acknowledged, and now lacks. Before the write, it must be in the
    /// `ForgottenMarker`, and then the `AppliedMarker` must go.
    package private(set) var forgotten: LogPosition?

    fileprivate init(
        number: UInt64,
        base: LogPosition,
        hardState: HardState,
        memberships: [MembershipRecord]
    ) {
        (self.number, self.base, self.hardState) = (number, base, hardState)
        self.memberships = memberships
    }

    /// If the end is unknown, the node waits for an entry of a later term. The leader of that term
    /// is elected without it, and so has all that was committed.
    fileprivate func forgetting(upTo end: LogPosition?) -> LogRepair {
        var repair = self
        repair.forgotten = end ?? LogPosition(term: hardState.term.next, index: .zero)
        return repair
    }

    /// About how many bytes the entries take in the new log.
    package var entryBytes: Int { entries.reduce(0) { $0 + $1.weightBytes } }

    package func write(to disk: any LogDisk, of stored: StoredLog, settings: LogSettings)
        throws(StoreError)
    {
        var commit = LogCommit()
        commit.restart(after: base.index, term: base.term)
        if let last = entries.last { (commit.lastIndex, commit.lastTerm) = (last.index, last.term) }
        (commit.transaction, commit.hardState) = (number, hardState)
        commit.hardState.commit = min(max(hardState.commit, base.index), commit.lastIndex)
        var writer = LogFrameWriter()
        let frame = writer.encode(
            commit,
            entries[...],
            memberships: memberships.filter { $0.index <= commit.lastIndex },
            opening: SegmentOpening(number: number, older: []),
            at: 0,
            mark: SegmentFile.mark(of: number, salt: stored.records.salt),
            previous: 0
        )
        let count = (frame.byteCount + LogEvidence.closingBytes) / settings.segmentBytes + 1
        let key = (stored.slots.map(\.key).max() ?? 0) + 1
        let slot = try disk.addSlot(key: key, byteCount: count * settings.segmentBytes)
        let bytes = writer.bytes
        try disk.write(bytes.rawSpan, at: slot.place)
    }
}

// MARK: - In a directory

extension DamagedLog {
    /// - Parameter directory: the log's directory.
    package init(in directory: String, applied: AppliedPosition?) throws(StoreError) {
        let path = "\(directory)/data.mdb"
        guard try !LogTableContents.isFirstFormat(path) else { throw .database("it has format 1") }
        let table = try LogTableContents.read(path)
        let marker = try IntegrityMarker(directory: directory).read()
        let stored = StoredLog(records: table.records, slots: table.slots, marker: marker)
        try self.init(stored, reading: LogFileReader(path), applied: applied)
    }

    package func perform(_ repair: LogRepair, in directory: String, settings: LogSettings = .init())
        throws(StoreError)
    {
        let table = try LogTableContents.read(file.path)
        let marker = IntegrityMarker(directory: directory)
        let disk = try WriteAheadLog.openFile(table, marker: marker, settings)
        try repair.write(to: disk, of: stored, settings: settings)
    }
}
