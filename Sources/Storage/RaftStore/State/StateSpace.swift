internal import LMDB
internal import Platform

/// How much a state's file can grow.
package struct StateRoom: Hashable, Sendable {
    /// The size of the file up to the end of its last page.
    package var fileBytes: Int
    /// The room for new rows, without the reserve for deletes. It is negative if part of that
    /// reserve is missing.
    package var spareBytes: Int
    /// Whether each written page takes a new block, so that the file's free pages are no room, and
    /// a merge competes with the log for the reserve.
    package var copiesOnWrite: Bool

    package init(fileBytes: Int, spareBytes: Int, copiesOnWrite: Bool = false) {
        self.fileBytes = fileBytes
        self.spareBytes = spareBytes
        self.copiesOnWrite = copiesOnWrite
    }

    /// Whether the log can still store deletes after so many bytes of rows have been written. One
    /// large step's bytes may come from the reserve.
    func leavesRoomForLog(afterWriting bytes: Int) -> Bool {
        !copiesOnWrite || bytes <= max(0, spareBytes) + CheckpointPolicy.urgentStepBytes
    }
}

/// Preallocates blocks past the end of the state's file, without changing its length. LMDB needs
/// new pages even to delete, so without them deletes could not make room on a full disk. On a
/// copy-on-write file system, `SpareSpace` does this instead.
struct StateSpace {
    /// The reserve exceeds this minimum only while `ampleBytes` are free, because the log grows
    /// only if it can leave some space free.
    private static let reservedBytesMin = 8 << 20
    private static let reservedBytes = 16 << 20
    private static let ampleBytes = 64 << 20
    /// The reserve is topped up when this much of it is used.
    private static let stepBytes = 1 << 20
    /// The room that is kept for the pages that deletes change.
    private static let deleteBytes = 6 << 20
    /// The same on a copy-on-write file system, where the log's deletes need free blocks too.
    static let sharedDeleteBytes = deleteBytes + LogSettings().noneBytes

    private let file: Environment
    private let path: String
    let keepsBlocks: Bool
    private var allocatedEnd = 0
    /// The file's last commit when its file system was last synced.
    private var countedCommit: UInt64 = 0

    init(of file: Environment, at path: String) throws(StoreError) {
        self.file = file
        self.path = path
        do throws(DiskError) {
            keepsBlocks = try FileSystemKind(at: path).keepsAllocatedBlocks
            guard keepsBlocks else { return }
            let opened = try File(path, .readOnly)
            allocatedEnd = try opened.allocatedEnd(from: opened.size())
        } catch { throw StoreError(error) }
    }

    mutating func measure() throws(StoreError) -> StateRoom {
        let (used, mapBytes, descriptor, commit): (Int, Int, Int32, UInt64)
        do throws(LMDBError) {
            let information = try file.information()
            (mapBytes, commit) = (information.mapBytes, information.lastTransaction)
            (used, descriptor) = (try file.usedBytes(), try file.fileDescriptor)
        } catch { throw StoreError(error, path) }
        // Room for LMDB's free list if a transaction frees every page: 8 bytes per page, in one
        // contiguous run that LMDB may have to allocate twice.
        let listBytes = used / file.pageBytes * 16
        var free: Int
        do throws(DiskError) {
            try reserve(from: used, to: used + Self.reservedBytesMin + listBytes, descriptor)
            free = try freeBytes(after: commit)
            if free >= Self.ampleBytes, allocatedEnd < used + Self.reservedBytes {
                try reserve(from: used, to: used + Self.reservedBytes + listBytes, descriptor)
                free = try FileSystem.space(at: path).freeBytes
            }
        } catch { throw StoreError(error) }
        let room = max(0, allocatedEnd - used) + free
        // A limit of virtual memory makes the map smaller than the disk.
        var spare = min(room, mapBytes - used) - Self.deleteBytes - listBytes
        // Counting free pages reads their list, so it is done only when space is short.
        if spare < used { spare += try freePageBytes() }
        if !keepsBlocks { spare = min(spare, free - Self.sharedDeleteBytes - listBytes) }
        return StateRoom(fileBytes: used, spareBytes: spare, copiesOnWrite: !keepsBlocks)
    }

    /// How much the file can grow and still leave room for deletes. It reserves nothing.
    func growthBytesMax() throws(StoreError) -> Int {
        let (used, mapBytes, free): (Int, Int, Int)
        do throws(LMDBError) {
            (used, mapBytes) = (try file.usedBytes(), try file.information().mapBytes)
        } catch { throw StoreError(error, path) }
        do { free = try FileSystem.space(at: path).freeBytes } catch { throw StoreError(error) }
        let kept = keepsBlocks ? Self.deleteBytes : Self.sharedDeleteBytes
        return min(max(0, allocatedEnd - used) + free - kept, mapBytes - used)
    }

    /// btrfs reports written blocks as free until its own next commit, even after `fdatasync`. That
    /// may take 30 s, so a nearly full file system is synced first.
    private mutating func freeBytes(after commit: UInt64) throws(DiskError) -> Int {
        let free = try FileSystem.space(at: path).freeBytes
        guard !keepsBlocks, free < Self.ampleBytes, commit != countedCommit else { return free }
        try SpareSpace.countBlocks(at: path)
        countedCommit = commit
        return try FileSystem.space(at: path).freeBytes
    }

    private func freePageBytes() throws(StoreError) -> Int {
        do throws(LMDBError) {
            let reading = try ReadTransaction(file)
            return try reading.reader.freePageCount() * file.pageBytes
        } catch { throw StoreError(error, path) }
    }

    private mutating func reserve(from start: Int, to end: Int, _ descriptor: Int32)
        throws(DiskError)
    {
        guard keepsBlocks else { return }
        var start = max(start, allocatedEnd)
        while end - start >= Self.stepBytes {
            do throws(DiskError) {
                try File.reserve(start..<(start + Self.stepBytes), of: descriptor, path: path)
            } catch {
                guard error.isDiskFull || error.isUnsupported else { throw error }
                return
            }
            start += Self.stepBytes
            allocatedEnd = start
        }
    }
}
