internal import Bytes
internal import LMDB
internal import Platform

/// Reads the data file of a state or a snapshot.
///
/// The pages are read without LMDB, which would crash on a damaged file. LMDB is used only to stop
/// a running server from reusing pages while they are read. That takes a reader slot in the lock
/// file, the only bytes that inspection changes.
final class InspectedFile {
    let path: String
    /// The environment that pins pages beside a running server. It is nil if no server runs, or if
    /// the mount is read-only; no file is opened for writing then.
    let environment: Environment?
    /// A server is running, and cannot be told to keep the pages that are read.
    private var isUnprotected = false

    private static let attemptsMax = 1_000

    /// - Parameter isServed: whether a server is running that may write to the file.
    init(directory: String, isServed: Bool) throws(StoreError) {
        path = "\(directory)/data.mdb"
        guard isServed else {
            environment = nil
            return
        }
        let hasLockFile: Bool
        do { hasLockFile = try FileSystem.isPresent("\(directory)/lock.mdb") } catch {
            throw StoreError(error)
        }
        guard hasLockFile else { throw .system("\(directory): a server is starting; retry") }
        // On a read-only mount LMDB skips its lock file, and pins no pages (lmdb.h, "Caveats").
        guard !FileSystem.isOnReadOnlyMount("\(directory)/lock.mdb") else {
            (environment, isUnprotected) = (nil, true)
            return
        }
        var options = EnvironmentOptions()
        options.isReadOnly = true
        options.tablesMax = StateSettings.tablesMax
        // By default LMDB maps the largest size ever recorded, which may exceed the memory limit.
        if MapSize.limitedBytes != nil { options.mapBytes = try MapSize.bytes(at: directory) }
        do { environment = try Environment(path: directory, options: options) } catch {
            throw StoreError(error, directory)
        }
    }

    /// A file that nothing writes to, such as a snapshot.
    init(path: String) {
        self.path = path
        environment = nil
    }

    /// Holds the newest commit for reading.
    func hold() throws(StoreError) -> HeldCommit {
        guard let environment else {
            let found = try PageFile.metas(path)
            guard let newest = found.metas.first else {
                throw .damaged(path: path, found.damage)
            }
            return HeldCommit(meta: newest, transaction: nil)
        }
        for _ in 0..<Self.attemptsMax {
            let transaction: ReadTransaction
            do { transaction = try ReadTransaction(environment) } catch {
                throw StoreError(error, path)
            }
            // Commit N + 2 overwrites the meta page of commit N. If N is still the newest at the
            // second read, the first read of its meta page cannot have been torn.
            let first = try PageFile.metas(path).metas
            let second = try PageFile.metas(path).metas
            if let newest = second.first, newest.transaction == transaction.id,
                first.contains(newest)
            {
                return HeldCommit(meta: newest, transaction: transaction)
            }
        }
        throw .database("\(path): too many concurrent commits; retry")
    }

    /// Refuses a file whose pages a server may overwrite while they are read.
    func checkIsProtected() throws(StoreError) {
        guard isUnprotected else { return }
        throw .system(
            "\(path): a server is running, and through a read-only mount its state cannot be held "
                + "still; mount the directory writable, stop the server, or use roost snapshot save"
        )
    }

    /// Checks the pages of the newest commit, and its rows against their sums. Without a running
    /// server an unreadable meta page is damage too, since it may be that of the newest commit.
    /// - Parameter closedSums: the sums that a clean stop has recorded for a transaction.
    /// - Returns: the first damage; nil if there is none.
    func verifyPages(
        closedSums: (UInt64) throws(StoreError) -> RowSums? = { _ in nil }
    ) throws(StoreError) -> Damage? {
        try checkIsProtected()
        do throws(StoreError) {
            if environment == nil { _ = try StateFile.newestMeta(path) }
            let held = try hold()
            var sums = try StateFile.record(at: path, held.meta)?.sums
            if sums == nil { sums = try closedSums(held.meta.transaction) }
            try StateFile.verify(path, held.meta, against: sums ?? RowSums())
            extendLifetime(held)
            return nil
        } catch {
            guard let damage = error.damage.first else { throw error }
            return damage
        }
    }

    /// The value of a key in a named table. If the state has runs, only the summary row is found.
    func value(table: String, key: [UInt8]) throws(StoreError) -> [UInt8]? {
        for _ in 0..<Self.attemptsMax {
            let held = try hold()
            let meta = held.meta
            let found = Result { () throws(StoreError) in try value(table: table, key: key, meta) }
            extendLifetime(held)
            // Even unpinned pages are intact as long as their commit is still the newest.
            if try !isUnprotected ? true : hold().meta == meta { return try found.get() }
        }
        throw .database("\(path): too many concurrent commits; retry")
    }

    private func value(table: String, key: [UInt8], _ meta: MetaPage) throws(StoreError) -> [UInt8]?
    {
        if let record = try StateFile.record(at: path, meta), !record.pieces.isEmpty {
            return record.labelKey == key ? record.labelValue : nil
        }
        var scan = TreeScan(try StateFile.open(path), meta)
        do throws(Damage) {
            for stored in [true, false].map({ StoredTable(table, isSealed: $0) }) {
                guard let tree = try scan.table(Array(stored.storedName.utf8)),
                    let value = try scan.value(key, in: tree)
                else { continue }
                var rows = RowChain(of: stored, beginsAtFirst: false)
                guard rows.take(key.rawSpan, stored: value.rawSpan) != nil else {
                    throw StateFile.wrongSum(of: table)
                }
                return Array(value.dropFirst(rows.sealBytes))
            }
            return nil
        } catch { throw .damaged(path: path, [error]) }
    }
}

/// A commit whose pages are not reused while this value exists.
struct HeldCommit: ~Copyable {
    let meta: MetaPage
    private let transaction: ReadTransaction?

    init(meta: MetaPage, transaction: consuming ReadTransaction?) {
        self.meta = meta
        self.transaction = transaction
    }
}
