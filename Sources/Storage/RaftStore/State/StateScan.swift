internal import Bytes
internal import LMDB
internal import Platform

/// Verifies all rows of an open state's file, in steps between checkpoint steps, to find damage at
/// rest. It reads without LMDB, so a damaged page causes an error instead of a crash.
package struct StateScan {
    /// The tables that are left; the first is being read.
    private var tables: ArraySlice<String>
    private var lastKey: [UInt8] = []

    /// Begins a new pass, and ends any earlier one.
    package init(of state: StateDirectory) {
        tables = state.checkpointer.tableNames[...]
        state.checkpointer.sums.abandonScan()
    }

    package var isComplete: Bool { tables.isEmpty }

    /// Reads about `bytesMax` more bytes. The call can be repeated after any error but `damaged`.
    package mutating func advance(bytesMax: Int, in state: StateDirectory) throws(StoreError) {
        let path = StateFile.path(in: state.path)
        let meta = try StateFile.newestMeta(path)
        var pages = TreeScan(try StateFile.open(path), meta)
        let values = try StateFile.open(path)
        var budget = bytesMax
        while budget > 0, let table = tables.first {
            let stored = StoredTable(table, isSealed: state.environment.isSealed)
            var rows = Rows(of: stored, after: lastKey, budget: budget)
            do throws(Damage) {
                try rows.read(&pages, values: values, fileBytes: meta.byteCount)
            } catch { throw .damaged(path: path, [error]) }
            (lastKey, budget) = (rows.lastKey, rows.budget)
            state.checkpointer.sums.scanned(table, through: lastKey, sum: rows.sum)
            guard budget > 0 else { return }
            guard state.checkpointer.sums.finishScan(of: table) else {
                throw .damaged(path: path, [StateFile.wrongSum(of: table)])
            }
            tables.removeFirst()
            lastKey = []
        }
    }

    /// The sum of a whole table of a file that nothing writes to.
    static func sum(of table: StoredTable, at path: String, _ meta: MetaPage) throws(StoreError)
        -> UInt64
    {
        var pages = TreeScan(try StateFile.open(path), meta)
        let values = try StateFile.open(path)
        var rows = Rows(of: table, after: [], budget: .max)
        do throws(Damage) {
            try rows.read(&pages, values: values, fileBytes: meta.byteCount)
        } catch { throw .damaged(path: path, [error]) }
        return rows.sum
    }

    /// What one step reads of one table. Budget is left only at the table's end.
    private struct Rows {
        private(set) var lastKey: [UInt8]
        private(set) var budget: Int
        private(set) var sum: UInt64 = 0
        private let table: StoredTable
        private var chain: RowChain
        private var damage: Damage?

        init(of table: StoredTable, after lastKey: [UInt8], budget: Int) {
            (self.table, self.lastKey, self.budget) = (table, lastKey, budget)
            chain = RowChain(of: table, beginsAtFirst: lastKey.isEmpty)
        }

        mutating func read(
            _ pages: inout TreeScan,
            values: borrowing PageFile,
            fileBytes: Int
        ) throws(Damage) {
            let tree = try pages.tree(of: table)
            pages.scan(tree, from: lastKey + [0]) { key, value in
                take(key, value)
            } run: { key, offset, byteCount in
                do throws(Damage) {
                    guard offset + byteCount <= fileBytes else {
                        throw Damage(.page, "a value beyond the last page")
                    }
                    let value = try values.bytes(offset..<(offset + byteCount))
                    return take(key, value.rawSpan)
                } catch { return stop(at: error) }
            } lost: { found, _ in
                stop(at: found)
            }
            if let damage { throw damage }
            guard budget <= 0 || chain.mayEnd else { throw StateFile.wrongSum(of: table.name) }
        }

        private mutating func take(_ key: RawSpan, _ stored: RawSpan) -> Bool {
            guard let hash = chain.take(key, stored: stored) else {
                return stop(at: StateFile.wrongSum(of: table.name))
            }
            sum &+= hash
            budget -= CopyTarget.rowBytes + key.byteCount + stored.byteCount
            if budget <= 0 { lastKey = key.copiedBytes() }
            return budget > 0
        }

        private mutating func stop(at found: Damage) -> Bool {
            damage = found
            return false
        }
    }
}

extension TreeScan {
    mutating func tree(of stored: StoredTable) throws(Damage) -> TreeRecord {
        guard let tree = try table(Array(stored.storedName.utf8)) else {
            throw Damage(.page, "table \(stored.name) is missing")
        }
        // Flags would make LMDB order the keys in another way.
        guard tree.flags == 0 else { throw Damage(.page, "table \(stored.name) has flags") }
        return tree
    }
}
