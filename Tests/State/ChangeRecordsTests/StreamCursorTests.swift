import Bytes
import ChangeRecords
import LogCommands
import SeededRandom
import Testing

/// Records in which each entry deletes these keys.
func records(
    _ entries: [(index: UInt64, keys: [String])],
    limits: RecordLimits = .standard
) -> [UInt8] {
    var writer = RecordWriter(limits: limits)
    for (index, keys) in entries where !keys.isEmpty {
        writer.beginEntry(index: index, header: CommandHeader())
        for key in keys { writer.deleteKey(Array(key.utf8).rawSpan, previousIndex: 1) }
        writer.endEntry()
    }
    return writer.records
}

extension StreamCursor {
    /// - Returns: "KEY POSITION" for each event.
    mutating func take(
        _ records: [UInt8],
        _ range: ClosedRange<UInt64>,
        countMax: Int = .max,
        budget: Int = .max,
        hiding hidden: ByteString = ""
    ) throws -> (events: [String], progress: Progress) {
        var events: [String] = []
        let progress = try read(
            records.rawSpan,
            covering: range,
            budget: budget,
            isVisible: { ByteString(copying: $0.name) != hidden },
            deliver: { change, position in
                events.append("\(ByteString(copying: change.name)) \(position)")
                return events.count < countMax
            }
        )
        return (events, progress)
    }
}

@Suite struct StreamCursorTests {
    private let two = records([(5, ["a1", "b", "a2", "a3", "c"]), (7, ["a4"])])

    private func cursor(
        _ selector: ChangeSelector = .prefix("a"),
        after index: UInt64
    ) -> StreamCursor {
        StreamCursor(selector: selector, after: StreamPosition(index: index))
    }

    @Test func `the last change that a client sees of an entry has no ordinal`() throws {
        var (all, limited) = (cursor(after: 3), cursor(after: 3))
        #expect(try all.take(two, 4...9).events == ["a1 5.0", "a2 5.2", "a3 5", "a4 7"])
        #expect(all.position == StreamPosition(index: 9))
        #expect(try limited.take(two, 4...9, hiding: "a3").events == ["a1 5.0", "a2 5", "a4 7"])
    }

    @Test(arguments: [1, 2, 7])
    func `changes that do not match or are hidden count against the budget`(budget: Int) throws {
        let others = (0..<50).map { $0.isMultiple(of: 2) ? "b" : "ax" }
        let long = records([(5, others + ["a1"] + others + ["a2"] + others), (7, others + ["a3"])])
        var (limited, events, steps) = (cursor(after: 3), [String](), 0)
        while limited.position.completeIndex < 9, steps < 1_000 {
            events += try limited.take(long, 4...9, budget: budget, hiding: "ax").events
            steps += 1
        }
        #expect(events == ["a1 5.50", "a2 5", "a3 7"])
        // While it looks ahead, each step first reads the waiting change again.
        let stepsMax = 100 / max(1, budget - 1) + 200 / budget + 9
        #expect((200 / (budget + 1)...stepsMax).contains(steps))
    }

    @Test func `records that begin too late are a gap, also within an entry`() throws {
        var early = cursor(after: 2)
        #expect(try early.take(two, 4...9) == ([], .gap))
        #expect(early.position == StreamPosition(index: 2))
        var cut = cursor(after: 4)
        #expect(try cut.take(two, 4...9, countMax: 1) == (["a1 5.0"], .paused))
        #expect(try cut.take(records([(7, ["a4"])]), 6...9) == ([], .gap))
    }

    @Test func `a paused cursor does not read the changes before its place again`() throws {
        var paused = cursor(after: 4)
        #expect(try paused.take(two, 4...9, countMax: 2).events == ["a1 5.0", "a2 5.2"])
        var damaged = two
        let firstTag = 13
        damaged[firstTag] = 0xff
        #expect(throws: RecordError.self) { try RecordReader.events(in: damaged.rawSpan) }
        #expect(try paused.take(damaged, 4...9).events == ["a3 5", "a4 7"])
    }

    @Test func `a paused cursor goes on in a record that has other previous values`() throws {
        func record(withPreviousOf carrier: String) -> [UInt8] {
            var writer = RecordWriter()
            writer.beginEntry(index: 5, header: CommandHeader())
            for key in ["a1", "a2", "a3"] {
                writer.deleteKey(Array(key.utf8).rawSpan, previousIndex: 1)
                // As long as a change, so that the same offset is another one's.
                let old = [UInt8](repeating: 0, count: 8)
                if key == carrier, writer.beginPrevious(flags: 0, byteCount: old.count) {
                    writer.appendPrevious(old.rawSpan)
                }
            }
            writer.endEntry()
            return writer.records
        }
        var paused = cursor(after: 4)
        #expect(try paused.take(record(withPreviousOf: "a1"), 5...5, countMax: 1).1 == .paused)
        #expect(try paused.take(record(withPreviousOf: "a3"), 5...5).events == ["a2 5.1", "a3 5"])
    }

    @Test func `a cursor never goes back`() throws {
        var ahead = cursor(after: 20)
        #expect(try ahead.take(two, 4...9) == ([], .done))
        ahead.skip(through: 3)
        #expect(ahead.position == StreamPosition(index: 20))
        var last = cursor(after: .max)
        #expect(try last.take(two, 4...9) == ([], .done))
    }

    @Test func `records outside their range or out of order are refused`() {
        var (first, second) = (cursor(after: 4), cursor(after: 4))
        #expect(throws: RecordError.misplaced(index: 7)) { try first.take(two, 4...6) }
        #expect(throws: RecordError.misplaced(index: 5)) { try second.take(two + two, 4...9) }
    }

    @Test func `any mix of overlaps, pauses and resumptions gives each change once`() throws {
        var random = SeededGenerator(suite: "StreamCursorTests")
        let entries = (1...UInt64(60)).map { index in
            let keys = (0..<Int.random(in: 0...5, using: &random)).map {
                (Bool.random(using: &random) ? "a" : "b") + "\(index)-\($0)"
            }
            return (index: index, keys: keys)
        }
        var cursor = cursor(after: 0)
        var seen: [Substring] = []
        while cursor.position.completeIndex < 60 {
            let next = Int(cursor.position.nextIndex)
            let first = max(1, min(60, next + Int.random(in: -4...1, using: &random)))
            let last = min(60, first + Int.random(in: 0...6, using: &random))
            let part = records(Array(entries[(first - 1)..<last]))
            let range = UInt64(first)...UInt64(last)
            let count = Int.random(in: 1...4, using: &random)
            let events = try cursor.take(part, range, countMax: count).events
            seen += events.map { $0.split(separator: " ")[0] }
            guard let id = events.last?.split(separator: " ")[1] else { continue }
            cursor = StreamCursor(selector: .prefix("a"), after: try #require(StreamPosition(id)))
        }
        #expect(seen.map { String($0) } == entries.flatMap(\.keys).filter { $0.hasPrefix("a") })
    }

    @Test(arguments: [
        (ChangeSelector.prefix(""), true), (.prefix("bi"), true), (.prefix("big/77"), true),
        (.key("big/3"), true), (.key("big"), false), (.prefix("app/"), false),
        (.subtree("/"), false), (.service("big/"), false),
    ])
    func `an entry that is not kept ends only the streams that it may concern`(
        _ selector: ChangeSelector,
        _ ends: Bool
    ) throws {
        var limits = RecordLimits.standard
        limits.changeBytesMax = 40
        let bytes = records([(5, (10..<30).map { "big/\($0)" }), (6, ["x"])], limits: limits)
        try RecordReader.validate(bytes.rawSpan, covering: 5...6)
        var (before, after) = (cursor(selector, after: 4), cursor(selector, after: 5))
        #expect(try before.take(bytes, 5...6).progress == (ends ? .notKept(index: 5) : .done))
        #expect(try after.take(bytes, 5...6).progress == .done)
    }

    @Test(arguments: [
        (ChangeSelector.subtree("/app"), "/app", true), (.subtree("/app"), "/app/a/b", true),
        (.subtree("/app"), "/apple", false), (.subtree("/"), "/app", true),
        (.znode("/app"), "/app/a", false), (.service("Web"), "wEB", true),
        (.service("web"), "web2", false), (.key("a"), "A", false), (.prefix("ap"), "apple", true),
    ])
    func `a selector matches its names`(_ selector: ChangeSelector, _ name: String, _ does: Bool) {
        let bytes = Array(name.utf8)
        let kinds = ChangeKind.allCases.filter { selector.matches($0, name: bytes.rawSpan) }
        #expect(kinds == (does ? [selector.kind] : []))
    }

    @Test(arguments: [
        "", ".", "1.", ".1", "+1", "-0", "1.+2", "1.2.3", "0.0", "1.4294967296", " 1",
    ])
    func `other text is no position`(_ text: String) {
        #expect(StreamPosition(text) == nil)
    }
}
