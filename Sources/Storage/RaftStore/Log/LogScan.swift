/// Verifies the frames of an open log from the disk, in steps, to find damage at rest.
package struct LogScan: Sendable {
    package enum Progress: Equatable, Sendable {
        case underWay, complete
        /// The log may have dropped the segment meanwhile, which only its owner knows.
        case damaged(segment: UInt64, reason: String)
    }

    /// Later segments are left to the next pass, so that this one ends under any load.
    private let lastNumber: UInt64
    private var number: UInt64 = 0
    private var offset = 0
    /// The checksum of the frame before `offset`.
    private var chain: UInt64?
    private var hasFailed = false

    package init(of log: CommittedLog) { lastNumber = log.segments.newest.number }

    /// Reads about `bytesMax` more bytes. A failed read counts as damage if the next step fails at
    /// the same place, since it may have met a write that was being repeated.
    package mutating func advance(bytesMax: Int, in log: CommittedLog) throws(StoreError)
        -> Progress
    {
        let file = try log.file.uncached()
        var budget = bytesMax
        for segment in log.segments.all
        where segment.number >= number && segment.number <= lastNumber {
            if segment.number > number { begin(segment.number) }
            let start = offset
            do throws(StoreError) { try check(segment, bytesMax: budget, in: file) } catch {
                guard exchange(&hasFailed, with: true) else { return .underWay }
                begin(segment.number + 1)
                let reason = error.damage.first?.text ?? "\(error)"
                return .damaged(segment: segment.number, reason: reason)
            }
            budget -= offset - start
            guard offset == segment.end else { return .underWay }
            begin(segment.number + 1)
            if budget <= 0 { return .underWay }
        }
        return .complete
    }

    private mutating func begin(_ segment: UInt64) {
        (number, offset, chain, hasFailed) = (segment, 0, nil, false)
    }

    /// Checks the whole frames within the next bytes, and at least one.
    private mutating func check(_ segment: Segment, bytesMax: Int, in file: SegmentFile)
        throws(StoreError)
    {
        let head = try file.frames(segment, offset..<(offset + LogFrame.headerBytes))
        let end = min(segment.end, max(head.claimedEnd ?? 0, offset + bytesMax))
        var walk = try file.frames(segment, offset..<end)
        do throws(Damage) {
            repeat {
                guard let frame = try walk.next(), frame.previous == chain ?? frame.previous else {
                    throw Damage(.record, "frame at \(offset) is missing")
                }
                (offset, chain, hasFailed) = (offset + frame.byteCount, frame.checksum, false)
            } while walk.claimedEnd ?? .max <= end
        } catch { throw file.damaged(segment, at: nil, by: error) }
    }
}
