import Bytes
import ChangeRecords
import LogCommands
import StateMachine

/// Checks the undos and rewinds of an `UndoClient` against the true changes: after each, what it
/// concerns equals its past state, and one that was refused has changed nothing.
final class UndoChecker {
    enum Scope {
        case entry(UInt64)
        case keys(to: UInt64)
        case znodes(to: UInt64)
    }

    private struct Reversal {
        let scope: Scope
        /// Committed when it was sent, and so known to its plan.
        let sentAfter: UInt64
        /// Of its entry; 0: it made none; nil: unknown.
        var index: UInt64?
    }

    private struct Content: Equatable {
        let value: [UInt8]?
        let flags: UInt64
    }

    /// What an entry left of each name that it changed; nil: deleted.
    private typealias Changes = [ByteString: Content?]

    private unowned let run: SimulationRun
    private var reversals: [Reversal] = []
    private var newest: UInt64 = 0
    private var reversalEntries: Set<UInt64> = []
    /// Indexes of the client's last entries.
    private(set) var recentChanges: [UInt64] = []

    init(run: SimulationRun) { self.run = run }

    func committed(_ entry: CommittedEntry) {
        newest = entry.index
        let payload = entry.payload
        guard payload.firstRange(of: "undo".utf8) != nil else { return }
        recentChanges = recentChanges.suffix(5) + [entry.index]
        let kind = CommandKind(of: payload.rawSpan)
        if kind == .transaction || kind == .multi { reversalEntries.insert(entry.index) }
    }

    /// - Returns: its number.
    func asked(_ scope: Scope) -> Int {
        reversals.append(Reversal(scope: scope, sentAfter: newest))
        return reversals.count - 1
    }

    func answered(_ number: Int, by response: HTTPExchange.Response) {
        if response.status == 200 {
            reversals[number].index = response.number(after: "\"Index\":").map { UInt64($0) }
        } else if response.status != 500 {
            reversals[number].index = 0
            if response.status == 409 { run.tally.reversalsRefused += 1 }
        }
    }

    func judge(by truth: [ChangeEvent]) {
        let changes = Self.changes(in: truth)
        let acknowledged = Set(reversals.compactMap(\.index)).subtracting([0])
        let applied = reversalEntries.filter { changes[$0] != nil }
        if let missing = acknowledged.subtracting(applied).min() {
            return run.invariants.fail("the acknowledged reversal \(missing) changed nothing")
        }
        for index in applied.sorted() {
            let origin = acknowledged.contains(index) ? index : nil
            let isExplained = reversals.contains {
                $0.index == origin && $0.sentAfter < index && Self.holds($0, at: index, changes)
            }
            guard isExplained else {
                return run.invariants.fail("entry \(index) is no undo or rewind that was asked for")
            }
            run.tally.reversals += 1
        }
    }

    private static func changes(in truth: [ChangeEvent]) -> [UInt64: Changes] {
        var changes: [UInt64: Changes] = [:]
        for event in truth {
            switch event.subject {
            case .key(let change) where change.key.bytes.starts(with: "undo/".utf8):
                let content = change.version.map { Content(value: $0.value, flags: $0.flags) }
                changes[event.index, default: [:]].updateValue(content, forKey: change.key)
            case .znode(let change) where change.path.bytes.starts(with: "/undo".utf8):
                let content = event.action == .delete ? nil : Content(value: change.data, flags: 0)
                changes[event.index, default: [:]].updateValue(content, forKey: change.path)
            default: break
            }
        }
        return changes
    }

    private static func holds(_ reversal: Reversal, at index: UInt64, _ changes: [UInt64: Changes])
        -> Bool
    {
        func state(after end: UInt64) -> [ByteString: Content] {
            var state: [ByteString: Content] = [:]
            for entry in changes.keys.sorted() where entry <= end {
                for (name, content) in changes[entry] ?? [:] { state[name] = content }
            }
            return state
        }
        let all = Set(changes.values.flatMap(\.keys))
        let znodes = all.filter { $0.bytes.first == UInt8(ascii: "/") }
        let (names, target): (Set<ByteString>, UInt64) =
            switch reversal.scope {
            case .entry(let entry): (Set((changes[entry] ?? [:]).keys), entry - 1)
            case .keys(let to): (all.subtracting(znodes), to)
            case .znodes(let to): (znodes, to)
            }
        let written = Set((changes[index] ?? [:]).keys)
        let (past, now) = (state(after: target), state(after: index))
        // Writes that overlapped it, to names that it did not write, count as having come later.
        let later = changes.filter { $0.key > reversal.sentAfter && $0.key < index }
        let excused = Set(later.values.flatMap(\.keys)).subtracting(written)
        return written.isSubset(of: names)
            && names.subtracting(excused).allSatisfy { past[$0] == now[$0] }
    }
}
