import Bytes
import LogCommands
import Raft
import Replica
import StateMachine

/// A run of one seed in which two operators restore snapshots into a cluster with all faults of
/// `SimulationRun`, while a client writes, and others take locks and revoke tokens.
///
/// Each snapshot has a number of its own in all its keys and znodes. So a state shows which one it
/// holds, and whether all of it.
package final class RestoreRun {
    /// How a restore ended for its operator.
    package enum Ending: String, CaseIterable, Sendable {
        case restored, busy, failed
        /// Its node stopped, or could not learn the outcome.
        case unknown
    }

    let cluster: SimulationRun
    var isCalm: Bool { cluster.isCalm }
    package private(set) var endings: [Ending: Int] = [:]
    /// How often the indexes of a replaced key or znode were compared.
    package var comparedCount: Int { indexes.changeCount }
    /// How often a lock or a revocation was checked across a restore.
    package var survivalCount: Int { survivors.survivalCount }
    private let mutant: RestoreMutant?
    private var survivors = SurvivorChecker()
    /// The clients that have proposed all their commands.
    private var settled: [LastingClient] = []
    private var operators: [RestoreOperator] = []
    private var snapshotCount = 0
    /// Snapshots by the index of their restore, as a node or an operator saw it.
    private var restored: [UInt64: Int] = [:]
    private var failed: Set<Int> = []
    private var withoutKeys: Set<Int> = []
    private var indexes: RestoredIndexChecker
    /// The highest index that a client was told.
    private(set) var acknowledged: UInt64 = 0

    static let second: Int64 = 1_000_000

    /// - Parameter directory: where the states are stored; best in memory.
    package init(seed: UInt64, mutant: RestoreMutant? = nil, directory: String) throws {
        self.mutant = mutant
        indexes = RestoredIndexChecker(mutant: mutant)
        cluster = try SimulationRun(
            seed: seed,
            nodes: nil,
            mutant: nil,
            isMutantIdle: false,
            directory: directory
        )
    }

    package var tracer: ((String) -> Void)? {
        get { cluster.tracer }
        set { cluster.tracer = newValue }
    }

    func after(_ microseconds: Int64, _ action: @escaping () -> Void) {
        cluster.plan(at: cluster.now + microseconds, action)
    }

    func fail(_ text: String) { cluster.invariants.fail(text) }

    /// - Returns: the first violation; nil if there was none.
    package func run() -> Violation? {
        defer { cluster.clean() }
        for host in cluster.hosts { host.start(in: cluster) }
        _ = cluster.await(seconds: 30) {
            cluster.hosts.allSatisfy { $0.process?.summary.level == .newest }
        }
        operators = [RestoreOperator(in: self), RestoreOperator(in: self)]
        for person in operators { person.planRestore() }
        planWrite()
        for client in LastingClient.all { plan(client) }
        planInspection()
        cluster.injector.begin()
        cluster.pass(until: cluster.now + cluster.settings.faultyMicroseconds)
        cluster.injector.end()
        cluster.isCalm = true
        judge()
        return cluster.invariants.violation
    }

    // MARK: Clients

    func makeSnapshot() throws -> NumberedSnapshot {
        snapshotCount += 1
        var snapshot = try NumberedSnapshot(number: snapshotCount, against: settled, in: cluster)
        snapshot.source.revivesTokens = mutant == .revivesTokens
        if !snapshot.source.scope.hasConsulData { withoutKeys.insert(snapshot.number) }
        return snapshot
    }

    /// - Parameter ending: how the restore ended; nil if the operator's node has stopped.
    func ended(_ snapshot: NumberedSnapshot, _ ending: RestoreSequence.Ending?) {
        cluster.trace("snapshot \(snapshot.number): \(ending.map { "\($0)" } ?? "node stopped")")
        switch ending {
        case .restored(let index):
            endings[.restored, default: 0] += 1
            if index <= max(snapshot.acknowledgedBefore, snapshot.source.summary.clientIndex) {
                fail("snapshot \(snapshot.number) is restored at index \(index), which is too low")
            }
            acknowledged = max(acknowledged, index)
            record(snapshot.number, at: index)
            if mutant == .endsNewerSessions { propose(settled.flatMap(\.ending)[...]) {} }
        case .failed(let failure):
            endings[failure == .busy ? .busy : .failed, default: 0] += 1
            if case .invalid(let reason) = failure { fail("a restore is refused: \(reason)") }
            failed.insert(snapshot.number)
        case .unknown, nil: endings[.unknown, default: 0] += 1
        }
    }

    private func plan(_ client: LastingClient) {
        after(cluster.dice.skewed(1_000...(10 * Self.second))) { [unowned self] in
            propose(client.payloads[...]) { [unowned self] in settled.append(client) }
        }
    }

    /// Proposes one payload after the other, until one has no outcome.
    private func propose(_ payloads: ArraySlice<[UInt8]>, then finish: @escaping () -> Void) {
        guard let payload = payloads.first else { return finish() }
        let place = cluster.dice.pick(cluster.hosts).place
        Proposer.propose(payload, at: place, in: cluster) { [unowned self] completion in
            if case .applied = completion { propose(payloads.dropFirst(), then: finish) }
        }
    }

    private func planWrite() {
        after(cluster.dice.skewed(1_000...Self.second)) { [unowned self] in
            guard !isCalm else { return }
            planWrite()
            let before = acknowledged
            // Some values are long enough for a blob, whose ID must follow those of a snapshot.
            let value = [UInt8](repeating: 1, count: cluster.dice.pick([1, 2_500]))
            let write = KeyOperation(verb: .set, key: "other", value: value)
            let host = cluster.dice.pick(cluster.hosts)
            Proposer.propose(write.encode(CommandHeader()), at: host.place, in: cluster) {
                [unowned self] completion in
                guard case .applied(let index, _) = completion else { return }
                if index <= before { fail("a write has index \(index), after \(before)") }
                acknowledged = max(acknowledged, index)
            }
        }
    }

    // MARK: Checks

    private func planInspection() {
        after(Self.second / 4) { [unowned self] in
            for process in cluster.hosts.compactMap(\.process) { inspect(process) }
            planInspection()
        }
    }

    private func inspect(_ process: NodeProcess) {
        read(process) { view in
            if let flaw = try indexes.flaw(in: view) {
                let text = "node \(process.host.id.rawValue): \(flaw)"
                cluster.invariants.fail(text, breaking: .indexesSurviveRestores)
            }
            if let (text, promise) = try survivors.flaw(in: view) {
                cluster.invariants.fail(
                    "node \(process.host.id.rawValue): \(text)",
                    breaking: promise
                )
            }
            let marks = try view.summary.restores
            if marks.znodesIndex > 0 {
                let number = try NumberedSnapshot.ofZnodes(in: view)
                record(number, at: marks.znodesIndex)
                if marks.znodesIndex == marks.index, withoutKeys.contains(number) { return }
            }
            if marks.index > 0 { record(try NumberedSnapshot.ofKeys(in: view), at: marks.index) }
        }
    }

    private func read(_ process: NodeProcess, _ body: (borrowing StateView) throws -> Void) {
        do { try process.front.read(body) } catch {
            fail("node \(process.host.id.rawValue): \(error)")
        }
    }

    private func record(_ number: Int, at index: UInt64) {
        if let other = restored.updateValue(number, forKey: index), other != number {
            fail("index \(index) restores the snapshots \(other) and \(number)")
        }
    }

    private var processes: [NodeProcess] { cluster.members.compactMap(\.process) }

    private var hasStaging: Bool {
        var isFound = false
        for process in processes {
            read(process) { view in if try view.staging != nil { isFound = true } }
        }
        return isFound
    }

    private func judge() {
        cluster.pass(until: cluster.now + 3 * Self.second)
        cluster.replacements.awaitRepairs()
        let isQuiet = cluster.await(seconds: 300) {
            !cluster.replacements.isUnderWay && operators.allSatisfy(\.isIdle) && !hasStaging
        }
        if !isQuiet { fail("a restore does not end, or its rows stay staged") }
        checkLastRestore()
        for process in processes {
            inspect(process)
            read(process) { view in
                var check = ReferenceCheck(view) { [unowned self] flaw in
                    fail("node \(process.host.id.rawValue): \(flaw.text)")
                    return false
                }
                try check.run()
            }
        }
        let numbers = Array(restored.values)
        if Set(numbers).count < numbers.count { fail("a snapshot is restored twice") }
        if let number = failed.intersection(numbers).min() {
            fail("snapshot \(number) is restored, and its operator was told that it is not")
        }
    }

    /// Without faults a restore succeeds, if not at a node whose disk stays full.
    private func checkLastRestore() {
        let before = endings[.restored]
        let isRestored = cluster.await(seconds: 300) {
            if endings[.restored] != before { return true }
            if operators[0].isIdle { operators[0].restore() }
            return false
        }
        if !isRestored { fail("no restore succeeds without faults") }
        let isEverywhere = cluster.await(seconds: 60) {
            cluster.members.allSatisfy { $0.process?.summary.restores.index == restored.keys.max() }
        }
        if !isEverywhere { fail("the last restore does not reach all members") }
    }
}
