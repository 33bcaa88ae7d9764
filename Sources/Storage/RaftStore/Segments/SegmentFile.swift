internal import Bytes
internal import Raft

/// The segments of the log's data file, read without LMDB.
final class SegmentFile: Sendable {
    /// What a slot holds at its start.
    enum Start {
        /// A segment's first frame.
        case segment(LogFrame)
        /// Nothing, or a first frame that is not whole.
        case other
    }

    private let file: any LogReading
    /// Eight random bytes of this log, so that no client can store what looks like a frame.
    private let salt: UInt64
    /// Marks that were found without the salt; see `SlotSearch`.
    private let marks: [UInt64: UInt64]

    var path: String { file.path }

    init(_ file: any LogReading, salt: UInt64, marks: [UInt64: UInt64] = [:]) {
        self.marks = marks
        self.file = file
        self.salt = salt
    }

    convenience init(_ path: String, salt: UInt64) throws(StoreError) {
        self.init(try LogFileReader(path), salt: salt)
    }

    /// Opens the file again for reads that bypass the page cache; see `UncachedLogReader`.
    func uncached() throws(StoreError) -> SegmentFile {
        SegmentFile(try file.uncached(), salt: salt)
    }

    func dropCache() throws(StoreError) { try file.dropCache() }

    /// The mark of a segment's frames.
    func mark(of number: UInt64) -> UInt64 { marks[number] ?? Self.mark(of: number, salt: salt) }

    static func mark(of number: UInt64, salt: UInt64) -> UInt64 { XXH64.combine(salt, number) }

    /// Reads the beginning of a slot.
    func start(of slot: Slot) throws(StoreError) -> Start {
        guard let (frame, mark) = try firstFrame(of: slot), let opening = frame.opening,
            self.mark(of: opening.number) == mark
        else { return .other }
        return .segment(frame)
    }

    /// The whole frame at the beginning of a slot, whatever its mark.
    func firstFrame(of slot: Slot) throws(StoreError) -> (frame: LogFrame, mark: UInt64)? {
        // Most first frames fit into one block.
        var bytes = try read(slot, 0..<min(DiskUnits.blockBytes, slot.byteCount))
        guard bytes.count >= LogFrame.headerBytes else { return nil }
        let mark = bytes.rawSpan[word: 0]
        let end = LogFrame.paddedBytes(LogFrame.headerBytes + Int(bytes.rawSpan[word: 24] >> 32))
        guard end <= slot.byteCount else { return nil }
        if end > bytes.count { bytes = try read(slot, 0..<end) }
        return (try? LogFrame.read(bytes.rawSpan, at: 0, mark: mark)).map { ($0, mark) }
    }

    /// Whether a frame of the segment, whole or not, begins in the first bytes of its slot.
    func hasMark(of segment: Segment, within byteCount: Int) throws(StoreError) -> Bool {
        let bytes = try read(segment.slot, 0..<min(byteCount, segment.slot.byteCount))
        return FrameWalk.firstMark(mark(of: segment.number), in: bytes.rawSpan, from: 0) != nil
    }

    /// Reads a part of a segment, which must begin with a frame.
    func frames(_ segment: Segment, _ offsets: Range<Int>) throws(StoreError) -> FrameWalk {
        let bytes = try read(segment.slot, offsets)
        return FrameWalk(bytes, from: offsets.lowerBound, mark: mark(of: segment.number))
    }

    /// Reads a whole segment, and checks that its frames follow each other up to its end.
    /// - Returns: the segment as rebuilt from its frames.
    func checked(_ segment: Segment) throws(StoreError) -> Segment {
        var walk = try frames(segment, 0..<segment.end)
        var read = Segment(number: segment.number, slot: segment.slot, after: 0)
        var era: UInt64?
        do throws(Damage) {
            while let frame = try walk.next() {
                if read.end > 0, frame.previous != read.chain {
                    throw Damage(.chain, index: frame.first, "does not follow the frame before it")
                }
                if let era, era != frame.commit.era { read.clear() }
                era = frame.commit.era
                read.add(frame)
            }
            guard read.end == segment.end, read.chain == segment.chain else {
                throw Damage(.gap, "ends at \(read.end), not at \(segment.end)")
            }
        } catch { throw damaged(segment, at: read.entries?.upperBound.next, by: error) }
        return read
    }

    /// The error for a damaged frame.
    /// - Parameter index: the entry that was expected there.
    func damaged(_ segment: Segment, at index: LogIndex?, by damage: Damage) -> StoreError {
        var damage = damage
        damage.index = damage.index ?? index ?? segment.entries?.lowerBound
        damage.text = "segment \(segment.number): \(damage.text)"
        return .damaged(path: path, [damage])
    }

    func read(_ slot: Slot, _ offsets: Range<Int>) throws(StoreError) -> [UInt8] {
        try file.read(at: slot.place + offsets.lowerBound, count: offsets.count)
    }
}

/// Goes through the frames of a part of a segment, in memory.
struct FrameWalk {
    private let bytes: [UInt8]
    private let start: Int
    private let mark: UInt64
    private var position = 0

    init(_ bytes: [UInt8], from start: Int, mark: UInt64) {
        self.bytes = bytes
        self.start = start
        self.mark = mark
    }

    /// The next frame; nil where none begins.
    /// - Throws: if one begins there and is not whole; `skip` may find a later one.
    mutating func next() throws(Damage) -> LogFrame? {
        let frame = try frame(at: position)
        position += frame?.byteCount ?? 0
        return frame
    }

    /// Where the next frame says that it ends in its segment; nil if its header is not here.
    var claimedEnd: Int? {
        guard position + LogFrame.headerBytes <= bytes.count else { return nil }
        let length = Int(bytes.rawSpan[word: position + 24] >> 32)
        return start + position + LogFrame.paddedBytes(LogFrame.headerBytes + length)
    }

    /// Goes on to where the next frame begins, whole or not; false if none does.
    mutating func skip() -> Bool {
        guard let place = Self.firstMark(mark, in: bytes.rawSpan, from: position + 8) else {
            return false
        }
        position = place
        return true
    }

    static func firstMark(_ mark: UInt64, in bytes: RawSpan, from start: Int) -> Int? {
        var place = start
        while place + LogFrame.headerBytes <= bytes.byteCount {
            if bytes[word: place] == mark { return place }
            place += 8
        }
        return nil
    }

    private func frame(at place: Int) throws(Damage) -> LogFrame? {
        guard place < bytes.count else { return nil }
        let rest = bytes.rawSpan.extracting(place..<bytes.count)
        return try LogFrame.read(rest, at: start + place, mark: mark)
    }

    /// The bytes of a frame that `next` returned.
    @_lifetime(borrow self)
    func bytes(of frame: LogFrame) -> RawSpan {
        let from = frame.offset - start
        return bytes.rawSpan.extracting(from..<(from + frame.byteCount))
    }
}
