internal import Bytes
internal import Crypto
internal import Platform

extension SnapshotStore {
    /// Compares a file at any path with a manifest; creates no directory.
    package static func verify(
        _ manifest: SnapshotManifest,
        at path: String,
        bytesPerSecondMax: Int? = nil
    ) throws(SnapshotError) {
        let (bytes, digest) = try digest(of: path, bytesPerSecondMax)
        guard bytes == manifest.byteCount else {
            throw .sizeDiffers(path: path, found: bytes, wanted: manifest.byteCount)
        }
        guard digest == manifest.sha256 else {
            throw .checksumDiffers(
                path: path,
                found: Hexadecimal.text(digest),
                wanted: Hexadecimal.text(manifest.sha256)
            )
        }
    }

    /// Like `verify`, but reads the file from the disk, not from the page cache.
    static func verifyStored(
        _ manifest: SnapshotManifest,
        at path: String,
        bytesPerSecondMax: Int?
    ) throws(SnapshotError) {
        do throws(DiskError) {
            let file = try File(path, .readOnly)
            try file.syncData()
            try file.dropCachedPages()
        } catch {
            throw .disk(error)
        }
        try verify(manifest, at: path, bytesPerSecondMax: bytesPerSecondMax)
    }

    private static func digest(
        of path: String,
        _ bytesPerSecondMax: Int?
    ) throws(SnapshotError) -> (Int, [UInt8]) {
        let limiter = RateLimiter(bytesPerSecondMax)
        do {
            let file = try File(path, .readOnly)
            var hash = SHA256()
            var piece = [UInt8](repeating: 0, count: SnapshotCopier.pieceBytes)
            var offset = 0
            while true {
                let count = try file.read(into: &piece, at: offset)
                if count == 0 { break }
                hash.update(data: piece[..<count])
                offset += count
                limiter.wait(at: offset)
            }
            return (offset, Array(hash.finalize()))
        } catch { throw .disk(error) }
    }
}

/// Sleeps as needed to keep a rate.
struct RateLimiter {
    private let bytesPerSecond: Int?
    private let start = monotonicNanoseconds()

    init(_ bytesPerSecond: Int?) { self.bytesPerSecond = bytesPerSecond }

    func wait(at bytes: Int) {
        guard let bytesPerSecond else { return }
        let due = UInt64(Double(bytes) / Double(bytesPerSecond) * 1e9)
        let spent = monotonicNanoseconds() - start
        if due > spent { sleepThread(nanoseconds: due - spent) }
    }
}
