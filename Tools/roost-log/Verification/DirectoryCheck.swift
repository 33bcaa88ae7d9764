import Backup
import Raft
import RaftStore
import StateMachine

/// Checks a whole data directory: the log's pages and entries, each snapshot, the state, and
/// whether the three fit together.
struct DirectoryCheck {
    private let directory: InspectedDirectory
    private(set) var findings: [Finding] = []
    /// A description of what was checked.
    private(set) var report: [(name: String, text: String)] = []
    private(set) var log: LogVerdict?

    private var state: StateSummary?
    /// The newest snapshot from which the state can be rebuilt.
    private var newestSnapshot: SnapshotManifest?
    private var entries = EntryCheck()

    init(_ directory: InspectedDirectory) { self.directory = directory }

    /// The worst class of the findings.
    var worst: Finding.Class? {
        Finding.Class.allCases.first { group in findings.contains { $0.group == group } }
    }

    /// What the findings mean, and what to do. It suggests discarding the state only if that can be
    /// rebuilt.
    var advice: String {
        guard worst == .stateMismatch, !canRebuildState else { return worst?.meaning ?? "clean" }
        return "state is damaged or missing, and snapshots and log cannot rebuild it; keep the "
            + "directory, it may hold the only copy. A member of a cluster gets the leader's state "
            + "when it starts; otherwise see what roost-log recover saves, or restore a backup"
    }

    private var canRebuildState: Bool {
        guard let commit = log?.commit else { return false }
        return (newestSnapshot?.index ?? commit.beginning) >= commit.firstIndex.previous
    }

    mutating func run() throws {
        // The state is checked before the log, so that the log has every applied entry even if a
        // server is running.
        try checkState()
        try checkLog()
        try checkSnapshots()
        checkFit()
    }

    private mutating func record(_ group: Finding.Class, _ place: String, _ damage: Damage) {
        if findings.count < InspectorLimits.findingsMax {
            findings.append(Finding(group, place, damage))
        }
    }

    /// Returns damage as the result; other errors end the check.
    private static func damage(_ error: StoreError) throws(StoreError) -> [Damage] {
        guard case .damaged(_, let damage) = error else { throw error }
        return damage
    }

    // MARK: State

    private mutating func checkState() throws {
        guard let found = directory.state else {
            report.append(("state", "none"))
            return
        }
        guard !found.condition.mayBeTorn else {
            report.append(("state", "not checked; \(found.condition.text(isServed: false))"))
            return
        }
        var damage: [Damage] = []
        do throws(StoreError) {
            if let found = try found.verifyPages() { damage = [found] }
        } catch { damage = try Self.damage(error) }
        guard damage.isEmpty else {
            for damage in damage { record(.stateMismatch, "state", damage) }
            report.append(("state", "damaged"))
            return
        }
        try checkReferences(try ReplayOrigin.all(of: directory).first(where: \.isOwnState))
        state = try found.summary()
        report.append(("state", "intact, applied up to \(state?.appliedIndex ?? 0)"))
    }

    private mutating func checkReferences(_ base: ReplayOrigin?) throws {
        guard let base else { return }
        let (group, place) = Finding.place(of: base)
        for damage in try Self.references(in: base) { record(group, place, damage) }
    }

    /// Records of a state that refer to missing ones. A running server's state is read in one
    /// transaction.
    static func references(in base: ReplayOrigin) throws -> [Damage] {
        try references(in: StateSource(base: base, scratch: "/nowhere"))
    }

    static func references(in source: StateSource) throws -> [Damage] {
        var flaws: [Damage] = []
        do {
            try source.read { view in
                var check = ReferenceCheck(view) { flaw in
                    flaws.append(Damage(.record, "table \(flaw.table): \(flaw.text)"))
                    return flaws.count < InspectorLimits.flawsMax
                }
                try check.run()
            }
        } catch let error as StateError { flaws.append(Damage(.record, "\(error)")) }
        return flaws
    }

    /// Compares digests by a replay, which takes long.
    mutating func replay(scratch: String) throws {
        guard worst != .logDamage else {
            report.append(("replay", "skipped: the log is damaged"))
            return
        }
        var check = DigestCheck(try Replay(directory, scratch: scratch))
        try check.run()
        findings += check.findings
        report.append(("replay", check.report))
    }

    // MARK: Log

    private mutating func checkLog() throws {
        let verdict: LogVerdict
        do throws(StoreError) {
            let applied =
                directory.isServed ? nil : try AppliedPosition.read(dataDirectory: directory.path)
            verdict = try directory.log.verify(applied: applied)
        } catch {
            for damage in try Self.damage(error) { record(.logDamage, "log", damage) }
            report.append(("log", "damaged"))
            return
        }
        log = verdict
        for damage in verdict.damage { record(.logDamage, "log", damage) }
        if let torn = verdict.torn { record(.tornTail, "log", torn) }
        if verdict.damage.isEmpty { try checkEntries() }
        report.append(("log", text(verdict)))
    }

    private mutating func checkEntries() throws {
        guard let commit = log?.commit, commit.firstIndex <= commit.lastIndex else { return }
        entries.watched = watchedIndexes()
        var entries = entries
        try directory.log.forEachEntry(commit.firstIndex...commit.lastIndex) { item in
            entries.add(item)
            return true
        }
        self.entries = entries
        for damage in entries.damage { record(.logDamage, "log", damage) }
    }

    /// The entries whose terms must match those in the state or a snapshot.
    private func watchedIndexes() -> Set<LogIndex> {
        let snapshots = (try? directory.snapshots().compactMap(\.manifest?.index)) ?? []
        return Set(snapshots + [LogIndex(state?.appliedIndex ?? 0)])
    }

    private func text(_ verdict: LogVerdict) -> String {
        let numbers = verdict.statistics
        let whole = verdict.damage.isEmpty ? "intact" : "damaged"
        guard let commit = verdict.commit else { return whole }
        return "\(whole), entries \(commit.firstIndex.rawValue) to \(commit.lastIndex.rawValue) in "
            + "\(numbers.records) writes; \(numbers.pages) pages, \(numbers.freePages) "
            + "free; write \(commit.transaction)"
    }

    // MARK: Snapshots

    private mutating func checkSnapshots() throws {
        let found = try directory.snapshots()
        var whole = 0
        for snapshot in found {
            let damage = try Self.verify(snapshot, isServed: directory.isServed)
            for damage in damage { record(.snapshotDamage, "snapshot \(snapshot.name)", damage) }
            guard damage.isEmpty, let manifest = snapshot.manifest else { continue }
            whole += 1
            if let summary = try snapshot.summary() {
                try checkReferences(ReplayOrigin(source: .snapshot(snapshot), summary: summary))
            }
            checkTerm(manifest)
            if newestSnapshot == nil { newestSnapshot = manifest }
        }
        try checkRecorded(found)
        report.append(("snapshots", "\(found.count), \(whole) intact"))
    }

    /// Reports a newest recorded snapshot without a file; no repair needs an older one. Checks
    /// twice, since a running server may have replaced one meanwhile.
    private mutating func checkRecorded(_ found: [InspectedSnapshot]) throws {
        let contents: LogContents
        do throws(StoreError) { contents = try directory.log.contents() } catch {
            // The damage was reported with the log.
            _ = try Self.damage(error)
            return
        }
        let present = found + (try directory.snapshots())
        for manifest in contents.manifests.suffix(1)
        where !present.contains(where: { $0.isRecorded(as: manifest) }) {
            record(
                .snapshotDamage,
                "snapshot \(manifest.name)",
                Damage(.snapshot, index: manifest.index, "listed in the log but missing")
            )
        }
    }

    private mutating func checkTerm(_ manifest: SnapshotManifest) {
        guard let term = entries.terms[manifest.index], term != manifest.term else { return }
        // A later leader's snapshot may have come to replace entries that were never committed.
        guard term > manifest.term || manifest.index <= log?.commit?.hardState.commit ?? .zero
        else {
            return
        }
        let text = "term is \(manifest.term.rawValue), \(term.rawValue) in the log"
        let damage = Damage(.snapshot, index: manifest.index, text)
        record(.snapshotDamage, "snapshot \(manifest.name)", damage)
    }

    /// Verifies one snapshot. One that a running server has deleted meanwhile counts as valid.
    static func verify(
        _ snapshot: InspectedSnapshot,
        isServed: Bool
    ) throws -> [Damage] {
        var damage = try snapshot.verify()
        if damage.isEmpty, let manifest = snapshot.manifest {
            let summary = try snapshot.summary()
            let applied = (summary?.appliedIndex ?? 0, summary?.appliedTerm ?? 0)
            if applied != (manifest.index.rawValue, manifest.term.rawValue) {
                let text = "copy ends at entry \(applied.0), term \(applied.1)"
                damage.append(Damage(.snapshot, index: manifest.index, text))
            }
        }
        if isServed, !damage.isEmpty, snapshot.isGone() { return [] }
        return damage
    }

    // MARK: Fit

    /// Checks that log, snapshots and state continue each other without a gap.
    private mutating func checkFit() {
        guard let log, log.damage.isEmpty, let commit = log.commit else { return }
        let reached = commit.firstIndex.previous...commit.lastIndex
        if let state {
            if let snapshot = unfinishedInstallation(state, commit) {
                let text = "of snapshot \(snapshot.name) is unfinished; the server completes it"
                return report.append(("installation", text))
            }
            checkFit(state, commit, reached)
            if !canRebuildState, !findings.contains(where: { $0.place.hasPrefix("snapshot") }) {
                report.append(("rebuild", "not possible before the next snapshot; keep the state"))
            }
        } else if !findings.contains(where: { $0.place == "state" }) {
            guard !canRebuildState else { return }
            let base = newestSnapshot?.index ?? .zero
            let text =
                "cannot be rebuilt: the newest intact snapshot ends at entry \(base.rawValue), "
                + "the log has \(commit.firstIndex.rawValue) to "
                + "\(commit.lastIndex.rawValue)"
            record(.stateMismatch, "state", Damage(.gap, index: base.next, text))
        }
    }

    /// The leader's snapshot that only one of state and log has taken yet, by the rule of a start.
    private func unfinishedInstallation(_ state: StateSummary, _ commit: LogCommit)
        -> SnapshotManifest?
    {
        let applied = (index: LogIndex(state.appliedIndex), term: Term(state.appliedTerm))
        let repair = StartRepair.due(
            applied: applied,
            first: commit.firstIndex,
            last: commit.lastIndex,
            term: {
                $0.next == commit.firstIndex ? commit.baseTerm : entries.terms[$0] ?? applied.term
            },
            newest: { newestSnapshot }
        )
        switch repair {
        case .keep: return nil
        case .install(let snapshot), .beginBehind(let snapshot): return snapshot
        }
    }

    private mutating func checkFit(
        _ state: StateSummary,
        _ commit: LogCommit,
        _ reached: ClosedRange<LogIndex>
    ) {
        let applied = LogIndex(state.appliedIndex)
        guard reached.contains(applied) else {
            let text =
                "applied up to \(applied.rawValue), but the log has "
                + "\(commit.firstIndex.rawValue) to \(commit.lastIndex.rawValue)"
            record(.stateMismatch, "state", Damage(.gap, index: applied, text))
            return
        }
        let term =
            applied == reached.lowerBound ? commit.baseTerm : entries.terms[applied]
        guard let term, term.rawValue != state.appliedTerm else { return }
        let text = "term is \(state.appliedTerm), \(term.rawValue) in the log"
        record(.stateMismatch, "state", Damage(.chain, index: applied, text))
    }
}
