package import Bytes
internal import Glibc
internal import LMDB
internal import Platform
package import Raft

/// The files `trust` and `sums`, which a clean stop writes after it has merged all runs.
///
/// `trust` is an `IntegrityMarker` with the boot ID "none". Versions up to 0.12 rebuild the state
/// unless it says "clean". `sums` replaces the checkpoint record, which the stop removes:
///
///     | version 1 | the file's last transaction 8 | RowSums | XXH64 of all that 8 |
struct ClosingMarker {
    enum Reading {
        case closed, open
        case leftOpenByOlderVersion
        /// The marker is missing or unreadable.
        case unknown
    }

    private static let bootID = "none"
    private static let version: UInt8 = 1
    let directory: String

    private var trust: IntegrityMarker {
        IntegrityMarker(directory: directory, bootID: Self.bootID)
    }
    private var sumsPath: String { "\(directory)/sums" }

    /// Whether an older version was the last to use the state.
    var isOfOlderVersion: Bool {
        get throws(StoreError) { try trust.writersBootID().map { $0 != Self.bootID } ?? false }
    }

    func read() throws(StoreError) -> Reading {
        guard let bootID = try trust.writersBootID() else { return .unknown }
        if try trust.read().state == .clean { return .closed }
        return bootID == Self.bootID ? .open : .leftOpenByOlderVersion
    }

    /// Marks the state as open. Call this after the state file has a checkpoint record, and before
    /// the first run is saved to it.
    func markOpen() throws(StoreError) {
        if try isOfOlderVersion { try AppliedMarker.remove(directory: directory) }
        try trust.markOpen()
        try removeSums()
    }

    func markClosed() throws(StoreError) { try trust.markClean() }

    /// When running as root, gives the marker and lock files to the owner of the state file, who
    /// could not read them otherwise.
    func returnToOwner() throws(StoreError) {
        guard geteuid() == 0 else { return }
        do throws(DiskError) {
            let status = try FileSystem.status(StateFile.path(in: directory))
            for path in [sumsPath, "\(directory)/trust", "\(directory)/lock.mdb"]
            where FileSystem.exists(path) {
                try File(path, .readOnly).takeAccess(of: status)
            }
        } catch { throw StoreError(error) }
    }

    /// Reads the file `sums`; nil if it is missing or damaged, or if an older version has used the
    /// state since.
    func storedSums() throws(StoreError) -> (sums: RowSums, transaction: UInt64)? {
        guard try !isOfOlderVersion, let body = try ChecksummedFile.read(sumsPath) else {
            return nil
        }
        var reader = SpanReader(body.rawSpan)
        do throws(BytesError) {
            guard try reader.integer(as: UInt8.self) == Self.version else { return nil }
            let transaction = try reader.integer(as: UInt64.self)
            return (try RowSums(from: &reader), transaction)
        } catch { return nil }
    }

    /// The sums for a file without a checkpoint record. The file may be one transaction ahead of
    /// them: a start creates the record's table in a transaction of its own, which changes no row.
    /// - Throws: `damaged` if they are of another file.
    func sums(ofTransaction transaction: UInt64) throws(StoreError) -> RowSums? {
        guard let stored = try storedSums() else { return nil }
        guard stored.transaction == transaction || stored.transaction &+ 1 == transaction else {
            let damage = Damage(.meta, "the file is not the one that the last clean stop left")
            throw .damaged(path: StateFile.path(in: directory), [damage])
        }
        return stored.sums
    }

    func write(_ sums: RowSums, ofTransaction transaction: UInt64) throws(StoreError) {
        var body = ByteWriter(reserving: 512)
        body.integer(Self.version)
        body.integer(transaction)
        sums.encode(into: &body)
        do {
            try FileSystem.replace(sumsPath, with: ChecksummedFile.sealed(body), in: directory)
        } catch {
            throw StoreError(error)
        }
    }

    func removeSums() throws(StoreError) {
        do { try FileSystem.remove(sumsPath) } catch { throw StoreError(error) }
    }
}

/// An empty file that makes the next start verify the whole state or log from the disk. A process
/// creates it when it finds damage, and the state's also when it fails to flush that, or crashes.
package struct SuspectMarker: Sendable {
    private let directory: String

    /// - Parameter directory: the directory of the state or the log.
    package init(directory: String) { self.directory = directory }

    package var path: String { "\(directory)/suspect" }
    package var exists: Bool { FileSystem.exists(path) }

    /// Creates the marker without a flush: after a power failure the damage is found again.
    package func write() throws(StoreError) {
        do { _ = try File(path, .create) } catch { throw StoreError(error) }
    }

    func remove() throws(StoreError) {
        do { try FileSystem.remove(path) } catch { throw StoreError(error) }
    }
}

/// Records the last applied entry, which reaches the state file only at the next checkpoint.
/// That entry was committed and on this node's disk, so at startup the node replays the log up to
/// it without a leader, and refuses a log that ends before it.
///
/// The file `applied` is overwritten after each batch and never flushed, so a power failure may
/// leave an earlier entry, or none.
///
///     | index 8 | term 8 | the summary's row, for tools | XXH64 of all that 8 |
package final class AppliedMarker {
    package struct Contents: Sendable {
        package let position: AppliedPosition
        package let summary: [UInt8]
    }

    private let file: File
    private var last: LogIndex
    private var buffer = ByteWriter(reserving: 256)

    private static func path(in directory: String) -> String { "\(directory)/applied" }

    /// - Parameter directory: the state's directory.
    package init(directory: String) throws(StoreError) {
        let last = try Self.read(directory: directory)?.position.index ?? .zero
        let file: File
        do { file = try File(Self.path(in: directory), .create) } catch { throw StoreError(error) }
        self.file = file
        self.last = last
    }

    /// Reads the marker; nil if it is missing or damaged, or if an older version has used the state
    /// since.
    package static func read(directory: String) throws(StoreError) -> Contents? {
        guard try !ClosingMarker(directory: directory).isOfOlderVersion else { return nil }
        guard let body = try ChecksummedFile.read(path(in: directory)), body.count >= 16 else {
            return nil
        }
        let (index, term) = (body.rawSpan[word: 0], body.rawSpan[word: 8])
        return Contents(
            position: AppliedPosition(index: LogIndex(index), term: Term(term), mayBeTorn: false),
            summary: Array(body.dropFirst(16))
        )
    }

    /// Durable when it returns.
    package static func remove(directory: String) throws(StoreError) {
        do throws(DiskError) {
            if try FileSystem.remove(path(in: directory)) {
                try FileSystem.syncDirectory(directory)
            }
        } catch { throw StoreError(error) }
    }

    /// Records a newly applied entry. Older indexes, as in a replay, and a full disk are ignored.
    /// - Parameter summary: appends the encoded `StateSummary`, which never gets shorter.
    package func advance(
        to index: LogIndex,
        term: Term,
        summary: (inout ByteWriter) -> Void
    ) throws(StoreError) {
        guard index > last else { return }
        last = index
        buffer.bytes.removeAll(keepingCapacity: true)
        buffer.integer(index.rawValue)
        buffer.integer(term.rawValue)
        summary(&buffer)
        buffer.integer(XXH64.hash(buffer.bytes))
        let bytes = buffer.bytes
        do { try file.write(bytes.rawSpan, at: 0) } catch {
            guard error.isDiskFull else { throw StoreError(error) }
        }
    }
}

/// A small file that ends with the XXH64 of its other bytes.
private enum ChecksummedFile {
    static func sealed(_ body: ByteWriter) -> [UInt8] {
        var whole = body
        whole.integer(XXH64.hash(body.bytes))
        return whole.bytes
    }

    /// Returns the contents without the checksum; nil if the file is missing or damaged.
    static func read(_ path: String) throws(StoreError) -> [UInt8]? {
        let contents: [UInt8]?
        do { contents = try FileSystem.contents(path) } catch { throw StoreError(error) }
        guard let contents, contents.count > 8 else { return nil }
        let body = Array(contents.dropLast(8))
        return XXH64.hash(body) == contents.rawSpan[word: body.count] ? body : nil
    }
}
