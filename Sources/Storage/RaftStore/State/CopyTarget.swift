internal import Bytes
internal import LMDB

/// A new data file with the tables of a journal's environment, which a copy fills in steps.
struct CopyTarget {
    /// Limit of a journal's rows that a copy has not taken yet.
    static let journalBytesMax = 64 << 20
    /// The bytes that each row counts against a step's budget, in addition to its own size.
    static let rowBytes = 32

    let environment: Environment
    /// The new file's tables, in the order of the journal's.
    let tables: [Table]

    /// - Parameter path: where the file is created; no file may exist there yet.
    init(path: String, for journal: RowJournal, mapBytes: Int, isSealed: Bool) throws(LMDBError) {
        var options = EnvironmentOptions()
        options.isSingleFile = true
        options.isUnlocked = true
        options.isUnsynced = true
        options.mapBytes = mapBytes
        options.tablesMax = journal.tables.count
        environment = try Environment(path: path, options: options)
        if isSealed { try environment.sealIfEmpty() }
        let names = journal.tables.compactMap(\.name)
        let isUnnamed = names.count < journal.tables.count
        tables = isUnnamed ? [try environment.mainTable()] : try environment.openTables(names)
    }
}

extension Cursor {
    /// Moves to the first row after `key`; an empty key is before all rows.
    @_lifetime(self: copy self)
    mutating func seek(after key: [UInt8]) throws(LMDBError) -> Bool {
        guard try seek(atOrAfter: key.rawSpan) else { return false }
        return self.key.hasSameBytes(as: key.rawSpan) ? try moveToNext() : true
    }
}
