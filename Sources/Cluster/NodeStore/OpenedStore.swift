import Bytes
package import Clocks
package import HistoryStore
import LMDB
package import LogCommands
package import Raft
package import RaftStore
package import Replica
package import StateMachine

/// A node's state at a start: opened or rebuilt, and brought in line with the log.
package struct OpenedStore {
    /// What a start finds on the node's disk.
    package struct Sources {
        let node: NodeID
        let log: any NodeLog
        let snapshots: SnapshotStore
        let statePath: String
        let settings: StateSettings
        /// The last entry that was applied before this start, if that is known.
        package var lastApplied: AppliedPosition?
        /// The highest level that this node can apply. The simulator also plays older versions.
        package var levelMax = ClusterLevel.newest
        /// Gets the error if temporary files cannot be deleted, which does not prevent a start.
        package var reportLeftovers: (SnapshotError) -> Void = { _ in }

        package init(
            node: NodeID,
            log: any NodeLog,
            snapshots: SnapshotStore,
            statePath: String,
            settings: StateSettings
        ) {
            (self.node, self.log, self.snapshots) = (node, log, snapshots)
            (self.statePath, self.settings) = (statePath, settings)
        }

        /// Whether the other members can elect a leader.
        fileprivate var hasPeers: Bool {
            log.memberships.last?.membership.isQuorum { $0 != node } ?? false
        }
    }

    package let state: StateDirectory
    package let tables: StateTables
    package let machine: Machine
    /// The corruption that was found in this state before the last stop, if any.
    package let divergence: Divergence?
    let sources: Sources
    /// Whether the state was marked as corrupt before this start, which may have replaced it.
    private var wasCorrupt = false

    /// Also repairs state and log if the process stopped while it replaced them by the leader's
    /// snapshot.
    /// - Parameters:
    ///   - willInstall: gets the snapshot that a repair is about to install.
    ///   - found: gets the state that was opened, and then any that a repair installs.
    package static func open(
        _ sources: Sources,
        willInstall: (SnapshotManifest) -> Void = { _ in },
        found: (StateDirectory) throws(StoreError) -> Void
    ) throws(StoreError) -> OpenedStore {
        removeLeftovers(of: sources, hasState: false)
        sources.settings.room.grant(leaving: StandingGrants.floorsAtStart(sources.settings))
        let wasCorrupt = try DivergenceMarker(directory: sources.statePath).read() != nil
        var state = try openState(sources)
        while true {
            try found(state)
            var opened = try OpenedStore(state, sources)
            opened.wasCorrupt = wasCorrupt
            switch try opened.dueRepair() {
            case .keep:
                guard let lost = try opened.lostSnapshot() else { return opened }
                let reason = "snapshot \(lost.name) of the leader is damaged or missing"
                sources.settings.reportRepair(.snapshot, reason)
                try StateDirectory.setAside(sources.statePath)
                state = try openState(sources)
            case .beginBehind(let newest):
                try sources.log.beginBehind(newest)
                return opened
            case .install(let covering):
                willInstall(covering)
                state = try install(covering, sources)
            }
        }
    }

    /// A snapshot may have been accepted for the room of the log and the snapshots that it
    /// replaces, which the last process has not freed, or for that of the old state.
    private static func install(_ manifest: SnapshotManifest, _ sources: Sources)
        throws(StoreError) -> StateDirectory
    {
        func attempt() throws(StoreError) -> StateDirectory {
            let (path, snapshots) = (sources.statePath, sources.snapshots)
            return try .install(
                manifest,
                at: path,
                snapshots: snapshots,
                settings: sources.settings
            )
        }
        do { return try attempt() } catch {
            guard case .diskFull = error else { throw error }
        }
        try sources.log.slots.returnSurplus()
        do { try sources.snapshots.prune(onRecord: [manifest]) } catch { throw StoreError(error) }
        try sources.log.record(manifest, keeping: 1)
        do { return try attempt() } catch {
            guard case .diskFull = error else { throw error }
        }
        return try .move(
            manifest,
            to: sources.statePath,
            snapshots: sources.snapshots,
            settings: sources.settings
        )
    }

    private static func openState(_ sources: Sources) throws(StoreError) -> StateDirectory {
        let rebuild = RebuildSources(
            snapshots: sources.snapshots,
            log: sources.log,
            beginning: sources.log.beginning,
            hasPeers: sources.hasPeers
        )
        return try .open(sources.statePath, sources: rebuild, settings: sources.settings)
    }

    private static func removeLeftovers(of sources: Sources, hasState: Bool) {
        do { try sources.snapshots.removeLeftovers(hasState: hasState) } catch {
            sources.reportLeftovers(error)
        }
    }

    private init(_ state: StateDirectory, _ sources: Sources) throws(StoreError) {
        (self.state, self.sources) = (state, sources)
        divergence = try DivergenceMarker(directory: state.path).read().map {
            Divergence(equalAt: $0.equalAt, differsAt: $0.differsAt)
        }
        // An empty state that awaits the leader's snapshot starts where the log begins.
        let beginning =
            state.origin.awaitsLeader
            ? try sources.log.ends().first.previous : sources.log.beginning
        do throws(StateError) {
            tables = try StateTables.open(state.environment)
            machine = try Machine(
                environment: state.environment,
                tables: tables,
                beginning: beginning.rawValue,
                levelMax: sources.levelMax
            )
        } catch { throw .database("\(state.path): \(error)") }
    }

    package var applied: (index: LogIndex, term: Term) {
        (LogIndex(machine.summary.appliedIndex), Term(machine.summary.appliedTerm))
    }

    private func dueRepair() throws(StoreError) -> StartRepair {
        guard !state.origin.awaitsLeader else { return .keep }
        let (first, last) = try sources.log.ends()
        return try StartRepair.due(applied: applied, first: first, last: last) {
            index throws(StoreError) in
            try sources.log.storedTerm(at: index)
        } newest: { () throws(StoreError) in
            do throws(SnapshotError) { return try sources.snapshots.newestVerified() } catch {
                if case .noneVerifies = error, try lostSnapshot() != nil { return nil }
                throw StoreError(error)
            }
        }
    }

    /// The snapshot behind which the log begins, if the state lacks it and a leader can send
    /// another. Call it when that snapshot cannot be installed.
    private func lostSnapshot() throws(StoreError) -> SnapshotManifest? {
        guard !state.origin.awaitsLeader, sources.hasPeers,
            applied.index.next < (try sources.log.ends().first)
        else { return nil }
        return sources.log.manifests.last { $0.index > applied.index }
    }

    /// Checks that the log continues the state. Only then are the copies deleted that lack a
    /// manifest, since otherwise one of them may be all that is left.
    package func confirmContinuity() throws(StoreError) {
        guard !state.origin.awaitsLeader else { return }
        let ((first, last), (index, term)) = (try sources.log.ends(), applied)
        guard index.next >= first, index <= last else {
            let end = index < first ? "starts at \(first.rawValue)" : "ends at \(last.rawValue)"
            throw .database(
                "log \(end) but state ends at \(index.rawValue); data directory is incomplete"
            )
        }
        let held = try sources.log.storedTerm(at: index)
        guard held == term else {
            throw .database(
                "\(state.path): entry \(index.rawValue) has term \(term.rawValue), but "
                    + "\(held.rawValue) in the log; part of the data directory was replaced"
            )
        }
        Self.removeLeftovers(of: sources, hasState: true)
    }

    /// What Raft starts with. An entry that was applied before this start counts as committed.
    package var restoredState: RestoredState {
        var restored = sources.log.restoredState(applied: applied.index)
        if sources.lastApplied?.mayBeTorn == false {
            restored.commit(through: sources.lastApplied, in: sources.log)
        }
        return restored
    }

    /// Opens the history as of this state, and drops it if it was derived from a corrupt one. The
    /// parameters are those of `History.init`.
    package func openHistory(
        at path: String,
        owner: [UInt8],
        retention: HistoryRetention,
        now: WallTime,
        wake: @escaping @Sendable () -> Void
    ) throws(StoreError) -> History {
        let lastIndex = try sources.log.ends().last
        let history = History(
            directory: path,
            owner: owner,
            applied: machine.summary.clientIndex,
            replayThrough: machine.summary.restores.clientIndex(ofEntry: lastIndex.rawValue),
            retention: retention,
            now: now.millisecondsSince1970,
            wake: wake
        )
        if wasCorrupt { history.distrust() }
        if divergence == nil { history.upkeep.trust() }
        return history
    }
}

extension DamagedLog {
    /// Verifies the state, and plans a log that begins behind it.
    package func repair(behindStateIn path: String, snapshots: String, settings: StateSettings)
        throws(StoreError) -> LogRepair
    {
        var state: LogPosition?
        if let row = try StateDirectory.verifiedSummary(in: path, settings: settings) {
            let summary: StateSummary
            do { summary = try StateSummary(decoding: row.rawSpan) } catch {
                throw .database("\(path): \(error)")
            }
            let index = LogIndex(summary.appliedIndex)
            state = LogPosition(term: Term(summary.appliedTerm), index: index)
        }
        return try repair(behind: state) { () throws(StoreError) in
            do throws(SnapshotError) {
                return try SnapshotStore(directory: snapshots).newestVerified().map {
                    LogPosition(term: $0.term, index: $0.index)
                }
            } catch { throw StoreError(error) }
        }
    }
}
