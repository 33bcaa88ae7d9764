import Bytes
import LMDB
import Platform
import SeededRandom
import Testing

/// LMDB halves a page by the count of its rows. With tiny rows beside long ones, a merge failed
/// with `MDB_PAGE_FULL` on all servers at once, and again after each start.
@Suite struct SplitTests {
    static let machinePageBytes = [4 << 10, 16 << 10, 64 << 10]

    @Test(arguments: machinePageBytes, [true, false])
    func `rows of very unequal lengths reach the file`(pageBytes: Int, isMerged: Bool) throws {
        let trial = try SplitTrial(machinePageBytes: pageBytes, isMerged: isMerged)
        for _ in 0..<24 { try trial.fillAndThinOut() }
    }

    @Test(arguments: machinePageBytes)
    func `such rows keep their chain of seals`(pageBytes: Int) throws {
        let trial = try SplitTrial(machinePageBytes: pageBytes, isMerged: true, isSealed: true)
        for _ in 0..<12 { try trial.fillAndThinOut() }
    }

    @Test func `a delete may lengthen a key in a lopsided branch`() throws {
        let trial = try SplitTrial(machinePageBytes: 4 << 10, isMerged: true)
        // Each leaf gets two rows, and gives its branch the first one's key.
        let lengths = (0..<70).map { $0 < 36 || $0 == 50 ? 2 : 230 }
        let keys = lengths.enumerated().map { SplitTrial.key($0, byteCount: $1) }
        try trial.write(keys.map { ($0, 1_500) })
        // The emptied leaf takes a row from the one before it, and that row's key with it.
        try trial.write([(keys[50], nil), (keys[51], nil)])
        try trial.compare()
    }

    @Test func `a step outlasts a lopsided leaf in the list of free pages`() throws {
        let (directory, pageBytes) = (ScratchDirectory(), 32 << 10)
        let file = try directory.makeFile(pageBytes: pageBytes)
        let checkpointer = try Checkpointer(file, tables: ["rows"])
        let table = try checkpointer.environment.openTables(["rows"])[0]
        // Each delete adds a row to the list: one that overflows, then long ones, then tiny ones.
        let pageCounts = [2_200] + Array(repeating: 238, count: 16) + Array(repeating: 1, count: 17)
        for isDelete in [false, true] {
            for (place, pageCount) in pageCounts.enumerated() {
                let key = SplitTrial.key(place, byteCount: 2)
                var writing = try WriteTransaction(file)
                if isDelete {
                    try writing.delete(key.rawSpan, in: table)
                } else {
                    try writing.put(key.rawSpan, zeros: pageCount * pageBytes - 16, in: table)
                }
                try writing.commit()
            }
        }
        // These rows leave as much of the first list as a long one has.
        let value = [UInt8](repeating: 1, count: pageBytes / 2)
        var writing = try WriteTransaction(checkpointer.environment)
        for place in 0..<1_890 {
            let key = SplitTrial.key(place, byteCount: 2)
            try writing.put(key.rawSpan, value.rawSpan, in: table)
        }
        try writing.commit()
        try checkpointer.beginMerge()
        try checkpointer.mergeAtOnce()
        #expect(!checkpointer.isMerging)
    }
}

extension ScratchDirectory {
    /// LMDB takes the size of its pages from the file, so this writes the two meta pages of an
    /// empty one. The layout is at `MetaPage` in RaftStore.
    func makeFile(pageBytes: Int) throws -> Environment {
        let file = try File("\(path)/data.mdb", .create)
        for page in 0..<2 {
            let head = [page, 8 << 16, 1 << 32 | 0xBEEF_C0DE, 0, 0]
            let (free, main) = ([8 << 32 | pageBytes, 0, 0, 0, 0, -1], [0, 0, 0, 0, 0, -1])
            var bytes = (head + free + main + [1, 0]).flatMap { word in
                (0..<8).map { UInt8(truncatingIfNeeded: word >> (8 * $0)) }
            }
            bytes += [UInt8](repeating: 0, count: pageBytes - bytes.count)
            try file.write(bytes.rawSpan, at: page * pageBytes)
        }
        let environment = try openedEnvironment(self, mapBytes: 1 << 30)
        #expect(environment.pageBytes == pageBytes)
        return environment
    }
}

/// A table beside a dictionary of its values' lengths.
private final class SplitTrial {
    /// A change without a length deletes its row.
    typealias Change = (key: [UInt8], valueBytes: Int?)

    private let directory = ScratchDirectory()
    private var random = SeededGenerator(suite: "SplitTests")
    private let file: Environment
    /// Nil if transactions write to the file, as those of imports and replays do.
    private let checkpointer: Checkpointer?
    private let table: Table
    private var rows: [ByteString: Int] = [:]

    init(machinePageBytes: Int, isMerged: Bool, isSealed: Bool = false) throws {
        // LMDB's pages have at most 32 KiB.
        file = try directory.makeFile(pageBytes: min(machinePageBytes, 32 << 10))
        if isSealed { try file.sealIfEmpty() }
        checkpointer = isMerged ? try Checkpointer(file, tables: ["rows"]) : nil
        table = try (checkpointer?.environment ?? file).openTables(["rows"])[0]
    }

    static func key(_ place: Int, byteCount: Int) -> [UInt8] {
        [UInt8(place >> 8), UInt8(place & 255)] + [UInt8](repeating: 0, count: byteCount - 2)
    }

    private func number(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &random) }

    /// Fills a leaf or a branch with tiny nodes and about as many long ones, changes rows among the
    /// long ones, and deletes all rows. Lengths that are drawn evenly would need millions of rows
    /// to make one page lopsided.
    func fillAndThinOut() throws {
        let (room, tinyBytes) = (file.pageBytes - 16, 12)
        let isOfBranch = number(0...1) == 0
        let longCount = max(16, isOfBranch ? room / 510 : 0) + number(0...3) / 3
        // A branch drops its first key, so the half with the long ones must begin with a tiny one.
        let tinyCount = longCount + number(0...1) + (isOfBranch ? 2 : 0)
        // A node has an even length, of which 10 bytes are neither key nor value.
        let longBytes = (room - tinyCount * tinyBytes) / longCount / 2 * 2 - 10
        let rowsPerNode = isOfBranch && checkpointer != nil ? 2 : 1
        func row(_ place: Int, bytes: Int) -> Change {
            let keyBytes = isOfBranch ? bytes : number(2...min(bytes, 511))
            return (
                Self.key(place, byteCount: keyBytes), isOfBranch ? room * 3 / 8 : bytes - keyBytes
            )
        }
        let firstTiny = number(0...3) == 0 ? 60_000 : 0
        let tiny = (0..<tinyCount * rowsPerNode).map { row(firstTiny + $0, bytes: 2) }
        let long = (0..<longCount * rowsPerNode).map { row(1_000 + 100 * $0, bytes: longBytes) }
        try write(firstTiny == 0 ? tiny + long : long + tiny)
        let places = 1_000...(1_000 + 100 * long.count)
        try write((0..<4).map { _ in row(number(places), bytes: longBytes + number(0...8)) })
        let keys = rows.keys.sorted().map(\.bytes).shuffled(using: &random)
        try write(keys.prefix(20).map { ($0, number(0...1) == 0 ? nil : 1 << number(0...15)) })
        try compare()
        try write(keys.map { ($0, nil) })
        let reading = try ReadTransaction(file)
        let pages = try reading.reader.statistics(of: table).pages
        #expect(pages == 0, "no page is left behind")
    }

    func write(_ changes: [Change]) throws {
        var writing = try WriteTransaction(checkpointer?.environment ?? file)
        for (key, valueBytes) in changes {
            rows[ByteString(key)] = valueBytes
            if let valueBytes {
                let value = Self.pattern
                try writing.put(key.rawSpan, value.rawSpan.extracting(first: valueBytes), in: table)
            } else {
                try writing.delete(key.rawSpan, in: table)
            }
        }
        try writing.commit()
        _ = try checkpointer?.mergeAll(bytesPerStep: 1 << number(16...22))
    }

    private static let pattern = (0..<32 << 10).map { UInt8(1 + $0 % 251) }

    func compare() throws {
        let reading = try ReadTransaction(file)
        let pattern = Self.pattern
        var cursor = try reading.cursor(in: table)
        var found: [ByteString: Int] = [:]
        var isPlaced = try cursor.moveToFirst()
        while isPlaced {
            let value = try reading.get(cursor.key, in: table)
            let expected = pattern.rawSpan.extracting(first: cursor.value.byteCount)
            let isIntact = value?.hasSameBytes(as: expected) == true
            found[ByteString(copying: cursor.key)] = isIntact ? expected.byteCount : -1
            isPlaced = try cursor.moveToNext()
        }
        let isEqual = found == rows
        try #require(isEqual, "the file has the rows that were written")
    }
}
