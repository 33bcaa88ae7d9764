internal import Bytes
internal import Platform

/// Finds the slots of a log whose table is unreadable, by the header that LMDB writes before each
/// long value. It misses those whose header or first frame is damaged.
struct SlotSearch {
    private(set) var slots: [Slot] = []
    /// The marks of the segments by their numbers, since the salt is lost with the table.
    private(set) var marks: [UInt64: UInt64] = [:]
    private let fileBytes: Int

    /// The slots, shortened to the file: a damaged header may claim any length.
    var slotsInFile: [Slot] {
        let end = DiskUnits.blockBoundary(from: fileBytes)
        return slots.map {
            Slot(key: $0.key, place: $0.place, byteCount: min($0.byteCount, end - $0.place))
        }
    }

    init(_ path: String) throws(StoreError) {
        let reader = try LogFileReader(path)
        let file = SegmentFile(reader, salt: 0)
        do { fileBytes = try FileSystem.status(path).size } catch { throw StoreError(error) }
        var found: [(slot: Slot, opening: SegmentOpening)] = []
        var place = 0
        while place + PageBytes.headerBytes < fileBytes {
            let header = PageBytes(try reader.read(at: place, count: PageBytes.headerBytes))
            guard let slot = Self.slot(after: header, at: place),
                let (frame, mark) = try file.firstFrame(of: slot), let opening = frame.opening
            else {
                place += DiskUnits.blockBytes
                continue
            }
            found.append((slot, opening))
            marks[opening.number] = mark
            place = slot.end
        }
        // The newest segment names the slots of the others by their keys.
        let older = found.max { $0.opening.number < $1.opening.number }?.opening.older ?? []
        var keys = Dictionary(older.map { ($0.number, $0.slot) }, uniquingKeysWith: max)
        var unusedKey = older.map(\.slot).max() ?? 0
        for (slot, opening) in found {
            unusedKey &+= 1
            let key = keys.removeValue(forKey: opening.number) ?? unusedKey
            slots.append(Slot(key: key, place: slot.place, byteCount: slot.byteCount))
        }
    }

    private static func slot(after header: PageBytes, at place: Int) -> Slot? {
        guard header.bytes.count == PageBytes.headerBytes, header.flags == PageBytes.overflow,
            header.overflowPages > 0,
            let pageBytes = PageFile.pageSizes.first(where: {
                place % $0 == 0 && UInt64(place / $0) == header.number
            })
        else { return nil }
        return Slot(
            key: 0,
            place: place + PageBytes.headerBytes,
            byteCount: Int(header.overflowPages) * pageBytes - PageBytes.headerBytes
        )
    }
}
