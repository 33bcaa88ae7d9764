import Bytes
import LMDB
import LogCommands
import Raft
import RaftStore
import StateMachine

/// A start for rebuilding a state.
struct ReplayOrigin {
    enum Source {
        /// An empty state, before the cluster's first entry.
        case nothing
        case snapshot(InspectedSnapshot)
        /// The state that the server has applied.
        case state(InspectedState)
    }

    let source: Source
    let summary: StateSummary
    /// The node's state was found corrupt, and this is that state, or a snapshot of it from after
    /// the last match.
    var isDoubtful = false
    var index: LogIndex { LogIndex(summary.appliedIndex) }

    /// Whether it is the server's own state, not a snapshot.
    var isOwnState: Bool {
        if case .state = source { return true }
        return false
    }

    private static func nothing(_ directory: InspectedDirectory) -> ReplayOrigin {
        // An unreadable log is reported where it is read.
        let beginning = (try? directory.log.contents())?.commit?.beginning.rawValue ?? 0
        return ReplayOrigin(source: .nothing, summary: StateSummary(beginning: beginning))
    }

    var text: String {
        switch source {
        case .nothing: "empty state"
        case .snapshot(let snapshot): "snapshot \(snapshot.name)"
        case .state: "current state"
        }
    }

    /// All starts of a directory with readable metadata, newest first. They are verified when they
    /// are used.
    static func all(of directory: InspectedDirectory) throws -> [ReplayOrigin] {
        let equalAt = try directory.divergence?.equalAt
        var bases: [ReplayOrigin] = []
        if let state = directory.state, state.trust.isTrusted || directory.isServed {
            // A state without entries has no summary.
            if let summary = try state.summary() {
                var base = ReplayOrigin(source: .state(state), summary: summary)
                base.isDoubtful = equalAt != nil
                bases.append(base)
            }
        }
        for snapshot in try directory.snapshots()
        where snapshot.damage.isEmpty && snapshot.fileBytes != nil {
            if let summary = try snapshot.wholeSummary() {
                var base = ReplayOrigin(source: .snapshot(snapshot), summary: summary)
                base.isDoubtful = equalAt.map { base.index > $0 } ?? false
                bases.append(base)
            }
        }
        bases.append(nothing(directory))
        return bases.sorted { $0.index > $1.index }
    }

    /// The damage in it, if any.
    func damage() throws -> [Damage] {
        switch source {
        case .nothing: []
        case .snapshot(let snapshot): try snapshot.verify()
        case .state(let state): try state.verifyPages().map { [$0] } ?? []
        }
    }

    /// Reads it without a copy.
    func read<Result>(
        scratch: String,
        _ body: (StateView) throws -> Result
    ) throws -> Result {
        let environment: Environment
        switch source {
        case .nothing: return try ScratchState(from: self, in: scratch).read(body)
        case .snapshot(let snapshot): environment = try snapshot.open()
        case .state(let state): environment = try state.open()
        }
        let tables = try StateTables.open(environment, create: false)
        let transaction = try ReadTransaction(environment)
        return try body(StateView(transaction.reader, tables: tables))
    }
}
