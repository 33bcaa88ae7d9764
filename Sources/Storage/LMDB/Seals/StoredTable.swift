internal import Synchronization

/// A table as its file names it. A sealed table has a tilde before its name, so a version that
/// knows no seals never takes them for a part of the values.
package struct StoredTable: Hashable, Sendable {
    /// The name by which the table is opened.
    package let name: String
    package let isSealed: Bool

    private static let prefix = "~"

    /// The checkpoints' table has checksums of its own, and is never sealed.
    package init(_ name: String, isSealed: Bool) {
        self.name = name
        self.isSealed = isSealed && name != CheckpointRecord.tableName
    }

    package init(storedName: String) {
        isSealed = storedName.utf8.starts(with: Self.prefix.utf8)
        name = isSealed ? String(decoding: storedName.utf8.dropFirst(), as: UTF8.self) : storedName
    }

    package var storedName: String { isSealed ? Self.prefix + name : name }

    package var holdsRows: Bool { name != CheckpointRecord.tableName }
}

/// Whether a file's tables are sealed.
package enum FileLayout: Sendable {
    case empty, plain, sealed
    /// A `SealConversion` is unfinished.
    case mixed

    package init(of tables: [StoredTable]) {
        let kinds = Set(tables.filter(\.holdsRows).map(\.isSealed))
        self = kinds.count > 1 ? .mixed : kinds.first.map { $0 ? .sealed : .plain } ?? .empty
    }
}

extension Environment {
    /// Whether rows are verified when they are read. It is known once tables have been opened.
    package var isSealed: Bool { hasSeals.load(ordering: .relaxed) }

    /// Has a file without tables get sealed ones. Call this before any table is opened.
    package func sealIfEmpty() throws(LMDBError) {
        if FileLayout(of: try storedTables()) == .empty { hasSeals.store(true, ordering: .relaxed) }
    }

    /// Sets what ends the process when a read of this file finds damage, on the thread that reads.
    /// No caller can then take the error for an answer. Without it, the read throws `corrupted`.
    package func endAtDamage(by end: @escaping @Sendable () -> Never) {
        damageEnding.withLock { $0 = end }
    }
}
