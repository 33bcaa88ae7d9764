internal import CLMDB

/// The size of one table.
public struct TableStatistics: Hashable, Sendable {
    public var pageBytes: Int
    public var depth: Int
    public var branchPages: Int
    public var leafPages: Int
    public var overflowPages: Int
    public var entries: Int

    init(_ raw: MDB_stat) {
        pageBytes = Int(raw.ms_psize)
        depth = Int(raw.ms_depth)
        branchPages = raw.ms_branch_pages
        leafPages = raw.ms_leaf_pages
        overflowPages = raw.ms_overflow_pages
        entries = raw.ms_entries
    }

    public var pages: Int { branchPages + leafPages + overflowPages }
}

/// The size of an environment.
public struct EnvironmentInformation: Hashable, Sendable {
    public var mapBytes: Int
    /// The highest page number in the file, used or free.
    public var lastPage: Int
    public var lastTransaction: UInt64
    public var readersMax: Int
    /// Highest number of reader slots in use so far.
    public var readersUsed: Int
}

extension Environment {
    public func information() throws(LMDBError) -> EnvironmentInformation {
        var raw = unsafe MDB_envinfo()
        try check(unsafe mdb_env_info(handle, &raw), .statistics)
        return unsafe EnvironmentInformation(
            mapBytes: raw.me_mapsize,
            lastPage: raw.me_last_pgno,
            lastTransaction: UInt64(raw.me_last_txnid),
            readersMax: Int(raw.me_maxreaders),
            readersUsed: Int(raw.me_numreaders)
        )
    }

    /// The file up to the last page, used or free, and the rows in a buffer.
    public func usedBytes() throws(LMDBError) -> Int {
        (try information().lastPage + 1) * pageBytes + bufferUse.byteCount
    }

    /// The main table's statistics.
    public func statistics() throws(LMDBError) -> TableStatistics {
        var raw = MDB_stat()
        try check(unsafe mdb_env_stat(handle, &raw), .statistics)
        return TableStatistics(raw)
    }
}

extension Reader {
    /// Whether a copy of the table should fill its pages. Otherwise LMDB leaves room for one row in
    /// each: small rows can then grow by a few bytes, without a split of every page.
    package func hasLargeRows(in table: Table) throws(LMDBError) -> Bool {
        let size = try statistics(of: table)
        return size.entries < 6 * size.leafPages
    }

    /// The table's statistics in the file. Rows in an overlay are not counted.
    public func statistics(of table: Table) throws(LMDBError) -> TableStatistics {
        var raw = MDB_stat()
        try check(unsafe mdb_stat(transaction, table.handle, &raw), .statistics)
        return TableStatistics(raw)
    }
}
