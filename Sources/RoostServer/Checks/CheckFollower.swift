import Bytes
import Commands
import ConsulProtocol
import HealthChecks
import Logging
import NIOCore
import Replica
import StateMachine
import Watches

/// Follows the checks of this server's catalog node: has them run, and writes their results.
///
/// After each change the catalog is compared with the last results, so one that was lost on the way
/// is written again. Belongs to one event loop.
final class CheckFollower: LoopClient {
    /// Blocking queries are numbered from 0.
    private static let topicID = BlockingQueryID(rawValue: .max)
    private static let retryMilliseconds: Int64 = 1_000

    private struct Followed {
        /// As the catalog has it.
        let definition: ByteString
        let probe: CheckProbe
        var result: CheckResult?
        /// Whether the result is on its way to the catalog.
        var isProposed = false

        var isAlias: Bool { probe.type == "alias" }
    }

    private let replica: ReplicaHandle
    private let loop: any EventLoop
    private let node: ByteString
    private let logger: Logger
    private let run: ([RunnableCheck]) -> Void
    private var slot: ClientSlot?
    private var followed: [ByteString: Followed] = [:]
    private var topics: Set<Topic> = []
    /// The checks whose results are on their way, by the tags of their proposals.
    private var proposed: [UInt32: ByteString] = [:]
    private var lastTag: UInt32 = 0
    private var retry: Scheduled<Void>?

    /// - Parameter run: gets all checks that have to be run, whenever one is added, changed or
    ///   removed.
    init(
        _ replica: ReplicaHandle,
        on loop: any EventLoop,
        node: ByteString,
        logger: Logger,
        run: @escaping ([RunnableCheck]) -> Void
    ) {
        self.replica = replica
        self.loop = loop
        self.node = node
        self.logger = logger
        self.run = run
    }

    /// Call it once, after the front ends were opened, which also want to know of changes.
    func begin() {
        slot = replica.attach(self)
        let others = replica.onTopics
        replica.onTopics = { [weak self] woken in
            others?(woken)
            // They are sorted, and this is the highest.
            guard let self, woken.last == Self.topicID else { return }
            if let slot { replica.wantsFlush(slot) }
        }
        refresh()
    }

    func stop() {
        retry?.cancel()
        if let slot { replica.detach(slot) }
        slot = nil
    }

    // MARK: The catalog

    /// Reads the node's checks, and writes the results that the catalog lacks.
    private func refresh() {
        guard slot != nil, replica.status.notServingReason == nil else { return }
        do {
            try replica.begin()
            defer { replica.end() }
            let checks = try replica.read { view throws(StateError) -> [CheckDefinition] in
                let checks = try view.checks(node: node).map(\.definition)
                follow(checks)
                try deriveAliases(view)
                return checks
            }
            for check in checks { write(check) }
        } catch {
            logger.error("failed to read the catalog", metadata: ["error": "\(error)"])
        }
    }

    private func follow(_ checks: [CheckDefinition]) {
        var new: [ByteString: Followed] = [:]
        var runnable: [RunnableCheck] = []
        var isSame = true
        for check in checks {
            guard let definition = check.probe else { continue }
            var entry = followed[check.id]
            if entry?.definition != definition {
                entry = probe(definition, of: check).map {
                    Followed(definition: definition, probe: $0)
                }
                isSame = false
            }
            guard let entry else { continue }
            new[check.id] = entry
            if entry.isAlias { continue }
            runnable.append(
                RunnableCheck(
                    id: check.id,
                    probe: entry.probe,
                    status: check.status,
                    output: check.output
                )
            )
        }
        isSame = isSame && new.count == followed.count
        followed = new
        if !isSame { run(runnable) }
    }

    /// Nil if it does not decode, as one that a newer version wrote.
    private func probe(_ definition: ByteString, of check: CheckDefinition) -> CheckProbe? {
        do throws(DecodeError) {
            return try CheckProbe(definition: definition.bytes)
        } catch {
            logger.error(
                "cannot run a check",
                metadata: ["check": "\(check.id)", "error": "\(error.text)"]
            )
            return nil
        }
    }

    /// Alias checks follow from the catalog alone.
    private func deriveAliases(_ view: borrowing StateView) throws(StateError) {
        var wanted: Set<Topic> = [.nodeChecks(node)]
        let byTarget = Dictionary(grouping: followed.filter(\.value.isAlias)) { _, entry in
            entry.probe.aliasNode.bytes.isEmpty ? node : entry.probe.aliasNode
        }
        for (target, aliases) in byTarget {
            wanted.formUnion([.nodeChecks(target), .node(target)])
            let services = aliases.map(\.value.probe.aliasService)
            let checks = try view.checks(node: target, services: services)
            for (id, entry) in aliases {
                let result = try CheckResult(ofAlias: id, entry.probe, on: target, checks, view)
                followed[id]?.result = result
            }
        }
        for topic in wanted.subtracting(topics) {
            replica.topics.subscribe(Self.topicID, to: topic)
        }
        for topic in topics.subtracting(wanted) {
            replica.topics.unsubscribe(Self.topicID, from: topic)
        }
        topics = wanted
    }

    // MARK: Results

    /// The runner has a result.
    func handle(_ result: CheckResult, of id: ByteString) {
        guard slot != nil, followed[id] != nil else { return }
        followed[id]?.result = result
        do {
            try replica.begin()
            defer { replica.end() }
            let record = try replica.read { view throws(StateError) in
                try view.check(node: node, id: id)
            }
            if let record { write(record.definition) }
        } catch {
            logger.error("failed to read the catalog", metadata: ["error": "\(error)"])
        }
    }

    /// Writes a check's last result, if the catalog has another.
    private func write(_ check: CheckDefinition) {
        guard let slot, let entry = followed[check.id], !entry.isProposed,
            let result = entry.result,
            result.status != check.status || result.output != check.output
        else { return }
        lastTag &+= 1
        proposed[lastTag] = check.id
        followed[check.id]?.isProposed = true
        let command = UpdateCheck(
            node: check.node,
            checkID: check.id,
            status: result.status,
            output: result.output
        )
        replica.propose(command.encode(CommandHeader()), from: slot, tag: lastTag)
    }

    // MARK: Replica

    func completed(tag: UInt32, _ completion: Completion) {
        guard let id = proposed.removeValue(forKey: tag) else { return }
        followed[id]?.isProposed = false
        switch completion {
        // There may be a later result.
        case .applied, .barrier: if let slot { replica.wantsFlush(slot) }
        case .refused: tryAgain()
        }
    }

    private func tryAgain() {
        guard retry == nil, slot != nil else { return }
        let delay = TimeAmount.milliseconds(Self.retryMilliseconds)
        retry = loop.assumeIsolated().scheduleTask(in: delay) { [weak self] in
            guard let self else { return }
            retry = nil
            refresh()
        }
    }

    func flush() { refresh() }

    func watchFired(_ event: ZnodeWatchEvent) {}
    func sessionEnded(_ reason: SessionEnd) {}
}
