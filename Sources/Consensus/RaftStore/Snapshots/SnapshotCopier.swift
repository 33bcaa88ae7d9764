internal import Bytes
internal import Crypto
internal import LMDB
internal import Platform
internal import Synchronization

/// Copies the state to a file while it is in use, and verifies what the disk has of the copy: log
/// entries are dropped because of it.
struct SnapshotCopier {
    /// Bytes written between two syncs; small, so that no sync delays the log's for long.
    private static let syncBytes = 4 << 20
    static let pieceBytes = 1 << 18
    /// Verification may read this many times faster than the copy was written.
    private static let verificationSpeedup = 4

    private let environment: Environment
    private let bytesPerSecondMax: Int?

    /// - Parameter bytesPerSecondMax: limit of the write rate; nil: none.
    init(_ environment: Environment, bytesPerSecondMax: Int?) {
        self.environment = environment
        self.bytesPerSecondMax = bytesPerSecondMax
    }

    /// Blocks until the copy is durable and verified. On an error the file is deleted.
    /// - Parameter describe: reads from the opened copy what it covers.
    func copy(
        to path: String,
        describe: (Environment) throws(SnapshotError) -> SnapshotCoverage
    ) throws(SnapshotError) -> SnapshotManifest {
        do throws(SnapshotError) {
            let (bytes, digest) = try copyPages(to: path)
            let coverage = try describe(SnapshotStore.open(path))
            let manifest = SnapshotManifest(
                index: coverage.index,
                term: coverage.term,
                membership: coverage.membership,
                byteCount: bytes,
                sha256: digest,
                formatVersion: coverage.formatVersion
            )
            let rate = bytesPerSecondMax.map { $0 * Self.verificationSpeedup }
            try SnapshotStore.verifyStored(manifest, at: path, bytesPerSecondMax: rate)
            return manifest
        } catch {
            do throws(DiskError) { try FileSystem.remove(path) } catch { throw .disk(error) }
            throw error
        }
    }

    /// LMDB writes the copy into a pipe on a thread of its own, while this thread reads it.
    private func copyPages(
        to path: String
    ) throws(SnapshotError) -> (bytes: Int, sha256: [UInt8]) {
        let failure = SharedError()
        let result: (Int, [UInt8])
        do {
            let (reading, writing) = try File.pipe()
            let source = File(adopting: reading, path: "pipe")
            let sink = PipeEnd(File(adopting: writing, path: "pipe"))
            let copier = try BlockingThread(named: "roost-snapshot") { [environment] in
                let end = sink.take()
                do throws(LMDBError) {
                    try environment.copy(to: end.descriptor, compact: true)
                } catch { failure.set(error) }
                extendLifetime(end)
            }
            defer { copier.join() }
            result = try Self.drain(consume source, to: path, bytesPerSecondMax)
        } catch {
            // The copying thread fails too, since its pipe is closed.
            throw .disk(error)
        }
        if let error = failure.get() { throw .copy(error) }
        return result
    }

    /// Hashes, writes and syncs what arrives in the pipe, at a limited rate.
    private static func drain(
        _ source: consuming File,
        to path: String,
        _ bytesPerSecondMax: Int?
    ) throws(DiskError) -> (Int, [UInt8]) {
        let target = try File(path, .replace)
        var hash = SHA256()
        var piece = [UInt8](repeating: 0, count: pieceBytes)
        var offset = 0
        var synced = 0
        let limiter = RateLimiter(bytesPerSecondMax)
        while true {
            let count = try source.readSome(into: &piece)
            if count == 0 { break }
            hash.update(data: piece[..<count])
            try target.write(piece.rawSpan.extracting(first: count), at: offset)
            offset += count
            if offset - synced >= syncBytes {
                try target.syncData()
                synced = offset
            }
            limiter.wait(at: offset)
        }
        try target.sync()
        return (offset, Array(hash.finalize()))
    }
}

/// Passes the copying thread's error to the thread that reads the pipe.
private final class SharedError: Sendable {
    private let error = Mutex<LMDBError?>(nil)

    func set(_ value: LMDBError) { error.withLock { $0 = value } }
    func get() -> LMDBError? { error.withLock { $0 } }
}

/// Passes the pipe's writing end to the copying thread, which closes it.
private final class PipeEnd: Sendable {
    private let file: Mutex<File?>

    init(_ file: consuming sending File) {
        self.file = Mutex(consume file)
    }

    func take() -> File {
        let taken = file.withLock { $0.take() }
        guard let taken else { preconditionFailure("the pipe's end was taken before") }
        return taken
    }
}
