internal import Bytes
internal import Disk
internal import LMDB
internal import Synchronization

/// The slots that no segment uses. They are written with zeros before their use, so that appending
/// to the log changes no file system metadata and cannot fail for lack of space.
///
/// `growAhead` may run on another thread than the log's.
package final class SlotPool: Sendable {
    /// The file's size and use after the last write.
    package struct Sizes: Hashable, Sendable {
        package var fileBytes = 0
        /// In segments that hold entries.
        package var usedBytes = 0
        /// What the next writes can take without the file growing.
        package var reusableBytes = 0
        /// The last extension failed, or would have used the space reserved for the state.
        package var isDiskFull = false
    }

    private struct Content {
        var free: [Slot]
        var nextKey: UInt32
        /// Left in the segment that is written to.
        var restBytes = 0
        /// Free on the disk, where each write needs new blocks.
        var spaceBytes = Int.max
        var sizes = Sizes()
    }

    private let path: String
    private let settings: LogSettings
    private let marker: IntegrityMarker
    private let table: LogTable
    /// Whether a slot can be written to when the disk is full.
    private let keepsBlocks: Bool
    private let content: Mutex<Content>

    init(
        _ table: LogTable,
        free: [Slot],
        nextKey: UInt32,
        path: String,
        settings: LogSettings,
        marker: IntegrityMarker
    ) throws(StoreError) {
        self.path = path
        self.settings = settings
        self.marker = marker
        self.table = table
        var initial = Content(free: free, nextKey: nextKey)
        do {
            initial.sizes.fileBytes = try FileSystem.status(path).size
            keepsBlocks = try FileSystemKind(at: path).keepsAllocatedBlocks
        } catch { throw StoreError(error) }
        content = Mutex(initial)
    }

    package var sizes: Sizes {
        content.withLock { content in
            var sizes = content.sizes
            let reusable = content.free.reduce(content.restBytes) { $0 + $1.byteCount }
            sizes.reusableBytes = min(reusable, content.spaceBytes)
            return sizes
        }
    }

    /// Whether there is space for writes.
    package var room: Room {
        let sizes = sizes
        guard sizes.isDiskFull, sizes.reusableBytes < settings.lowBytes else { return .normal }
        let reason = "\(path): \(sizes.reusableBytes >> 10) KiB left, disk full"
        return sizes.reusableBytes < settings.noneBytes ? .none(reason) : .low(reason)
    }

    /// Adds slots until the minimum is free, if the disk keeps its reserve. A full disk is no
    /// error: it shows in `sizes`, and the next call retries.
    /// - Parameter hasSpare: false while what is free on the disk is that of `SpareSpace`.
    package func growAhead(hasSpare: Bool = true) throws(StoreError) {
        if !keepsBlocks { try updateSpace(hasSpare: hasSpare) }
        guard hasSpare else { return }
        while content.withLock({ content in
            content.free.reduce(0) { $0 + $1.byteCount } < settings.aheadBytesMin
        }) {
            guard let slot = try grow(settings.segmentBytes) else { return }
            release([slot])
        }
    }

    private func updateSpace(hasSpare: Bool) throws(StoreError) {
        let free: Int
        do { free = try FileSystem.space(at: path).freeBytes } catch { throw StoreError(error) }
        content.withLock {
            // A spare file is room for deletes, also in the moment before it is removed.
            $0.spaceBytes = hasSpare ? max(free, settings.noneBytes) : min(free, settings.noneBytes)
            $0.sizes.isDiskFull = $0.spaceBytes < settings.leftFreeBytes
        }
    }

    /// Takes a slot for a new segment, the smallest that holds `byteCount` bytes.
    /// - Throws: `diskFull`.
    func take(_ byteCount: Int) throws(StoreError) -> Slot {
        let found = content.withLock { content -> Slot? in
            let fitting = content.free.indices.filter { content.free[$0].byteCount >= byteCount }
            let smallest = fitting.min { content.free[$0].byteCount < content.free[$1].byteCount }
            return smallest.map { content.free.remove(at: $0) }
        }
        if let found { return found }
        // With LMDB's header, and in whole pages of any machine.
        let rounded = (byteCount + PageBytes.headerBytes + 65_535) & ~65_535
        if let new = try grow(max(rounded, settings.segmentBytes)) { return new }
        throw .diskFull(path: path, reason: "\(path): no space for a segment of the log")
    }

    func release(_ slots: [Slot]) {
        guard !slots.isEmpty else { return }
        content.withLock { $0.free += slots }
    }

    /// Updates the sizes after a write.
    func update(usedBytes: Int, restBytes: Int) {
        content.withLock {
            $0.sizes.usedBytes = usedBytes
            $0.restBytes = restBytes
        }
    }

    /// - Returns: nil if the disk is full.
    private func grow(_ byteCount: Int) throws(StoreError) -> Slot? {
        let key = content.withLock { content in
            defer { content.nextKey += 1 }
            return content.nextKey
        }
        var slot: Slot?
        do throws(StoreError) {
            if try keepsReserve(after: byteCount) { slot = try table.addSlot(key, byteCount) }
        } catch {
            guard case .diskFull = error else { throw marker.commitFailed(error) }
        }
        let fileBytes: Int
        do { fileBytes = try FileSystem.status(path).size } catch { throw StoreError(error) }
        content.withLock { content in
            content.sizes.isDiskFull = slot == nil
            content.sizes.fileBytes = fileBytes
        }
        return slot
    }

    /// Whether enough space stays free for the state, snapshots and markers.
    private func keepsReserve(after bytes: Int) throws(StoreError) -> Bool {
        do {
            // XFS sets blocks aside behind a growing file, until others need them.
            let status = try FileSystem.status(path)
            let setAside = keepsBlocks ? max(0, status.allocatedBytes - status.size) : 0
            return try FileSystem.space(at: path).freeBytes + setAside - bytes
                >= settings.leftFreeBytes
        } catch {
            throw StoreError(error)
        }
    }
}

/// Space for writes. The caller refuses requests that do not fit before a commit can fail.
package enum Room: Hashable, Sendable {
    case normal
    /// Accept only writes that free space, and small entries that are necessary.
    case low(String)
    /// Accept no writes.
    case none(String)
}

/// The log's limits.
package struct LogSettings: Hashable, Sendable {
    /// Size of a segment; a larger write gets one of its own.
    package var segmentBytes = 4 << 20
    /// Slots are added while less than this is free.
    package var aheadBytesMin = 16 << 20
    /// Space that growing leaves free on the disk, for the state.
    package var leftFreeBytes = 12 << 20
    /// On a full disk, less space than this is `Room.low`.
    package var lowBytes = 12 << 20
    /// On a full disk, less space than this is `Room.none`.
    package var noneBytes = 4 << 20
    /// A write with more bytes is split.
    package var frameBytes = 1 << 20
    /// False for a copy, which is synced when it is whole.
    var isSynced = true
    /// Size of LMDB's map; nil: that of the file system.
    package var mapBytes: Int?

    package init() {}
}
