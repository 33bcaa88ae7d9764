internal import Bytes
internal import LMDB
internal import LogCommands

/// Limits of a restore into a running cluster.
public enum RestoreLimits {
    /// A piece ends with the row that reaches this size. Four pieces fill a segment of the log.
    public static let pieceBytes = 1_000 << 10
    /// A restore that has been idle for this long can be replaced by a new one.
    public static let idleMilliseconds: Int64 = 10_000
    /// Snapshot-sized copies that the last step needs on disk: the write buffer's overflow and its
    /// sorted run. The merge then reuses the pages of the staged rows.
    public static let finishCopies = 2
    /// The most bytes by which a row is larger in the buffer than in a page.
    static let bufferedRowBytes = 32
    /// The highest index that a snapshot may have. It leaves room for all further entries in a
    /// signed zxid.
    static let indexMax: UInt64 = 1 << 62
    /// The size of a staged record: one page of LMDB, so that it needs no adjacent free pages.
    /// From level 13 on, that page has room for the row's seal too.
    static func chunkBytes(at level: ClusterLevel) -> Int { level >= .thirteen ? 4_070 : 4_080 }
    /// How often a restore is decided and staged, if rights keep changing meanwhile.
    public static let attemptsMax = 3
    /// The znodes that a refusal names, and those that a report names.
    static let refusedNamesMax = 20
    static let reportedZnodesMax: UInt64 = 1_000
    static let reportedNameBytesMax = 512
    /// The longest key that LMDB accepts.
    static let keyBytesMax = 511
}

/// A table whose rows a restore takes from the snapshot. Lock-delays stay the running cluster's,
/// and tombstones are dropped: no query's index is below that of the restore.
enum RestoredTable: UInt8, CaseIterable {
    case meta, znodes, ephemerals, acls, sessions, keys, held, catalog, leases, blobs

    /// Keys in `meta` that belong to the running cluster, and those of Consul's data.
    private static let clusterPrefixes =
        prefixes("member", "summary", "patrol", "restore") + prefixes(of: .event)
        + [RemovedList.tag]
    private static let consulPrefixes =
        prefixes("token", "secret", "expiry", "acl", "object") + [LongNames.keys.tag]
    private static let znodePrefixes = prefixes("lists") + [LongNames.znodes.tag]
    /// The keys that a restore of Consul's data alone leaves as they are. They include autopilot's
    /// configuration, since the snapshot's was chosen for other servers.
    private static let unimportedPrefixes = clusterPrefixes + prefixes(of: .autopilot)

    private static func prefixes(_ texts: String...) -> [[UInt8]] { texts.map { Array($0.utf8) } }

    private static func prefixes(of kind: ObjectKind) -> [[UInt8]] {
        [ObjectKey.object(kind, ""), ObjectKey.alias(kind, ""), ObjectKey.table(kind)]
    }

    func table(in tables: StateTables) -> Table {
        switch self {
        case .meta: tables.meta
        case .znodes: tables.znodes
        case .ephemerals: tables.ephemerals
        case .acls: tables.acls
        case .sessions: tables.sessions
        case .keys: tables.keys
        case .held: tables.held
        case .catalog: tables.catalog
        case .leases: tables.leases
        case .blobs: tables.blobs
        }
    }

    /// Whether a restore replaces the whole table.
    func isWhole(in scope: RestoreScope) -> Bool {
        switch self {
        case .meta: false
        case .keys, .held, .catalog, .leases: scope.hasConsulData
        case .znodes, .ephemerals, .acls, .sessions: scope.hasZnodes
        case .blobs: scope == .everything
        }
    }

    /// Whether a restore takes the snapshot's row with this key.
    func takes(_ key: RawSpan, in scope: RestoreScope) -> Bool {
        switch self {
        case .meta where scope == .everything: return !Self.has(key, oneOf: Self.clusterPrefixes)
        case .meta where scope == .zooKeeper: return Self.has(key, oneOf: Self.znodePrefixes)
        case .meta:
            return Self.has(key, oneOf: Self.consulPrefixes)
                && !Self.has(key, oneOf: Self.unimportedPrefixes)
        // Take only the scope's blob ID range, which no surviving row uses.
        case .blobs where scope != .everything:
            let znodes = StateImport.BlobRange.restoredZnodes
            guard key.byteCount == 16, key[word: 0] == znodes.index else { return false }
            return (key[word: 8] >> 32 >= UInt64(znodes.firstOrdinal)) == scope.hasZnodes
        default: return isWhole(in: scope)
        }
    }

    private static func has(_ key: RawSpan, oneOf prefixes: [[UInt8]]) -> Bool {
        for prefix in prefixes {
            if key.hasPrefix(prefix.rawSpan) { return true }
        }
        return false
    }
}

/// A row of a piece. Tables follow each other in the order of `RestoredTable`, and the rows of one
/// in the order of their keys.
///
/// ```
/// RestoredTable UInt8; key and value: length varint and bytes
/// ```
struct RestoredRow {
    var table: RestoredTable
    /// The ranges of the key and the value within the piece.
    var key: Range<Int>
    var value: Range<Int>

    static func append(
        _ key: RawSpan,
        _ value: RawSpan,
        of table: RestoredTable,
        to writer: inout ByteWriter
    ) {
        writer.integer(table.rawValue)
        writer.varBytes(key)
        writer.varBytes(value)
    }

    /// The rows of a piece, or nil if it is malformed.
    static func all(in piece: [UInt8]) -> [RestoredRow]? {
        var rows: [RestoredRow] = []
        var reader = SpanReader(piece.rawSpan)
        do throws(BytesError) {
            while !reader.isAtEnd {
                let number: UInt8 = try reader.integer()
                guard let table = RestoredTable(rawValue: number) else { return nil }
                let keyBytes = try reader.varBytes().byteCount
                let key = (reader.offset - keyBytes)..<reader.offset
                let valueBytes = try reader.varBytes().byteCount
                let value = (reader.offset - valueBytes)..<reader.offset
                rows.append(RestoredRow(table: table, key: key, value: value))
            }
        } catch { return nil }
        return rows
    }

    /// Whether the row may be one whose ModifyIndex a condition names.
    func takesConditions(in piece: [UInt8]) -> Bool {
        table == .keys || table == .catalog
            || table == .meta && piece[key].starts(with: ObjectKey.tag)
    }

    /// The row's table and key. Positions must rise from row to row.
    func position(in piece: [UInt8]) -> ByteString {
        ByteString([table.rawValue] + piece[key])
    }
}
