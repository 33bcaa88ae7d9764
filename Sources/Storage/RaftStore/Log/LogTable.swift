internal import Bytes
internal import LMDB
internal import Platform
internal import Synchronization

/// The log's table in LMDB: the records that change rarely, and the slots of the segments. Each
/// change is one durable transaction of LMDB.
final class LogTable: Sendable {
    private struct Handles {
        let environment: Environment
        let table: Table

        init(_ environment: Environment) throws(LMDBError) {
            self.environment = environment
            try environment.clearStaleReaders()
            table = try environment.mainTable()
        }
    }

    private struct State {
        /// The open environment. It is dropped after a commit that found the disk full: if the meta
        /// page failed, LMDB refuses all transactions until it is opened again
        /// (`mdb_env_write_meta`).
        var handles: Handles?
        /// The number of the last committed transaction.
        var transaction: UInt64
    }

    private let state: Mutex<State>
    private let open: @Sendable () throws(StoreError) -> Environment
    let path: String

    init(
        path: String,
        open: @escaping @Sendable () throws(StoreError) -> Environment
    ) throws(StoreError) {
        self.open = open
        self.path = path
        let environment = try open()
        let first: State
        do {
            let last = try environment.information().lastTransaction
            first = State(handles: try Handles(environment), transaction: last)
        } catch { throw StoreError(error, path) }
        state = Mutex(first)
    }

    /// Stores the records that differ from `old`, and removes those that are missing.
    func store(_ records: StateRecords, replacing old: StateRecords) throws(StoreError) {
        try change { transaction, table throws(LMDBError) in
            for record in records.all where old[record.key] != record {
                try transaction.put(record.key.rawSpan, record.value.rawSpan, in: table)
            }
            for record in old.all where records[record.key] == nil {
                try transaction.delete(record.key.rawSpan, in: table)
            }
        }
    }

    /// Adds a slot, written with zeros, that takes `byteCount` bytes of the file.
    func addSlot(_ key: UInt32, _ byteCount: Int) throws(StoreError) -> Slot {
        try change { transaction, table throws(LMDBError) in
            // The value and LMDB's page header together fill whole pages.
            let valueBytes = byteCount - PageBytes.headerBytes
            try transaction.put(StoreKey.slot(key).rawSpan, zeros: valueBytes, in: table)
        }
        return try slot(key)
    }

    private func slot(_ key: UInt32) throws(StoreError) -> Slot {
        try withHandles { handles, _ in
            let transaction = try ReadTransaction(handles.environment)
            let stored = StoreKey.slot(key)
            let found = try transaction.reader.place(of: stored.rawSpan, in: handles.table)
            guard let found else { throw StoreError.database("\(path): slot \(key) is missing") }
            return Slot(key: key, place: found.offset, byteCount: found.byteCount)
        }
    }

    private func change(
        _ body: (inout WriteTransaction, Table) throws(LMDBError) -> Void
    ) throws(StoreError) {
        try withHandles { handles, last in
            var transaction = try WriteTransaction(handles.environment)
            guard transaction.id == last + 1 else {
                // The page cache shows a failed commit, which the disk may lack.
                throw StoreError.fsyncFailed(path: path, reason: "no space left on the device")
            }
            try body(&transaction, handles.table)
            try FirstFormat.seal(&transaction, handles.table)
            try transaction.commit()
            last += 1
        }
    }

    /// Syncs the old meta page, which LMDB restores only in the page cache after a failed commit.
    /// The failed page may be on the disk, and refer to pages that the next commit overwrites.
    private func settleFailedCommit() throws(StoreError) {
        do throws(DiskError) { try File(path, .readWrite).syncData() } catch {
            throw .fsyncFailed(path: path, reason: error.description)
        }
    }

    private func withHandles<Result: Sendable>(
        _ body: (Handles, _ lastTransaction: inout UInt64) throws -> Result
    ) throws(StoreError) -> Result {
        try state.withLock { state throws(StoreError) in
            do {
                let handles = try state.handles ?? Handles(open())
                state.handles = handles
                return try body(handles, &state.transaction)
            } catch let error as LMDBError {
                if error == .diskFull(.commit) {
                    state.handles = nil
                    try settleFailedCommit()
                }
                throw StoreError(error, path)
            } catch let error as StoreError {
                throw error
            } catch { throw .database("\(path): \(error)") }
        }
    }
}

/// What a log's table holds, read page by page without LMDB, which relies on intact pages.
struct LogTableContents {
    let meta: MetaPage
    private(set) var records = StateRecords()
    private(set) var slots: [Slot] = []
    private(set) var damage: [Damage] = []

    /// Reads the table as of the newest commit, and throws at any damage.
    static func read(_ path: String) throws(StoreError) -> LogTableContents {
        let (metas, torn) = try PageFile.metas(path)
        guard let newest = metas.first, torn.isEmpty else { throw .damaged(path: path, torn) }
        let found = LogTableContents(path, newest)
        guard found.damage.isEmpty else { throw .damaged(path: path, found.damage) }
        let fileBytes: Int
        do { fileBytes = try FileSystem.status(path).size } catch { throw StoreError(error) }
        if let cut = found.slots.first(where: { $0.end > fileBytes }) {
            throw .damaged(path: path, [Damage(.page, "slot \(cut.key) ends beyond the file")])
        }
        if let flaw = Slot.flaw(of: found.slots) {
            throw .damaged(path: path, [Damage(.page, flaw)])
        }
        return found
    }

    /// Checks what LMDB relies on when it writes: by a damaged free list it would overwrite slots.
    func checkPages(of path: String) throws(StoreError) {
        guard try meta.fits(path) else {
            throw .damaged(path: path, [Damage(.meta, "the last page is beyond the file")])
        }
        let file: PageFile
        do { file = try PageFile(path) } catch { throw StoreError(error) }
        var walk = PageWalk(file, meta)
        walk.readsLongValues = false
        do throws(Damage) { try walk.run { _, _ in } } catch { throw .damaged(path: path, [error]) }
    }

    /// - Parameter meta: the commit to read.
    init(_ path: String, _ meta: MetaPage) {
        self.meta = meta
        var records = StateRecords()
        var slots: [Slot] = []
        var damage: [Damage] = []
        do throws(Damage) {
            var scan = try TreeScan(path, meta)
            scan.scan(from: []) { key, value in
                guard key[byte: 0] != StoreKey.logTag else { return false }
                do throws(Damage) { _ = try StateRecord.open(value, under: key) } catch {
                    damage.append(error)
                }
                records.set(key.copiedBytes(), value.copiedBytes())
                return true
            } run: { key, offset, byteCount in
                guard let number = StoreKey.slot(key) else { return true }
                slots.append(Slot(key: number, place: offset, byteCount: byteCount))
                return true
            } lost: { found, _ in
                damage.append(found)
                return true
            }
        } catch { damage.append(error) }
        self.records = records
        self.slots = slots
        self.damage = damage
    }
}
