internal import CLMDB
internal import Synchronization

/// Reads one snapshot. Keep one per owner and `renew` it, which needs no allocation and no lock.
/// While it is active, pages of its snapshot cannot be reused, so hold it no longer than one
/// response.
///
/// `@unchecked Sendable`: the environment is `MDB_NOTLS`, so a read transaction is bound to its
/// handle and not to a thread, and the value is unique (`~Copyable`), so only one thread at a time
/// uses it.
@safe
public struct ReadTransaction: ~Copyable, @unchecked Sendable {
    let handle: OpaquePointer
    /// Keeps the environment open.
    public let environment: Environment
    /// Whether it holds a snapshot.
    public private(set) var isActive = true
    /// Whether LMDB has freed the handle.
    private var isFinished = false

    /// Opens the newest snapshot.
    public init(_ environment: Environment) throws(LMDBError) {
        var begun: OpaquePointer?
        let flags = UInt32(MDB_RDONLY)
        try check(unsafe mdb_txn_begin(environment.handle, nil, flags, &begun), .begin)
        guard let handle = unsafe begun else { throw .other(.begin, code: 0) }
        do throws(LMDBError) { try unsafe Self.renewUntilWhole(handle, environment) } catch {
            unsafe mdb_txn_abort(handle)
            throw error
        }
        unsafe self.handle = handle
        self.environment = environment
    }

    deinit {
        if !isFinished { unsafe mdb_txn_abort(handle) }
    }

    /// Releases the snapshot and keeps the reader slot.
    public mutating func reset() {
        guard isActive else { return }
        unsafe mdb_txn_reset(handle)
        isActive = false
    }

    /// Changes to the newest snapshot.
    public mutating func renew() throws(LMDBError) {
        reset()
        try check(unsafe mdb_txn_renew(handle), .renew)
        isActive = true
        try unsafe Self.renewUntilWhole(handle, environment)
    }

    /// LMDB takes the newest transaction's number first, and then what its meta page says. The
    /// second commit after it overwrites that page: the data would be newer than the number, or
    /// torn. If no commit is newer afterwards, the one that overwrites has not begun.
    private static func renewUntilWhole(
        _ handle: OpaquePointer,
        _ environment: Environment
    ) throws(LMDBError) {
        for _ in 0..<renewalsMax {
            atomicMemoryFence(ordering: .acquiring)
            let newest = try environment.information().lastTransaction
            guard UInt64(unsafe mdb_txn_id(handle)) != newest else { return }
            unsafe mdb_txn_reset(handle)
            try check(unsafe mdb_txn_renew(handle), .renew)
        }
    }

    /// Reached only if a process died between the two steps by which it made a commit visible.
    private static let renewalsMax = 100_000

    /// Commits the transaction, which makes table handles opened in it valid for others.
    consuming func finishKeepingTables() throws(LMDBError) {
        isFinished = true
        try check(unsafe mdb_txn_commit(handle), .table)
    }
}

extension ReadTransaction: Readable {
    public var reader: Reader {
        @_lifetime(borrow self)
        get {
            precondition(isActive, "read through a transaction that was reset")
            return unsafe Reader(handle, of: self)
        }
    }
}
