internal import CLMDB
internal import Synchronization

/// Reads one view. Keep one per owner and `renew` it, which needs no allocation. While it is
/// active, pages of its view cannot be reused, so hold it no longer than one response.
///
/// In a buffered environment it borrows the buffer's view of the file. Opening a view of its own
/// would write to LMDB's mapped lock file, and wait for as long as that file system is frozen.
///
/// `@unchecked Sendable`: the environment is `MDB_NOTLS`, so a read transaction is bound to its
/// handle and not to a thread, and the value is unique (`~Copyable`), so only one thread at a time
/// uses it. `layers` point to constant memory that `version` holds.
@safe
public struct ReadTransaction: ~Copyable, @unchecked Sendable {
    private(set) var handle: OpaquePointer
    /// Keeps the environment open.
    public let environment: Environment
    /// Whether it holds a view.
    public private(set) var isActive = true
    /// False if the handle is borrowed, or LMDB has freed it.
    private var ownsHandle: Bool
    /// The owner of a borrowed handle.
    private var fileView: HeldView?
    /// The overlay's rows as of the view.
    private var version: BufferVersion?
    private(set) var layers: Layers

    /// Opens the newest view.
    public init(_ environment: Environment) throws(LMDBError) {
        let shared = environment.buffer?.newestView
        let handle: OpaquePointer
        var version = shared?.version
        if let shared {
            unsafe handle = shared.file.transaction.handle
        } else {
            environment.lockFile?.waitUntilWritable()
            unsafe handle = try Self.makeHandle(environment)
            do throws(LMDBError) { version = try unsafe Self.openNewest(handle, environment) } catch
            {
                unsafe mdb_txn_abort(handle)
                throw error
            }
        }
        unsafe self.handle = handle
        self.environment = environment
        self.version = version
        ownsHandle = shared == nil
        fileView = shared?.file
        layers = version?.layers ?? Layers()
    }

    /// Takes a reader slot, without a view.
    private static func makeHandle(_ environment: Environment) throws(LMDBError) -> OpaquePointer {
        var begun: OpaquePointer?
        let flags = UInt32(MDB_RDONLY)
        let code = Environment.outlastingFailedCommit {
            unsafe mdb_txn_begin(environment.handle, nil, flags, &begun)
        }
        try check(code, .begin)
        guard let handle = unsafe begun else { throw .other(.begin, code: 0) }
        unsafe mdb_txn_reset(handle)
        return unsafe handle
    }

    deinit {
        if ownsHandle {
            environment.lockFile?.waitUntilWritable()
            unsafe mdb_txn_abort(handle)
        }
    }

    /// Releases the view and keeps the reader slot.
    public mutating func reset() {
        guard isActive else { return }
        if ownsHandle {
            environment.lockFile?.waitUntilWritable()
            unsafe mdb_txn_reset(handle)
        }
        (isActive, version, fileView) = (false, nil, nil)
    }

    /// Changes to the newest view.
    public mutating func renew() throws(LMDBError) {
        reset()
        if let shared = environment.buffer?.newestView {
            unsafe handle = shared.file.transaction.handle
            (version, fileView) = (shared.version, shared.file)
        } else {
            environment.lockFile?.waitUntilWritable()
            version = try unsafe Self.openNewest(handle, environment)
        }
        layers = version?.layers ?? Layers()
        isActive = true
    }

    /// Opens the newest view of the file, with a handle that was reset.
    /// - Returns: the runs of that view, if the environment shows them.
    private static func openNewest(
        _ handle: OpaquePointer,
        _ environment: Environment
    ) throws(LMDBError) -> BufferVersion? {
        for attempt in 0..<renewalsMax {
            if attempt > 0 { unsafe mdb_txn_reset(handle) }
            let commitCount = environment.commitCount.value
            try check(Environment.outlastingFailedCommit { unsafe mdb_txn_renew(handle) }, .renew)
            if try unsafe isWhole(handle, environment, commitCountBefore: commitCount) { break }
        }
        guard case .runs(let table, let options) = environment.overlay else { return nil }
        let file = unsafe Reader(handle, layers: Layers(), isSealed: false, of: environment)
        return try table.version(file, id: UInt64(unsafe mdb_txn_id(handle)), options: options)
    }

    /// Whether the view is consistent. LMDB reads the newest transaction's number, then its meta
    /// page, which the second commit after it overwrites: the data would be too new, or torn. If no
    /// commit has ended meanwhile, the overwriting one has not begun.
    private static func isWhole(
        _ handle: OpaquePointer,
        _ environment: Environment,
        commitCountBefore: UInt64
    ) throws(LMDBError) -> Bool {
        atomicMemoryFence(ordering: .acquiring)
        guard environment.isReadOnly else {
            return environment.commitCount.value == commitCountBefore
        }
        // Another process may commit, so ask the meta page. That can mean waiting for the writer's
        // flush, which is acceptable only for a tool.
        return try UInt64(unsafe mdb_txn_id(handle)) == environment.information().lastTransaction
    }

    /// The limit of attempts in `openNewest`. It is reached only if another process stalls or dies
    /// between the two steps that make its commit visible. No later commit has begun then.
    private static let renewalsMax = 100_000

    /// Commits the transaction, which makes table handles opened in it valid for others.
    consuming func finishKeepingTables() throws(LMDBError) {
        precondition(ownsHandle, "a buffered environment opens no tables")
        ownsHandle = false
        environment.lockFile?.waitUntilWritable()
        try check(unsafe mdb_txn_commit(handle), .table)
    }
}

extension ReadTransaction {
    /// The number of the transaction that committed the view.
    public var id: UInt64 { version?.id ?? UInt64(unsafe mdb_txn_id(handle)) }

    public var reader: Reader {
        @_lifetime(borrow self)
        get {
            precondition(isActive, "read through a transaction that was reset")
            return unsafe Reader(handle, layers: layers, isSealed: environment.isSealed, of: self)
        }
    }

    /// The value of `key`, in place; nil if there is none.
    @_lifetime(borrow self)
    public borrowing func get(_ key: RawSpan, in table: Table) throws(LMDBError) -> RawSpan? {
        try reader.get(key, in: table)
    }

    /// Returns a cursor that is not on a record yet.
    @_lifetime(borrow self)
    public borrowing func cursor(in table: Table) throws(LMDBError) -> Cursor {
        try reader.cursor(in: table)
    }
}
