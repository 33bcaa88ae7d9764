import Bytes
import LMDB
import Platform
import SeededRandom
import Testing

/// A value with one changed bit was served, and a row with a changed name read as missing.
@Suite struct SealTests {
    enum Harm: CaseIterable {
        /// One byte of a key, in a leaf or a branch.
        case key
        /// One byte of a value, of its seal or of its length.
        case value, length
        /// A page forgets its last node.
        case count
        /// A page lists one node twice, in place of another.
        case offset
        /// A branch names another child's page.
        case child
    }

    @Test(arguments: Harm.allCases)
    func `damage to any page gives the right answer or an error`(harm: Harm) throws {
        let outcomes = try DamagedFile(isSealed: true).tryOnEachPage(harm)
        #expect(outcomes.wrong == 0 && outcomes.refused > 0)
    }

    /// The canary: were these answers right, the test above could not fail.
    @Test(arguments: [Harm.key, .value, .count, .offset, .child])
    func `without seals that damage gives wrong answers`(harm: Harm) throws {
        #expect(try DamagedFile(isSealed: false).tryOnEachPage(harm).wrong > 0)
    }

    @Test func `a table whose name is damaged does not read as empty`() throws {
        let file = try DamagedFile(isSealed: true)
        try file.replace(bytes("~rows"), by: bytes("~rowt"))
        let outcomes = file.readAll()
        #expect(outcomes.wrong == 0 && outcomes.refused > 0)
    }

    @Test func `a write does not cover up the loss of a row`() throws {
        let file = try DamagedFile(isSealed: true)
        let lost = try file.hideLastRowOfLeaf()
        for (key, isPut) in [(lost, true), (lost, false), (lost + [0], true)] {
            var writing = try WriteTransaction(file.environment)
            do {
                if isPut {
                    try writing.put(key.rawSpan, key.rawSpan, in: file.table)
                } else {
                    try writing.delete(key.rawSpan, in: file.table)
                }
                Issue.record("the write has succeeded")
            } catch { #expect(error == .corrupted(.cursor)) }
        }
    }

    @Test func `a cursor that wants no values passes a damaged one`() throws {
        let file = try DamagedFile(isSealed: true)
        try file.replace(DamagedFile.values[9], by: DamagedFile.values[8])
        #expect(throws: LMDBError.corrupted(.cursor)) { try file.keys(valuedKeyBytesMin: 0) }
        #expect(try file.keys(valuedKeyBytesMin: .max).count == DamagedFile.rowCount)
    }
}

/// A file of three levels that is changed below its open environment. It has no free pages of the
/// table, and the damage is of the kinds that do not crash LMDB.
private final class DamagedFile {
    struct Outcomes {
        var wrong = 0
        var refused = 0
    }

    static let rowCount = 150

    let environment: Environment
    let table: Table
    private let directory = ScratchDirectory()
    private var random = SeededGenerator(suite: "SealTests")
    private let content: [UInt8]
    /// The offsets of the table's branches and leaves.
    private var pages: [Int] = []

    /// The keys of the rows, at odd places, and absent ones around them.
    private static let probes = (0...2 * rowCount).map {
        bytes("key \(1_000 + $0)") + [UInt8](repeating: 46, count: 400)
    }
    private static let keys = (0..<rowCount).map { probes[2 * $0 + 1] }
    static let values = (0..<rowCount).map {
        bytes("value \(1_000 + $0)") + [UInt8](repeating: 33, count: $0 == 70 ? 9_000 : 50)
    }

    init(isSealed: Bool) throws {
        environment = try directory.makeFile(pageBytes: 4_096)
        if isSealed { try environment.sealIfEmpty() }
        table = try environment.openTables(["rows"])[0]
        var writing = try WriteTransaction(environment)
        for (key, value) in zip(Self.keys, Self.values) {
            try writing.put(key.rawSpan, value.rawSpan, in: table)
        }
        try writing.commit()
        content = try FileSystem.contents("\(directory.path)/data.mdb", bytesMax: 16 << 20) ?? []
        pages = stride(from: 2 * 4_096, to: content.count, by: 4_096).filter {
            [1, 2].contains(word($0 + 10)) && nodes($0).count > 2
        }
    }

    private func word(_ offset: Int) -> Int { Int(content[offset]) | Int(content[offset + 1]) << 8 }

    private func isLeaf(_ page: Int) -> Bool { word(page + 10) == 2 }

    private func nodes(_ page: Int) -> [Int] {
        stride(from: 16, to: word(page + 12), by: 2).map { page + word(page + $0) }
    }

    private func write(_ bytes: [UInt8], at offset: Int) throws {
        try File("\(directory.path)/data.mdb", .readWrite).write(bytes.rawSpan, at: offset)
    }

    private func bytesOfWord(_ word: Int) -> [UInt8] { [UInt8(word & 255), UInt8(word >> 8)] }

    func replace(_ old: [UInt8], by new: [UInt8]) throws {
        for place in content.indices
        where content[place] == old[0] && content[place...].starts(with: old) {
            try write(new, at: place)
        }
    }

    func hideLastRowOfLeaf() throws -> [UInt8] {
        let page = try #require(pages.first(where: isLeaf))
        let node = try #require(nodes(page).last)
        try write(bytesOfWord(word(page + 12) - 2), at: page + 12)
        return Array(content[(node + 8)...].prefix(word(node + 6)))
    }

    private func flipped(in range: Range<Int>) -> (offset: Int, bytes: [UInt8]) {
        let offset = Int.random(in: range, using: &random)
        return (offset, [content[offset] ^ UInt8.random(in: 1...255, using: &random)])
    }

    private func change(for harm: SealTests.Harm, to page: Int) -> (offset: Int, bytes: [UInt8])? {
        let nodes = nodes(page)
        let order = nodes.indices.dropFirst().shuffled(using: &random)
        let (node, other) = (nodes[order[0]], nodes[order[1]])
        let value = node + 8 + word(node + 6)
        switch harm {
        case .key: return flipped(in: (node + 8)..<(node + 16))
        case .value:
            guard isLeaf(page), word(node + 4) == 0 else { return nil }
            return flipped(in: value..<(value + word(node)))
        case .length: return isLeaf(page) ? flipped(in: node..<(node + 4)) : nil
        case .count: return (page + 12, bytesOfWord(word(page + 12) - 2))
        case .offset: return (page + 16 + 2 * order[0], bytesOfWord(other - page))
        case .child: return isLeaf(page) ? nil : (node, bytesOfWord(word(other)))
        }
    }

    func tryOnEachPage(_ harm: SealTests.Harm) throws -> Outcomes {
        let intact = readAll()
        #expect(intact.wrong == 0 && intact.refused == 0)
        var total = Outcomes()
        for page in pages {
            guard let (offset, bytes) = change(for: harm, to: page) else { continue }
            try write(bytes, at: offset)
            let outcomes = readAll()
            total.wrong += outcomes.wrong
            total.refused += outcomes.refused
            try write(Array(content[offset...].prefix(bytes.count)), at: offset)
        }
        return total
    }

    func keys(valuedKeyBytesMin: Int) throws(LMDBError) -> [ByteString] {
        let reading = try ReadTransaction(environment)
        let reader = reading.reader
        var cursor = try reader.cursor(in: table, valuedKeyBytesMin: valuedKeyBytesMin)
        var keys: [ByteString] = []
        while keys.count <= Self.rowCount, try cursor.moveToNext() {
            keys.append(ByteString(copying: cursor.key))
        }
        return keys
    }

    /// Looks up and seeks each row and each gap, and lists the table.
    func readAll() -> Outcomes {
        var outcomes = Outcomes()
        func judge(_ isRight: (Reader) throws -> Bool) {
            do {
                let reading = try ReadTransaction(environment)
                if try !isRight(reading.reader) { outcomes.wrong += 1 }
            } catch { outcomes.refused += 1 }
        }
        for (place, key) in Self.probes.enumerated() {
            let row = min(place / 2, Self.rowCount - 1)
            let (next, value) = (Self.keys[row], Self.values[row])
            judge { reader in
                guard let found = try reader.get(key.rawSpan, in: table) else {
                    return place % 2 == 0
                }
                return place % 2 == 1 && found.hasSameBytes(as: value.rawSpan)
            }
            judge { reader in
                let found = try reader.get(likelyAbsent: key.rawSpan, in: table)?.copiedBytes()
                return found == (place % 2 == 1 ? value : nil)
            }
            judge { reader in
                var cursor = try reader.cursor(in: table)
                let isPast = place / 2 == Self.rowCount
                guard try cursor.seek(atOrAfter: key.rawSpan) else { return isPast }
                guard !isPast, cursor.key.hasSameBytes(as: next.rawSpan) else { return false }
                return cursor.value.hasSameBytes(as: value.rawSpan)
            }
        }
        judge { try $0.highestKey(in: table) == Self.keys.last }
        let all = Self.keys.map { ByteString(copying: $0.rawSpan) }
        for bytesMin in [0, Int.max] { judge { _ in try keys(valuedKeyBytesMin: bytesMin) == all } }
        return outcomes
    }
}
