internal import Bytes
internal import CLMDB
internal import Glibc
internal import Synchronization

/// How an environment is opened.
public struct EnvironmentOptions: Hashable, Sendable {
    /// The size of the map, which limits the data file. With 0 the size stored in the file is used.
    public var mapBytes: Int = 0
    /// Limit of named tables; 0 if only the main table is used.
    public var tablesMax: Int = 0
    /// Limit of concurrent read transactions, of all processes.
    public var readersMax: Int = 126
    /// Commits do not sync; call `sync`.
    public var isUnsynced = false
    public var isReadOnly = false
    /// Whether to use no lock file. The caller then guarantees that there is no writer.
    public var isUnlocked = false
    /// `path` is the data file itself; the lock file is beside it.
    public var isSingleFile = false
    /// Permission bits of created files.
    public var mode: UInt32 = 0o600

    public init() {}

    var flags: UInt32 {
        var flags = UInt32(MDB_NOTLS)
        if isUnsynced { flags |= UInt32(MDB_NOSYNC) }
        if isReadOnly { flags |= UInt32(MDB_RDONLY) }
        if isUnlocked { flags |= UInt32(MDB_NOLOCK) }
        if isSingleFile { flags |= UInt32(MDB_NOSUBDIR) }
        return flags
    }
}

/// An open LMDB environment. A process must not open the same one twice at the same time.
///
/// It closes with its last reference; every transaction holds one. An environment with an `Overlay`
/// shares the handle of a plain one, and shows newer rows above that one's.
///
/// `@unchecked Sendable`: the handle is constant, and LMDB's calls on an
/// `MDB_env` are safe from any thread. (Flags and map size are only set before it is shared;
/// `resizeMap` demands that no transaction runs.)
@safe
public final class Environment: @unchecked Sendable {
    let handle: OpaquePointer
    /// The file's page size. It comes from the machine that created the file, and may differ from
    /// this machine's.
    public let pageBytes: Int
    let overlay: Overlay?
    /// The plain environment below the overlay.
    let file: Environment?
    /// Whether another process may commit.
    let isReadOnly: Bool
    let lockFile: LockFile?
    let commitCount: CommitCount
    let openedTables: Mutex<[NamedTable]>
    /// One journal for each copy that is under way.
    let journals = Mutex<[RowJournal]>([])
    let tally = Mutex<RowTally?>(nil)
    let hasSeals: Atomic<Bool>
    /// The keys that the opened tables have in the main table, by their handles.
    let storedNames = Mutex<[[UInt8]]>([])
    let damageEnding = Mutex<(@Sendable () -> Never)?>(nil)

    private static let openAttemptsMax = 200
    private static let openPauseMicroseconds: UInt32 = 5_000

    /// Opens the environment in the directory (or file, see `isSingleFile`) at `path`. Creates it
    /// if needed, unless `isReadOnly` is set.
    public init(path: String, options: EnvironmentOptions = .init()) throws(LMDBError) {
        try LibraryVersion.loaded.checkFormat()
        let opened = try unsafe Self.openWithLocks(path, options)
        unsafe handle = opened
        lockFile = unsafe LockFile(of: opened, at: path, options)
        (overlay, file, isReadOnly, commitCount) = (nil, nil, options.isReadOnly, CommitCount())
        openedTables = Mutex([])
        hasSeals = Atomic(false)
        var raw = MDB_stat()
        try check(unsafe mdb_env_stat(opened, &raw), .statistics)
        pageBytes = Int(raw.ms_psize)
        // A cursor of a sealed table has only LMDB's handle.
        unsafe mdb_env_set_userctx(opened, Unmanaged.passUnretained(self).toOpaque())
    }

    /// - Parameter tables: all tables that the new environment exposes.
    init(over file: Environment, tables: [NamedTable], overlay: Overlay) {
        unsafe handle = file.handle
        (pageBytes, isReadOnly, commitCount) = (file.pageBytes, file.isReadOnly, file.commitCount)
        lockFile = file.lockFile
        self.overlay = overlay
        self.file = file
        openedTables = Mutex(tables)
        hasSeals = Atomic(file.isSealed)
    }

    private static func open(
        _ path: String,
        _ options: EnvironmentOptions
    ) throws(LMDBError) -> OpaquePointer {
        var created: OpaquePointer?
        try check(unsafe mdb_env_create(&created), .create)
        guard let handle = unsafe created else { throw .other(.create, code: 0) }
        var code: Int32 = 0
        if options.mapBytes > 0 { code = unsafe mdb_env_set_mapsize(handle, options.mapBytes) }
        if code == 0 { code = unsafe mdb_env_set_maxdbs(handle, UInt32(options.tablesMax)) }
        if code == 0 { code = unsafe mdb_env_set_maxreaders(handle, UInt32(options.readersMax)) }
        if code == 0 {
            code = unsafe mdb_env_open(handle, path, options.flags, mode_t(options.mode))
        }
        guard code != 0 else { return unsafe handle }
        unsafe mdb_env_close(handle)
        throw LMDBError(opening: path, code)
    }

    /// LMDB 0.9.31 destroys the lock file's mutexes when another process closes the environment
    /// while this one opens it (ITS#10095), and answers EINVAL. The mutexes are recreated when a
    /// process opens the environment alone, and last while it is open.
    private static func openWithLocks(
        _ path: String,
        _ options: EnvironmentOptions
    ) throws(LMDBError) -> OpaquePointer {
        for _ in 0..<openAttemptsMax {
            let handle = try unsafe open(path, options)
            let code = options.isUnlocked ? 0 : unsafe tryReading(handle)
            if code == 0 { return unsafe handle }
            unsafe mdb_env_close(handle)
            guard code == EINVAL else { throw LMDBError(code, .begin) }
            usleep(openPauseMicroseconds)
        }
        throw LMDBError(EINVAL, .begin)
    }

    /// Takes the readers' mutex, which is destroyed with the writers', and the process ID's lock.
    static func tryReading(_ handle: OpaquePointer) -> Int32 {
        var begun: OpaquePointer?
        let code = unsafe mdb_txn_begin(handle, nil, UInt32(MDB_RDONLY), &begun)
        if code == 0 { unsafe mdb_txn_abort(begun) }
        return code
    }

    deinit {
        if file == nil { unsafe mdb_env_close(handle) }
    }

    /// The file descriptor of the data file; valid as long as the environment.
    public var fileDescriptor: Int32 {
        get throws(LMDBError) {
            var descriptor: Int32 = -1
            try check(unsafe mdb_env_get_fd(handle, &descriptor), .open)
            return descriptor
        }
    }

    /// Flushes the data file to the disk; in unsynced environments only with `force`.
    public func sync(force: Bool = true) throws(LMDBError) {
        try check(unsafe mdb_env_sync(handle, force ? 1 : 0), .sync)
    }

    /// Writes a consistent copy of the newest view to a file, pipe or socket, beside running
    /// transactions. A compact copy omits free pages and renumbers the others. Blocks until all is
    /// written, and holds the view's pages meanwhile. It copies the file, not an overlay.
    public func copy(to descriptor: Int32, compact: Bool) throws(LMDBError) {
        let flags = compact ? UInt32(MDB_CP_COMPACT) : 0
        try check(unsafe mdb_env_copyfd2(handle, descriptor, flags), .copy)
    }

    /// Sets the size of the map. No transaction of this process may be running.
    public func resizeMap(to bytes: Int) throws(LMDBError) {
        try check(unsafe mdb_env_set_mapsize(handle, bytes), .resize)
    }

    /// Frees the slots of readers whose process has ended.
    /// - Returns: the number of freed slots.
    @discardableResult
    public func clearStaleReaders() throws(LMDBError) -> Int {
        var cleared: Int32 = 0
        try check(unsafe mdb_reader_check(handle, &cleared), .statistics)
        return Int(cleared)
    }

    /// Opens tables by name, in a separate transaction; `create` adds missing ones. No other
    /// transaction of this process may open tables meanwhile.
    public func openTables(
        _ names: [String],
        create: Bool = true
    ) throws(LMDBError) -> [Table] {
        guard overlay == nil else {
            let opened = openedTables.withLock { $0 }
            return try names.map { name throws(LMDBError) in
                guard let found = opened.first(where: { $0.name == name }) else {
                    throw .tableMissing(name: name)
                }
                return found.table
            }
        }
        switch FileLayout(of: try storedTables()) {
        case .sealed: hasSeals.store(true, ordering: .relaxed)
        case .mixed: throw .conversionUnfinished
        case .empty, .plain: break
        }
        let tables = try open(names.map { StoredTable($0, isSealed: isSealed) }, create: create)
        remember(tables, names: names)
        return tables
    }

    func open(_ tables: [StoredTable], create: Bool) throws(LMDBError) -> [Table] {
        func open(in transaction: OpaquePointer, flags: Int32) throws(LMDBError) -> [Table] {
            var opened: [Table] = []
            for stored in tables {
                let name = stored.storedName
                var table = try unsafe openTable(name, in: transaction, flags: UInt32(flags))
                if stored.holdsRows { table.salt = RowSeal.salt(ofTable: stored.name) }
                storedNames.withLock { [place = Int(table.handle)] names in
                    while names.count <= place { names.append([]) }
                    names[place] = Array(name.utf8)
                }
                opened.append(table)
            }
            return opened
        }
        guard create else {
            let transaction = try ReadTransaction(self)
            let opened = try unsafe open(in: transaction.handle, flags: 0)
            // Table handles stay valid only after a commit.
            try transaction.finishKeepingTables()
            return opened
        }
        let transaction = try WriteTransaction(self)
        let opened = try unsafe open(in: transaction.handle, flags: MDB_CREATE)
        try transaction.commit()
        return opened
    }

    private func remember(_ tables: [Table], names: [String?]) {
        openedTables.withLock { opened in
            for named in zip(names, tables).map(NamedTable.init) where !opened.contains(named) {
                opened.append(named)
            }
        }
    }

    /// All tables in the file: the main table has a row for each.
    func storedTables() throws(LMDBError) -> [StoredTable] {
        let transaction = try ReadTransaction(self)
        var cursor = try transaction.cursor(in: Table(handle: 1))
        var names: [String] = []
        var isPlaced = try cursor.moveToFirst()
        while isPlaced {
            names.append(String(decoding: cursor.key.copiedBytes(), as: UTF8.self))
            isPlaced = try cursor.moveToNext()
        }
        return names.map(StoredTable.init(storedName:))
    }

    /// The unnamed table. An environment uses either this table or named ones.
    public func mainTable() throws(LMDBError) -> Table {
        let transaction = try ReadTransaction(self)
        let table = try unsafe openTable(nil, in: transaction.handle, flags: 0)
        try transaction.finishKeepingTables()
        remember([table], names: [nil])
        return table
    }

    private func openTable(
        _ name: String?,
        in transaction: OpaquePointer,
        flags: UInt32
    ) throws(LMDBError) -> Table {
        var handle: MDB_dbi = 0
        let code = unsafe mdb_dbi_open(transaction, name, flags, &handle)
        switch code {
        case 0: return Table(handle: handle)
        case MDB_NOTFOUND: throw .tableMissing(name: name ?? "")
        case MDB_DBS_FULL: throw .tablesFull(name: name ?? "")
        default: throw LMDBError(code, .table)
        }
    }
}

/// Counts this process's commits to a file, so that a reader can tell that none has come between
/// two of its steps.
final class CommitCount: Sendable {
    private let count = Atomic<UInt64>(0)

    var value: UInt64 { count.load(ordering: .sequentiallyConsistent) }

    func increment() { count.add(1, ordering: .sequentiallyConsistent) }
}
