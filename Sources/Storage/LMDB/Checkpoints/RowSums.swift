package import Bytes

/// For each table of a file, the sum of its rows' hashes. The sum does not depend on the order of
/// the rows, so each merge keeps it up to date, and a scan of the file must arrive at the same.
///
/// Damage to a row stays visible after the row is overwritten: the merge subtracts the hash of the
/// damaged row, which was never added.
package struct RowSums: Equatable, Sendable {
    /// How far a scan has read one table, and the sum of the rows up to there as they are now.
    struct Scan: Equatable {
        var table: String
        var lastKey: [UInt8] = []
        var sum: UInt64 = 0
    }

    /// The sums by table name. A table from a file without sums is missing until its first scan.
    package internal(set) var byTable: [String: UInt64] = [:]
    /// The ID of the cluster whose rows these are; empty if that is unknown.
    package var owner: [UInt8] = []
    /// Whether the file has sealed tables. It is stored as the sum of a table that no file has, so
    /// a version that knows no seals rebuilds the state instead of using it.
    package var isSealed = false
    var scan: Scan?

    private static let sealedMark = "of format 2 (see roost-log downgrade)"

    package init() {}

    package init(of tables: [(table: String, sum: UInt64)]) {
        for (table, sum) in tables { byTable[table] = sum }
    }

    package static func hash(_ key: RawSpan, _ value: RawSpan) -> UInt64 {
        XXH64.hash(value, seed: XXH64.hash(key))
    }

    /// Notes that a scan has read the table's next rows, with no merge during that.
    /// - Parameter sum: the sum of these rows' hashes.
    package mutating func scanned(_ table: String, through lastKey: [UInt8], sum: UInt64) {
        let before = scan?.table == table ? scan?.sum ?? 0 : 0
        scan = Scan(table: table, lastKey: lastKey, sum: before &+ sum)
    }

    /// Ends the scan of a table, and adopts its result if the table had no sum.
    /// - Returns: false if the rows are not those that were written.
    package mutating func finishScan(of table: String) -> Bool {
        let found = scan?.table == table ? scan?.sum ?? 0 : 0
        scan = nil
        if byTable[table] == nil { byTable[table] = found }
        return byTable[table] == found
    }

    package mutating func abandonScan() { scan = nil }

    mutating func empty(_ table: String) {
        byTable[table] = 0
        if scan?.table == table { scan?.sum = 0 }
    }

    /// Writes `| owner with its length | count varint | (table with its length | sum 8)... |`.
    package func encode(into writer: inout ByteWriter) {
        writer.varBytes(owner)
        var sums = byTable
        if isSealed { sums[Self.sealedMark] = 1 }
        writer.varint(UInt64(sums.count))
        for (table, sum) in sums.sorted(by: <) {
            writer.varText(table)
            writer.integer(sum)
        }
    }

    @_lifetime(reader: copy reader)
    package init(from reader: inout SpanReader) throws(BytesError) {
        owner = try reader.varBytes().copiedBytes()
        for _ in 0..<(try reader.varint()) {
            let table = String(decoding: try reader.varBytes().copiedBytes(), as: UTF8.self)
            byTable[table] = try reader.integer()
        }
        isSealed = byTable.removeValue(forKey: Self.sealedMark) != nil
    }
}
