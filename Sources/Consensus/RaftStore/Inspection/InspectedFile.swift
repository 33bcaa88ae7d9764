internal import LMDB
internal import Platform

/// Reads the data file of a state or a snapshot.
///
/// The pages are read without LMDB, which would crash on a damaged file. LMDB is used only to stop
/// a running server from reusing pages while they are read. That takes a reader slot in the lock
/// file, the only bytes that inspection changes.
final class InspectedFile {
    let path: String
    /// Nil if no server is running; then no file is opened for writing.
    let environment: Environment?

    private static let attemptsMax = 1_000

    /// - Parameter isServed: whether a server is running that may write to the file.
    init(directory: String, isServed: Bool) throws(StoreError) {
        path = "\(directory)/data.mdb"
        guard isServed else {
            environment = nil
            return
        }
        guard FileSystem.exists("\(directory)/lock.mdb") else {
            throw .system("\(directory): a server is starting; retry")
        }
        var options = EnvironmentOptions()
        options.isReadOnly = true
        options.tablesMax = StateSettings().tablesMax
        // LMDB would take the size that the file records, which is the largest that it ever had.
        if MapSize.limitedBytes != nil { options.mapBytes = try MapSize.choices(at: directory)[0] }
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
            // A commit's meta page is overwritten by the second commit after it. That one has not
            // begun if the held commit is still the newest after its meta page was read.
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

    /// Checks the pages of the newest commit. Without a running server an unreadable meta page is
    /// damage too, since it may be that of the newest commit.
    /// - Returns: the first damage; nil if there is none.
    func verifyPages() throws(StoreError) -> Damage? {
        if environment == nil, let torn = try PageFile.metas(path).damage.first { return torn }
        let held = try hold()
        let file: PageFile
        do { file = try PageFile(path) } catch { throw StoreError(error) }
        guard try held.meta.fits(path) else {
            return Damage(.meta, page: UInt64(held.meta.slot), "last page \(held.meta.lastPage)")
        }
        var walk = PageWalk(file, held.meta)
        do throws(Damage) { try walk.run { _, _ in } } catch { return error }
        return nil
    }

    /// The value of a key in a named table.
    func value(table: String, key: [UInt8]) throws(StoreError) -> [UInt8]? {
        let held = try hold()
        do throws(Damage) {
            var scan = try TreeScan(path, held.meta)
            let name = Array(table.utf8)
            guard let tree = try scan.table(name) else { return nil }
            return try scan.value(key, in: tree)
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
