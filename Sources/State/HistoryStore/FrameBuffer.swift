import Bytes
import ChangeRecords
import Invariants

/// A slice as frames, for one write. It keeps its storage for the next.
struct FrameBuffer {
    private(set) var output = ByteWriter()
    private(set) var frames: [HistoryFrame] = []
    private let salt: UInt64

    init(salt: UInt64) { self.salt = salt }

    mutating func fill(with slice: HistorySlice, time: Int64) throws(RecordError) {
        invariant(!slice.range.isEmpty, "a frame covers an index")
        output.bytes.removeAll(keepingCapacity: output.count <= HistoryLimits.bufferBytesMax)
        frames.removeAll(keepingCapacity: true)
        let records = slice.records.rawSpan
        guard records.byteCount > HistoryLimits.blockBytes else {
            return add(records, slice.range, time: time)
        }
        var range = IndexRange(after: slice.after, through: slice.after)
        var body = 0..<0
        var reader = RecordReader(records)
        while let entry = try reader.next() {
            if !body.isEmpty, body.count + entry.bytes.count > HistoryLimits.blockBytes {
                add(records.extracting(body), range, time: time)
                range.after = range.through
                body = body.upperBound..<body.upperBound
            }
            range.through = entry.index
            body = body.lowerBound..<entry.bytes.upperBound
        }
        range.through = slice.through
        add(records.extracting(body), range, time: time)
    }

    private mutating func add(_ body: RawSpan, _ range: IndexRange, time: Int64) {
        invariant((frames.last?.range.through ?? range.after) == range.after, "frames have no gaps")
        let frame = HistoryFrame(
            writing: body,
            kind: .records,
            range: range,
            time: time,
            salt: salt,
            to: &output
        )
        frames.append(frame)
    }
}
