internal import Bytes
internal import LMDB
internal import Platform

/// What is known of a state's file before its rows are read.
package enum StateCondition: Hashable, Sendable {
    case closed
    /// The file is in use, or was left by a crash. Either way each of its commits is whole.
    case open
    /// An older version, which did not flush the file, has left it open. The file has no sums that
    /// could tell whether all its pages reached the disk.
    case mayBeTorn(reason: String)

    package var mayBeTorn: Bool { if case .mayBeTorn = self { true } else { false } }
}

/// Reads a state's file page by page without LMDB, which relies on intact pages.
enum StateFile {
    /// What `examine` has found of a file that may be opened.
    struct Findings {
        var sums = RowSums()
        var hasRecord = false
        var layout = FileLayout.empty
        /// Whether all pages and rows were read.
        var isVerified = true
    }

    /// LMDB may not write free pages at the file's end; more than this is a sign of truncation.
    private static let unwrittenBytesMax = 16 << 20

    static func path(in directory: String) -> String { "\(directory)/data.mdb" }

    /// Whether there is a state file. An empty one, which LMDB had only just created, does not
    /// count.
    static func exists(in directory: String) throws(StoreError) -> Bool {
        do { return try FileSystem.status(path(in: directory)).size > 0 } catch {
            if error.isMissing { return false }
            throw StoreError(error)
        }
    }

    /// Tells how the file was left.
    /// - Throws: `damaged` if it needs the meta pages, record or sums, and those are damaged.
    static func condition(in directory: String) throws(StoreError) -> StateCondition {
        let marker = ClosingMarker(directory: directory)
        switch try marker.read() {
        case .closed: return .closed
        case .leftOpenByOlderVersion:
            return .mayBeTorn(reason: "an older version did not close the state")
        case .open, .unknown:
            let path = path(in: directory)
            let meta = try newestMeta(path)
            if try record(at: path, meta) != nil { return .open }
            if try marker.sums(ofTransaction: meta.transaction) != nil { return .closed }
            return .mayBeTorn(reason: "state has neither checksums nor the marker of a clean stop")
        }
    }

    /// Refuses a state that another cluster has written, even if its index and term fit this log.
    /// Only the operator knows whether the state or the log is misplaced.
    /// - Parameter owner: returns the log's cluster ID, or no bytes if that is unknown.
    static func checkOwner(in directory: String, is owner: () -> [UInt8]) throws(StoreError) {
        let path = path(in: directory)
        var sums: RowSums?
        do throws(StoreError) { sums = try record(at: path, newestMeta(path))?.sums } catch {
            // Damage is reported by whoever goes on to read the file.
            guard !error.damage.isEmpty else { throw error }
        }
        if sums == nil { sums = try ClosingMarker(directory: directory).storedSums()?.sums }
        guard let found = sums?.owner, !found.isEmpty else { return }
        let expected = owner()
        guard !expected.isEmpty, found != expected else { return }
        throw .database(
            "\(directory): the state and the log are of different clusters; nothing was changed. "
                + "Put the right folder back. If the log and its snapshots are the right ones, "
                + "move the state folder away, and a start rebuilds it"
        )
    }

    /// Verifies the whole file, unless its rows will be verified when they are read.
    /// - Throws: `damaged`.
    static func examine(
        in directory: String,
        isSuspect: Bool,
        _ settings: StateSettings
    ) throws(StoreError) -> Findings {
        guard try exists(in: directory) else {
            return Findings(sums: RowSums(of: settings.tables.map { ($0, 0) }))
        }
        let path = path(in: directory)
        let fileBytes: Int
        do throws(DiskError) {
            let file = try File(path, .readOnly)
            if isSuspect { try file.dropCachedPages() }
            fileBytes = try file.size()
        } catch { throw StoreError(error) }
        let meta = try newestMeta(path)
        let record = try record(at: path, meta)
        var stored = record?.sums
        if stored == nil {
            stored = try ClosingMarker(directory: directory).sums(ofTransaction: meta.transaction)
        }
        var found = Findings(sums: stored ?? RowSums(), hasRecord: record != nil)
        let tables = try tables(at: path, meta)
        found.layout = FileLayout(of: tables)
        guard found.layout != .mixed || record?.sums.isSealed == true else {
            throw .damaged(path: path, [Damage(.page, "it has tables of two formats")])
        }
        let isCut = fileBytes + unwrittenBytesMax < meta.byteCount
        let isComplete = Set(tables.filter(\.holdsRows).map(\.name)) == Set(found.sums.byTable.keys)
        guard found.layout == .sealed, settings.sealsRows, isComplete, !isSuspect, !isCut else {
            found.sums = try verify(path, meta, against: found.sums)
            if !settings.owner.isEmpty { found.sums.owner = settings.owner }
            return found
        }
        // An older summary would have valid seals, and make the node apply entries twice.
        if let name = settings.summaryPlace?.table {
            let sum = try StateScan.sum(of: StoredTable(name, isSealed: true), at: path, meta)
            guard sum == found.sums.byTable[name] else {
                throw .damaged(path: path, [wrongSum(of: name)])
            }
        }
        found.isVerified = false
        return found
    }

    /// The file's tables. LMDB may open them without a further check.
    private static func tables(at path: String, _ meta: MetaPage) throws(StoreError)
        -> [StoredTable]
    {
        var pages = TreeScan(try open(path), meta)
        do throws(Damage) {
            let tables = try pages.tableNames().map(StoredTable.init(storedName:))
            for table in tables { _ = try pages.tree(of: table) }
            return tables
        } catch { throw .damaged(path: path, [error]) }
    }

    static func newestMeta(_ path: String) throws(StoreError) -> MetaPage {
        let (metas, damage) = try PageFile.metas(path)
        guard damage.isEmpty, let newest = metas.first else { throw .damaged(path: path, damage) }
        guard try newest.fits(path) else {
            let damage = Damage(.meta, page: UInt64(newest.slot), "last page \(newest.lastPage)")
            throw .damaged(path: path, [damage])
        }
        return newest
    }

    /// Reads the file's checkpoint record; nil if it has none.
    static func record(at path: String, _ meta: MetaPage) throws(StoreError) -> CheckpointRecord? {
        var scan = TreeScan(try open(path), meta)
        do throws(Damage) {
            guard let tree = try scan.table(Array(CheckpointRecord.tableName.utf8)),
                tree.entries > 0
            else { return nil }
            guard let stored = try scan.value(CheckpointRecord.key, in: tree),
                let record = CheckpointRecord(stored.rawSpan)
            else { throw Damage(.record, "the record of the last checkpoint is unreadable") }
            return record
        } catch { throw .damaged(path: path, [error]) }
    }

    /// Checks all pages and seals, and the rows of the tables that have a sum.
    /// - Returns: the sums of all tables.
    /// - Throws: `damaged`.
    @discardableResult
    static func verify(
        _ path: String,
        _ meta: MetaPage,
        against known: RowSums
    ) throws(StoreError) -> RowSums {
        var walk = PageWalk(try open(path), meta)
        var found: [(table: StoredTable, rows: RowChain, sum: UInt64)] = []
        do throws(Damage) {
            try walk.run(
                beginTable: { name in
                    let table = StoredTable(storedName: name)
                    found.append((table, RowChain(of: table, beginsAtFirst: true), 0))
                },
                visit: { key, value throws(Damage) in
                    guard let last = found.indices.last else { return }
                    guard let hash = found[last].rows.take(key, stored: value) else {
                        throw wrongSum(of: found[last].table.name)
                    }
                    found[last].sum &+= hash
                }
            )
        } catch { throw .damaged(path: path, [error]) }
        // During a conversion, two tables share the rows of one name.
        var byName: [String: UInt64] = [:]
        for (table, rows, sum) in found where table.holdsRows {
            guard rows.mayEnd else { throw .damaged(path: path, [wrongSum(of: table.name)]) }
            byName[table.name, default: 0] &+= sum
        }
        for (table, sum) in known.byTable.sorted(by: <) where byName[table] != sum {
            throw .damaged(path: path, [wrongSum(of: table)])
        }
        var sums = RowSums(of: byName.map { ($0, $1) })
        sums.owner = known.owner
        return sums
    }

    static func wrongSum(of table: String) -> Damage {
        Damage(.record, "the rows of table \(table) are not those that were written")
    }

    /// Opens the file. A failure, such as a lack of descriptors, is not reported as damage.
    static func open(_ path: String) throws(StoreError) -> PageFile {
        do { return try PageFile(path) } catch { throw StoreError(error) }
    }
}
