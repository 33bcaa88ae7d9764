internal import Bytes
internal import Disk

/// A file that holds disk space for deletes, where the log and the state cannot: a file system that
/// copies on write needs free blocks for each write. It is deleted when others fill the disk.
package struct SpareSpace: Sendable {
    private static let pieceBytes = 1 << 20
    /// With less free than this and a part of the state, deletes are about to fail. Other writes
    /// are refused earlier.
    private static let freeBytesMin = 5 << 20
    private static let bytesMin = 16 << 20
    /// What growing leaves free, beside a part of the state.
    private static let leftFreeBytes = LogSettings().leftFreeBytes

    private let directory: String
    private var path: String { "\(directory)/spare" }

    /// Nil where allocated blocks stay their file's.
    package init?(_ directory: DataDirectory) throws(StoreError) {
        do {
            if try FileSystemKind(at: directory.path).keepsAllocatedBlocks { return nil }
        } catch { throw StoreError(error) }
        self.directory = directory.path
    }

    /// Grows the file while there is room, and deletes it when there is almost none.
    /// - Returns: whether it holds all that it should. If not, only deletes may take space.
    @discardableResult
    package func adjust(stateBytes: Int) throws(StoreError) -> Bool {
        // LMDB's list of all pages, written twice.
        let listBytes = stateBytes / 256
        let wanted = Self.bytesMin + 2 * listBytes
        do throws(DiskError) {
            let free = try FileSystem.space(at: directory).freeBytes - listBytes
            if free < Self.freeBytesMin {
                if try FileSystem.remove(path) { try File(directory, .readOnly).syncFileSystem() }
                return false
            }
            let size = FileSystem.exists(path) ? try FileSystem.status(path).size : 0
            if size >= wanted { return true }
            guard free - (wanted - size) >= Self.leftFreeBytes else { return false }
            try grow(from: size, to: wanted)
            return true
        } catch {
            guard error.isDiskFull else { throw StoreError(error) }
            return false
        }
    }

    /// Has the blocks of deleted files counted as free. btrfs frees them with its next commit,
    /// which does not come while nothing is written.
    package func reclaim() throws(StoreError) {
        do { try File(directory, .readOnly).syncFileSystem() } catch {
            guard error.isDiskFull else { throw StoreError(error) }
        }
    }

    private func grow(from size: Int, to byteCount: Int) throws(DiskError) {
        let file = try File(path, .create)
        for offset in stride(from: size, to: byteCount, by: Self.pieceBytes) {
            // Bytes that compress would hold no space.
            var piece = ByteWriter(reserving: Self.pieceBytes)
            for word in 0..<Self.pieceBytes / 8 {
                piece.integer(XXH64.combine(UInt64(offset), UInt64(word)))
            }
            try file.write(piece.bytes.rawSpan, at: offset)
        }
        try file.syncData()
    }
}
