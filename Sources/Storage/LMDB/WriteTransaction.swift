internal import Bytes
internal import CLMDB
internal import Glibc
internal import Synchronization

/// The write transaction of an environment; there is one at a time. `commit` ends it; dropping the
/// value rolls it back. It must begin and end on the same thread, since it holds a mutex.
///
/// In the environment of a `Checkpointer` it writes to the buffer, and only reads the file.
///
/// After an error from any call it can only be rolled back.
@safe
public struct WriteTransaction: ~Copyable {
    let handle: OpaquePointer
    /// Keeps the environment open.
    public let environment: Environment
    /// Whether LMDB has freed the handle.
    private var isFinished = false
    /// The rows that this transaction has noted for each copy that is under way.
    private var drafts: [JournalDraft]
    /// The write to the buffer; nil if the transaction writes to the file.
    private let buffered: BufferedWrite?
    package private(set) var hasSavepoint = false
    /// The rows of a file before each write since the savepoint. A buffer needs no such copies.
    private var replacedRows: [(table: Table, key: [UInt8], value: [UInt8]?)] = []

    /// Waits until no other write transaction is open.
    public init(_ environment: Environment) throws(LMDBError) {
        if let buffer = environment.buffer {
            let buffered = buffer.begin()
            unsafe handle = buffered.fileHandle
            self.buffered = buffered
        } else {
            unsafe handle = try Self.begin(environment)
            buffered = nil
        }
        self.environment = environment
        drafts = environment.journals.withLock { $0 }.compactMap { $0.makeDraft() }
    }

    private static func begin(_ environment: Environment) throws(LMDBError) -> OpaquePointer {
        environment.lockFile?.waitUntilWritable()
        var begun: OpaquePointer?
        try check(unsafe mdb_txn_begin(environment.handle, nil, 0, &begun), .begin)
        guard let handle = unsafe begun else { throw .other(.begin, code: 0) }
        environment.beginTallyOfWrite()
        return unsafe handle
    }

    deinit {
        if let buffered {
            buffered.end()
        } else if !isFinished {
            environment.lockFile?.waitUntilWritable()
            unsafe mdb_txn_abort(handle)
        }
    }

    /// Commits all changes atomically; durable unless the environment is unsynced or buffered.
    public consuming func commit() throws(LMDBError) {
        for draft in drafts { draft.journal.add(draft, in: environment) }
        if let buffered { return buffered.commit() }
        isFinished = true
        environment.lockFile?.waitUntilWritable()
        errno = 0
        let code = unsafe mdb_txn_commit(handle)
        environment.commitCount.increment()
        try checkWrite(code, .commit)
        environment.commitTally()
    }

    /// If the transaction has added an overflow file, flushes and verifies all of them, and ends
    /// the process at a failure. `commit` does that too; call this to announce a result before it.
    package func verifyOverflow() { buffered?.verifyOverflow() }

    /// Ends the process if an overflow file has lost a page. Call this before reporting an error:
    /// a page that is lost while a row is decoded makes a sound state look damaged.
    package func verifyOverflowAfterError() { buffered?.verifyOverflowAfterError() }

    /// Rolls back, like dropping the value.
    public consuming func abort() {}

    /// Stores `value` under `key`, replacing an older one. With `append`, `key` must be above all
    /// others, and pages are filled completely.
    public mutating func put(
        _ key: RawSpan,
        _ value: RawSpan,
        in table: Table,
        append: Bool = false
    ) throws(LMDBError) {
        try note(key, in: table)
        if let buffered { return try buffered.put(key, value, in: table) }
        try keepForRollback(key, in: table)
        try putInFile(key, value, in: table, append: append)
    }

    /// Stores a row whose key is above all others, which is quicker than `put`.
    /// - Parameter fillsPages: otherwise LMDB leaves room for one row in each page.
    package mutating func putLast(
        _ key: RawSpan,
        _ value: RawSpan,
        in table: Table,
        fillsPages: Bool
    ) throws(LMDBError) {
        precondition(buffered == nil, "a buffer has no pages to fill")
        try note(key, in: table)
        tally(adding: key, value)
        if isSealed(table) { return try write(key, value, in: table, append: fillsPages) }
        try putAtEnd(key, value, in: table, append: fillsPages)
    }

    @inline(never)
    private func putInFile(_ key: RawSpan, _ value: RawSpan, in table: Table, append: Bool)
        throws(LMDBError)
    {
        if !append { try tally(removing: key, in: table) }
        tally(adding: key, value)
        if append, !isSealed(table) { return try putAtEnd(key, value, in: table, append: true) }
        try write(key, value, in: table, append: append)
    }

    private func isSealed(_ table: Table) -> Bool { environment.isSealed && table.salt != 0 }

    private func write(_ key: RawSpan, _ value: RawSpan, in table: Table, append: Bool)
        throws(LMDBError)
    {
        var writer = try writer(of: table, isSealed: environment.isSealed)
        try writer.seek(key)
        try writer.put(key, value, append: append)
    }

    /// No split fails at the end of a table, so this needs no `TableWriter`.
    private func putAtEnd(_ key: RawSpan, _ value: RawSpan, in table: Table, append: Bool)
        throws(LMDBError)
    {
        let flags = append ? UInt32(MDB_APPEND) : 0
        errno = 0
        let code = unsafe key.withUnsafeBytes { keyBytes in
            unsafe value.withUnsafeBytes { valueBytes in
                var rawKey = unsafe MDB_val(keyBytes)
                var rawValue = unsafe MDB_val(valueBytes)
                return unsafe mdb_put(handle, table.handle, &rawKey, &rawValue, flags)
            }
        }
        try checkPut(code, key)
    }

    /// Stores a value of `byteCount` bytes under `key`; `fill` writes it directly into the page,
    /// which is not zeroed before.
    public mutating func put(
        _ key: RawSpan,
        reserving byteCount: Int,
        in table: Table,
        append: Bool = false,
        fill: (inout MutableRawSpan) -> Void
    ) throws(LMDBError) {
        precondition(buffered == nil, "a buffer has no pages to write into")
        precondition(!isSealed(table), "a seal is computed before its value is stored")
        try note(key, in: table)
        if !append {
            try tally(removing: key, in: table)
            var writer = try unsafe TableWriter(handle, table, pageBytes: environment.pageBytes)
            _ = try writer.seek(atOrAfter: key)
            try writer.makeRoom(for: key, valueBytes: byteCount)
        }
        errno = 0
        let flags = UInt32(MDB_RESERVE) | (append ? UInt32(MDB_APPEND) : 0)
        var place = unsafe MDB_val(mv_size: byteCount, mv_data: nil)
        let code = unsafe key.withUnsafeBytes { keyBytes in
            var rawKey = unsafe MDB_val(keyBytes)
            return unsafe mdb_put(handle, table.handle, &rawKey, &place, flags)
        }
        try checkPut(code, key)
        guard let start = unsafe place.mv_data else { return }
        var span = unsafe MutableRawSpan(_unsafeStart: start, byteCount: byteCount)
        fill(&span)
        tally(adding: key, span.bytes)
    }

    /// Stores a value of `byteCount` zeros.
    public mutating func put(
        _ key: RawSpan,
        zeros byteCount: Int,
        in table: Table
    ) throws(LMDBError) {
        try put(key, reserving: byteCount, in: table) { span in
            unsafe span.withUnsafeMutableBytes { bytes in
                if let start = bytes.baseAddress { unsafe memset(start, 0, bytes.count) }
            }
        }
    }

    /// Removes `key`.
    /// - Parameter isKnownToExist: spares a buffer the lookup in the file, which may read the disk.
    /// - Returns: whether it existed.
    @discardableResult
    public mutating func delete(_ key: RawSpan, in table: Table, isKnownToExist: Bool = false)
        throws(LMDBError) -> Bool
    {
        try note(key, in: table)
        if let buffered {
            return try buffered.delete(key, in: table, isKnownToExist: isKnownToExist)
        }
        try keepForRollback(key, in: table)
        return try deleteInFile(key, in: table)
    }

    @inline(never)
    private func deleteInFile(_ key: RawSpan, in table: Table) throws(LMDBError) -> Bool {
        guard key.byteCount > 0 else { throw .badKeySize(bytes: 0) }
        try tally(removing: key, in: table)
        var writer = try writer(of: table, isSealed: environment.isSealed)
        try writer.seek(key)
        try writer.delete(key)
        return writer.isOnRow
    }

    func writer(of table: Table, isSealed: Bool) throws(LMDBError) -> RowWriter {
        try unsafe RowWriter(handle, table, isSealed: isSealed, pageBytes: environment.pageBytes)
    }

    /// Removes every record of `table`; the table stays.
    public mutating func removeAll(in table: Table) throws(LMDBError) {
        precondition(!hasSavepoint, "emptying a table cannot be rolled back")
        for place in drafts.indices { drafts[place].overflow() }
        if let buffered { return try buffered.removeAll(in: table) }
        try tally(emptying: table)
        try check(unsafe mdb_drop(handle, table.handle, 0), .drop)
    }

    /// Removes `table` from the file.
    mutating func remove(_ table: Table) throws(LMDBError) {
        precondition(buffered == nil, "only a file has tables of its own")
        for place in drafts.indices { drafts[place].overflow() }
        try check(unsafe mdb_drop(handle, table.handle, 1), .drop)
    }

    /// Tells the journals of a row that is about to change.
    @inline(__always)
    mutating func note(_ key: RawSpan, in table: Table) throws(LMDBError) {
        if !drafts.isEmpty { try noteInDrafts(key, in: table) }
    }

    private mutating func noteInDrafts(_ key: RawSpan, in table: Table) throws(LMDBError) {
        var noting: [JournalDraft] = []
        swap(&noting, &drafts)
        defer { drafts = noting }
        for place in noting.indices { try noting[place].note(key, in: table, reader: reader) }
    }

    private func checkPut(_ code: Int32, _ key: RawSpan) throws(LMDBError) {
        if code == MDB_BAD_VALSIZE { throw .badKeySize(bytes: key.byteCount) }
        try checkWrite(code, .put)
    }
}

// MARK: - Savepoints

extension WriteTransaction {
    /// Marks a point to which `put(_:_:in:append:)` and `delete` can be rolled back.
    package mutating func beginSavepoint() {
        precondition(!hasSavepoint, "a transaction has one savepoint at a time")
        hasSavepoint = true
        buffered?.beginSavepoint()
    }

    /// Keeps the changes since the savepoint.
    package mutating func releaseSavepoint() {
        precondition(hasSavepoint, "a savepoint ends once")
        (hasSavepoint, replacedRows) = (false, [])
        buffered?.releaseSavepoint()
    }

    package mutating func rollBackToSavepoint() throws(LMDBError) {
        precondition(hasSavepoint, "a savepoint ends once")
        hasSavepoint = false
        buffered?.rollBackToSavepoint()
        while let (table, key, value) = replacedRows.popLast() {
            if let value {
                try put(key.rawSpan, value.rawSpan, in: table)
            } else {
                try delete(key.rawSpan, in: table)
            }
        }
    }

    @inline(never)
    private mutating func keepForRollback(_ key: RawSpan, in table: Table) throws(LMDBError) {
        guard hasSavepoint else { return }
        var old: [UInt8]?
        if let value = try get(key, in: table) { old = value.copiedBytes() }
        replacedRows.append((table, key.copiedBytes(), old))
    }
}

extension WriteTransaction {
    /// The number under which this transaction will commit.
    public var id: UInt64 { buffered?.id ?? UInt64(unsafe mdb_txn_id(handle)) }

    public var reader: Reader {
        @_lifetime(borrow self)
        get {
            let layers = buffered?.layers ?? Layers()
            return unsafe Reader(handle, layers: layers, isSealed: environment.isSealed, of: self)
        }
    }

    /// The value of `key`, in place; nil if there is none.
    @_lifetime(borrow self)
    public borrowing func get(_ key: RawSpan, in table: Table) throws(LMDBError) -> RawSpan? {
        try reader.get(key, in: table)
    }
}
