import Bytes
import ChangeRecords
import LMDB
import LogCommands
import StateMachine

/// Checks the undos and rewinds of an `UndoClient` against the true states: after each, what it
/// concerns equals its past state, and one that was refused has changed nothing.
final class UndoChecker {
    enum Scope {
        case entry(UInt64)
        case keys(to: UInt64)
        case znodes(to: UInt64)
    }

    private struct Reversal {
        let scope: Scope
        let isOnlyMissing: Bool
        /// The last entry committed when the reversal or its preview was sent; the plan knows it.
        let sentAfter: UInt64
        /// The index of the reversal's entry; 0 if it made none, and nil if that is unknown.
        var index: UInt64?
    }

    private struct Content: Equatable {
        var value: [UInt8]
        var flags: UInt64 = 0
        var kind = ZnodeKind.persistent
        var accessList: [ACLEntry] = []
    }

    private struct Item {
        let content: Content
        var stat: Stat?
    }

    /// For each index, the entry's last action on each name, and the state after the entry.
    private var changes: [UInt64: [ByteString: ChangeAction]] = [:]
    private var states: [(index: UInt64, items: [ByteString: Item])] = []
    /// An index at which the cluster was at a served level.
    private var servedSince = UInt64.max
    private unowned let run: SimulationRun
    private var reversals: [Reversal] = []
    private var newest: UInt64 = 0
    private var reversalEntries: Set<UInt64> = []
    /// Indexes of the client's last entries.
    private(set) var recentChanges: [UInt64] = []
    let dates: DateChecker

    init(run: SimulationRun) {
        self.run = run
        dates = DateChecker(run: run)
    }

    func committed(_ entry: CommittedEntry) {
        newest = entry.index
        dates.committed(entry)
        let payload = entry.payload
        guard payload.firstPlace(of: "undo") != nil else { return }
        recentChanges = recentChanges.suffix(5) + [entry.index]
        let kind = CommandKind(of: payload.rawSpan)
        if kind == .transaction || kind == .multi { reversalEntries.insert(entry.index) }
    }

    /// - Returns: the reversal's number.
    func asked(_ scope: Scope, isOnlyMissing: Bool, preview: UInt64?) -> Int {
        reversals.append(
            Reversal(scope: scope, isOnlyMissing: isOnlyMissing, sentAfter: preview ?? newest)
        )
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

    func judge(_ entries: [CommittedEntry], by truth: [ChangeEvent]) throws {
        try replay(entries, with: truth)
        dates.judge(by: truth)
        let acknowledged = Set(reversals.compactMap(\.index)).subtracting([0])
        let applied = reversalEntries.filter { changes[$0] != nil }
        if let missing = acknowledged.subtracting(applied).min() {
            return run.invariants.fail("the acknowledged reversal \(missing) changed nothing")
        }
        for index in applied.sorted() {
            let origin = acknowledged.contains(index) ? index : nil
            let isExplained = reversals.contains {
                $0.index == origin && $0.sentAfter < index && holds($0, at: index)
            }
            guard isExplained else {
                let asked = reversals.first { $0.index == index }.map { "\($0)" } ?? "no response"
                return run.invariants.fail(
                    "entry \(index) is no undo or rewind that was asked for (\(asked)), after:\n"
                        + history(through: index)
                )
            }
            run.tally.reversals += 1
            let before = state(after: index - 1)
            run.tally.kindsRestored += state(after: index).count { name, item in
                before[name].map { $0.content.kind != item.content.kind } ?? false
            }
        }
    }

    // MARK: The true states

    /// Computes the true states by a state machine, since records lack kinds and some counters.
    private func replay(_ entries: [CommittedEntry], with truth: [ChangeEvent]) throws {
        for event in truth {
            switch event.subject {
            case .key(let change) where change.key.bytes.starts(with: "undo/".utf8):
                changes[event.index, default: [:]][change.key] = event.action
            case .znode(let change) where change.path.bytes.starts(with: "/undo".utf8):
                changes[event.index, default: [:]][change.path] = event.action
            default: break
            }
        }
        let (machine, tables, file) = try NodeStorage(
            directory: "\(run.directory)/undo",
            mutant: nil
        ).openEmpty()
        var batch: [CommittedEntry] = []
        for entry in entries {
            batch.append(entry)
            guard let changed = changes[entry.index] else { continue }
            _ = try machine.apply(batch)
            batch = []
            if machine.summary.level.isServed {
                servedSince = min(servedSince, entry.index)
            }
            var items = states.last?.items ?? [:]
            let transaction = try ReadTransaction(file)
            for name in Set(items.keys).union(changed.keys) {
                items[name] = try Self.item(name, in: StateView(transaction.reader, tables: tables))
            }
            states.append((entry.index, items))
        }
    }

    private static func item(_ name: ByteString, in view: borrowing StateView) throws -> Item? {
        let bytes = name.bytes
        if let key = try view.key(bytes.rawSpan) {
            return Item(content: Content(value: try view.record(of: key).value, flags: key.flags))
        }
        guard let znode = try view.znode(bytes.rawSpan) else { return nil }
        let (data, list) = (try view.data(of: znode), try view.aclEntries(znode.acl))
        return Item(
            content: Content(value: data, kind: znode.kind, accessList: list),
            stat: znode.stat
        )
    }

    private func state(after index: UInt64) -> [ByteString: Item] {
        states.last { $0.index <= index }?.items ?? [:]
    }

    /// The last changes, for the report of a violation.
    private func history(through index: UInt64) -> String {
        states.filter { $0.index <= index }.suffix(16).flatMap { entry, items in
            (changes[entry] ?? [:]).sorted { $0.key < $1.key }.map { name, action in
                let kind = items[name].map { " \($0.content.kind) \($0.content.value)" } ?? ""
                return "\(entry) \(action) \(name.text)\(kind)"
            }
        }.joined(separator: "\n")
    }

    // MARK: Judging

    private func holds(_ reversal: Reversal, at index: UInt64) -> Bool {
        let all = Set(changes.values.flatMap(\.keys))
        let znodes = all.filter { $0.bytes.first == UInt8(ascii: "/") }
        let (names, target): (Set<ByteString>, UInt64)
        var (isOfLists, mayBeOfLists) = (false, false)
        switch reversal.scope {
        case .entry(let entry):
            let undone = (changes[entry] ?? [:]).filter { !reversal.isOnlyMissing || $1 == .delete }
            (names, target) = (Set(undone.keys), entry - 1)
            isOfLists = undone.values.allSatisfy { $0 == .acl }
        case .keys(let to): (names, target) = (all.subtracting(znodes), to)
        case .znodes(let to):
            (names, target) = (znodes, to)
            // A rewind of nothing but lists also restores those of ephemeral znodes.
            let known = changes.filter { $0.key > to && $0.key <= reversal.sentAfter }.values
            mayBeOfLists = ([changes[index] ?? [:]] + known).joined().allSatisfy {
                $0.value == .acl || !znodes.contains($0.key)
            }
        }
        let written = Set((changes[index] ?? [:]).keys)
        let (past, before, now) = (
            state(after: target), state(after: index - 1), state(after: index)
        )
        // A concurrent write to a name that the reversal did not write counts as coming after it.
        let concurrent = changes.filter { $0.key > reversal.sentAfter && $0.key < index }.values
        let later = concurrent.flatMap(\.keys)
        guard written.isSubset(of: names), written.allSatisfy({ Self.isInTurn($0, in: now) }) else {
            return false
        }
        return names.subtracting(Set(later).subtracting(written)).allSatisfy { name in
            let (old, found, left) = (past[name]?.content, before[name], now[name])
            // So does a concurrent write of the data, if the reversal wrote only the list.
            let isSetLater =
                changes[index]?[name] == .acl && concurrent.contains { $0[name] == .set }
            if isOfLists || isSetLater || mayBeOfLists && written.contains(name) {
                return left?.content.accessList == old?.accessList
                    && left?.content.value == found?.content.value
            }
            let isOfSession = (old ?? found?.content)?.kind == .ephemeral
            let isPlaceholder =
                found?.stat?.isPlaceholder == true && Self.number(of: name) == nil && old != nil
                && [[.open], old?.accessList].contains(found?.content.accessList)
            let isBelowEphemeral = now.contains {
                $1.content.kind == .ephemeral && name.bytes.starts(with: $0.bytes + "/".utf8)
            }
            let isTaken = found != nil && !isPlaceholder || isBelowEphemeral
            if isOfSession || reversal.isOnlyMissing && isTaken {
                return !written.contains(name)
            }
            let isBehind = left?.stat?.nextSequence ?? .max < past[name]?.stat?.nextSequence ?? 0
            if isBehind, reversal.sentAfter >= servedSince { return false }
            guard old == nil, let stat = left?.stat else { return left?.content == old }
            return stat.childCount > 0 || later.contains { $0.bytes.starts(with: name.bytes) }
        }
    }

    /// Whether the parent of a sequential znode will not give out its number again.
    private static func isInTurn(_ name: ByteString, in state: [ByteString: Item]) -> Bool {
        guard state[name] != nil, let number = number(of: name) else { return true }
        return number < state[ByteString(ZnodeWalk.parent(of: name.bytes))]?.stat?.nextSequence ?? 0
    }

    private static func number(of name: ByteString) -> Int32? {
        Int32(String(decoding: name.bytes.suffix(10), as: UTF8.self))
    }
}
