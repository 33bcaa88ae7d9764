import Bytes
import Glibc
import LMDB
import SeededRandom
import Testing

/// A buffered environment beside a dictionary, under random writes, rollbacks, checkpoint steps and
/// crashes. More seeds: `ROOST_SEED=100-400`.
@Suite struct BufferModelTests {
    static let seeds = SeededGenerator.seeds(default: 1...8)

    @Test(arguments: seeds)
    func `every reader sees its moment, and a crash leaves the last checkpoint`(seed: UInt64) throws
    {
        let trial = try BufferTrial(seed: seed)
        do { try trial.run(steps: 700) } catch {
            Issue.record(
                "\(error); reproduce: ROOST_SEED=\(seed) swift test --filter BufferModelTests"
            )
        }
        #expect(trial.crashesInCheckpoints > 0 && trial.mergeSteps > 20)
    }
}

private final class BufferTrial {
    typealias Rows = [[[UInt8]: [UInt8]]]

    struct Mismatch: Error {
        let what: String
    }

    private final class OldReader {
        let transaction: ReadTransaction
        let rows: Rows

        init(_ environment: Environment, rows: Rows) throws {
            transaction = try ReadTransaction(environment)
            self.rows = rows
        }
    }

    private static let names = ["a", "b"]
    private(set) var crashesInCheckpoints = 0
    private(set) var mergeSteps = 0
    private let directory = ScratchDirectory()
    private var random: SeededGenerator
    private let keyCount: Int
    /// Whether each layer continues in files after its first chunk.
    private let overflows: Bool
    private let isSealed: Bool
    private var opened: Checkpointer?
    private var tables: [Table] = []
    private var rows: Rows = [[:], [:]]
    private var durable: Rows = [[:], [:]]
    private var pending: (id: UInt64, rows: Rows)?
    private var readers: [OldReader] = []

    init(seed: UInt64) throws {
        random = SeededGenerator(seed: seed)
        // The most make trees of three levels.
        keyCount = [12, 150, 1_500][Int(seed % 3)]
        overflows = seed % 2 == 0
        isSealed = seed % 7 != 0
        try open()
    }

    private var checkpointer: Checkpointer {
        guard let opened else { preconditionFailure("no process runs") }
        return opened
    }

    private func open() throws {
        let file = try openedEnvironment(directory, mapBytes: 1 << 30)
        if isSealed { try file.sealIfEmpty() }
        var options = BufferOptions()
        if overflows {
            options.memoryBytes = 0
            options.openOverflowFile = { [path = directory.path] in
                openOverflowFile(in: path, byteCount: $0)
            }
        }
        opened = try Checkpointer(
            file,
            tables: Self.names,
            sums: RowSums(of: Self.names.map { ($0, 0) }),
            options: options
        )
        tables = try checkpointer.environment.openTables(Self.names)
    }

    private func number(_ range: Range<Int>) -> Int { Int.random(in: range, using: &random) }

    private func key() -> [UInt8] { Array(String(number(0..<keyCount), radix: 4).utf8) }

    func run(steps: Int) throws {
        for _ in 0..<steps {
            switch number(0..<100) {
            case ..<45: try write()
            case ..<53: try beginCheckpoint()
            case ..<88: try step()
            case ..<92: readers.append(try OldReader(checkpointer.environment, rows: rows))
            case ..<96: try checkOldReader()
            case ..<98: try checkFromOutside()
            default: try crash()
            }
        }
        _ = try checkpointer.mergeAll(bytesPerStep: 20_000)
        while !readers.isEmpty { try checkOldReader() }
        let file = try ReadTransaction(checkpointer.file)
        try compare(file.reader, with: rows, "the merged file")
        for (name, table) in zip(Self.names, rows) {
            let sum = table.reduce(0) { $0 &+ RowSums.hash($1.key.rawSpan, $1.value.rawSpan) }
            guard checkpointer.sums.byTable[name] == sum else {
                throw Mismatch(what: "sum of \(name)")
            }
        }
    }

    private func write() throws {
        var writing = try WriteTransaction(checkpointer.environment)
        var changed = rows
        let deletesInTen = number(0..<9)
        var saved: Rows?
        for _ in 0..<number(1..<max(3, keyCount / 6)) {
            if number(0..<6) == 0 { try toggleSavepoint(&writing, rows: &changed, saved: &saved) }
            let (place, key) = (number(0..<5) / 4, key())
            if saved == nil, number(0..<10 * keyCount) == 0 {
                try writing.removeAll(in: tables[place])
                changed[place] = [:]
            } else if number(0..<10) < deletesInTen {
                let existed = try writing.delete(key.rawSpan, in: tables[place])
                guard existed == (changed[place].removeValue(forKey: key) != nil) else {
                    throw Mismatch(what: "whether a deleted row existed")
                }
            } else {
                // A transaction overwrites its own row in place if the length stays the same.
                let kind = number(0..<30)
                let count = kind == 0 ? number(0..<9_000) : kind < 15 ? 100 : number(0..<200)
                let value = [UInt8](repeating: UInt8(number(0..<256)), count: count)
                try writing.put(key.rawSpan, value.rawSpan, in: tables[place])
                changed[place][key] = value
            }
        }
        if saved != nil { try toggleSavepoint(&writing, rows: &changed, saved: &saved) }
        if number(0..<12) == 0 { try compare(writing.reader, with: changed, "a writer") }
        guard number(0..<8) > 0 else { return writing.abort() }
        try writing.commit()
        rows = changed
    }

    private func toggleSavepoint(
        _ writing: inout WriteTransaction,
        rows: inout Rows,
        saved: inout Rows?
    ) throws {
        guard let before = saved.take() else {
            saved = rows
            return writing.beginSavepoint()
        }
        guard number(0..<3) == 0 else { return writing.releaseSavepoint() }
        try writing.rollBackToSavepoint()
        rows = before
    }

    private func beginCheckpoint() throws {
        let merges = number(0..<(checkpointer.isMerging ? 6 : 2)) == 0
        guard merges || !checkpointer.isSaving else { return }
        pending = (checkpointer.environment.bufferUse.id, rows)
        try merges ? checkpointer.beginMerge() : checkpointer.beginRun()
        if merges, number(0..<4) == 0 {
            try checkpointer.mergeAtOnce(bytesMax: number(0..<2) == 0 ? .max : number(1..<40_000))
        }
        noteDurable()
    }

    private func step() throws {
        if checkpointer.isMerging { mergeSteps += 1 }
        try checkpointer.advance(bytesMax: number(1..<60 * keyCount))
        try checkpointer.releaseMemory(now: 0)
        noteDurable()
    }

    private func noteDurable() {
        guard let pending, !checkpointer.isSaving else { return }
        #expect(checkpointer.durableID == pending.id)
        (durable, self.pending) = (pending.rows, nil)
    }

    private func crash() throws {
        if checkpointer.isSaving || checkpointer.isMerging { crashesInCheckpoints += 1 }
        while !readers.isEmpty { try checkOldReader() }
        (opened, pending, rows) = (nil, nil, durable)
        try open()
        let reading = try ReadTransaction(checkpointer.environment)
        try compare(reading.reader, with: rows, "a start")
    }

    private func checkOldReader() throws {
        guard !readers.isEmpty else { return }
        let old = readers.remove(at: number(0..<readers.count))
        try compare(old.transaction, with: old.rows)
    }

    private func compare(_ old: borrowing ReadTransaction, with rows: Rows) throws {
        try compare(old.reader, with: rows, "an old reader")
    }

    private func checkFromOutside() throws {
        let reading = try ReadTransaction(checkpointer.file.withRuns())
        try compare(reading.reader, with: durable, "a tool")
    }

    private func compare(_ reader: Reader, with rows: Rows, _ who: String) throws {
        for (table, rows) in zip(tables, rows) {
            let keys = rows.keys.sorted { $0.rawSpan.precedes($1.rawSpan) }
            for (prefix, prefixBytes) in [([], 0), (key(), 0), (Array(key().prefix(2)), 1)] {
                let shared = prefix.prefix(prefixBytes * 2)
                var cursor = try reader.cursor(in: table, prefixBytes: shared.count)
                var found: [[UInt8]] = []
                var isPlaced = try cursor.seek(atOrAfter: prefix.rawSpan)
                while isPlaced, cursor.key.copiedBytes().starts(with: shared) {
                    found.append(cursor.key.copiedBytes())
                    guard rows[cursor.key.copiedBytes()] == cursor.value.copiedBytes() else {
                        throw Mismatch(what: "\(who): a cursor's row")
                    }
                    isPlaced = try cursor.moveToNext()
                }
                let wanted = keys.filter {
                    !$0.rawSpan.precedes(prefix.rawSpan) && $0.starts(with: shared)
                }
                guard found == wanted else { throw Mismatch(what: "\(who): a cursor's keys") }
            }
            for key in (0..<40).map({ _ in key() }) {
                var value: [UInt8]?
                if let stored = try reader.get(key.rawSpan, in: table) {
                    value = stored.copiedBytes()
                }
                guard value == rows[key] else { throw Mismatch(what: "\(who): a value") }
                guard try reader.get(likelyAbsent: key.rawSpan, in: table)?.copiedBytes() == value
                else { throw Mismatch(what: "\(who): a value that was not expected") }
            }
            let highest = try reader.highestKey(in: table)
            guard !highest.lexicographicallyPrecedes(keys.last ?? []) else {
                throw Mismatch(what: "\(who): the highest key")
            }
        }
    }
}
