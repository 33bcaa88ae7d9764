import Bytes
import LMDB
import Logging
import MetricTypes
package import Raft
import RaftStore
import Replica
import ServerMetrics
package import StateMachine
import Synchronization

/// The state's files in a server, with metrics and log lines of what is applied to them. Used by
/// one thread at a time.
final class StateFiles: ApplySurroundings {
    private var directory: StateDirectory
    private var source: StateSource
    private var prefetcher = RowPrefetcher()
    private let currentState: CurrentState
    private let counters: NodeCounters
    private let logger: Logger
    /// When the present batch began, in microseconds.
    private var applyBegan: Int64 = 0
    /// When the present installation began, in milliseconds.
    private var installBegan: Int64 = 0
    private var nextShrinkCheck: Int64 = 0
    private var shrinkBegan: Int64?
    private var quotaLines = LogLineLimiter()

    /// - Parameter directory: that of `currentState`.
    init(
        _ directory: StateDirectory,
        _ tables: StateTables,
        _ currentState: CurrentState,
        _ counters: NodeCounters,
        _ logger: Logger
    ) {
        self.directory = directory
        source = StateSource(environment: directory.environment, tables: tables)
        self.currentState = currentState
        self.counters = counters
        self.logger = logger
    }

    func close() throws(StoreError) { try directory.close() }

    /// Allocates blocks for about so many bytes. False if the disk is full.
    func ensureRoom(_ bytes: Int) throws(ReplicaError) -> Bool {
        do { return try directory.ensureRoom(bytes) } catch { throw .log(error) }
    }

    /// Keeps blocks for deletes. False if the disk is full.
    func ensureReserve() throws(ReplicaError) -> Bool {
        do { return try directory.ensureReserve(RuntimeLimits.stateReserveBytes) } catch {
            throw .log(error)
        }
    }

    func prepare(_ task: ApplyTask) throws(ReplicaError) -> Bool {
        guard case .apply(let batch) = task else { return true }
        var bytes = 0
        for entry in batch.entries { bytes += entry.payload.count + RuntimeLimits.entryStateBytes }
        guard try ensureRoom(bytes) else { return false }
        applyBegan = HostClock.microseconds()
        counters.applying(batch.entries, at: applyBegan)
        prefetcher.prefetch(batch.entries, from: source)
        return true
    }

    func performed(_ task: ApplyTask) {
        switch task {
        case .apply(let batch): counters.applied(batch.entries, since: applyBegan)
        case .install(let manifest), .refill(let manifest): installed(manifest)
        case .barrier, .chores: break
        }
    }

    func exceeded(_ excess: QuotaExcess) {
        counters.rare.quotaExceeded(isRefused: excess.isRefused)
        guard let omitted = quotaLines.admit(now: HostClock.monotonic()) else { return }
        var facts: Logger.Metadata = [
            "quota": "\(excess.path)", excess.measure.rawValue: "\(excess.amount)",
            excess.isHard ? "hard-limit" : "soft-limit": "\(excess.limit)",
        ]
        if omitted > 0 { facts["omitted"] = "\(omitted)" }
        logger.warning(
            excess.isRefused ? "quota exceeded; write refused" : "quota exceeded",
            metadata: facts
        )
    }

    private func installed(_ manifest: SnapshotManifest) {
        let milliseconds = HostClock.monotonic() - installBegan
        counters.rare.snapshotInstalled(milliseconds: milliseconds)
        counters.lastRestoreMicroseconds.store(milliseconds * 1_000, ordering: .relaxed)
        logger.notice(
            "installed snapshot from leader",
            metadata: [
                "snapshot": "\(manifest.name)", "bytes": "\(manifest.byteCount)",
                "milliseconds": "\(milliseconds)",
            ]
        )
    }

    func install(
        _ manifest: SnapshotManifest
    ) throws(ReplicaError) -> OpenState {
        installBegan = HostClock.monotonic()
        do throws(StoreError) {
            try directory.stopShrinking()
            directory = try currentState.install(manifest)
        } catch { throw .log(error) }
        return try open()
    }

    var isShrinking: Bool { directory.isShrinking }

    /// Deletes the part of a smaller file that was written so far.
    func stopShrinking() throws(ReplicaError) {
        do { try directory.stopShrinking() } catch { throw .log(error) }
    }

    /// Takes a step towards a smaller file, if much of this one is free.
    /// - Returns: the same state in that file, after the last step.
    func shrinkIfDue() throws(ReplicaError) -> OpenState? {
        let now = HostClock.monotonic()
        do throws(StoreError) {
            if !directory.isShrinking {
                guard now >= nextShrinkCheck else { return nil }
                let isRecent = shrinkBegan.map { now - $0 < RuntimeLimits.shrinkPauseMilliseconds }
                try directory.beginShrinkingIfDue(onlyIfUrgent: isRecent == true)
                if directory.isShrinking { shrinkBegan = now }
            }
            nextShrinkCheck = now + RuntimeLimits.shrinkCheckMilliseconds
            guard let smaller = try currentState.shrink(directory) else { return nil }
            directory = smaller
        } catch {
            if error.isFatal { throw .log(error) }
            logger.error("failed to shrink the state, will retry: \(error)")
            nextShrinkCheck = HostClock.monotonic() + RuntimeLimits.shrinkRetryMilliseconds
            return nil
        }
        let milliseconds = HostClock.monotonic() - (shrinkBegan ?? now)
        logger.notice("\(directory.origin)", metadata: ["milliseconds": "\(milliseconds)"])
        return try open()
    }

    private func open() throws(ReplicaError) -> OpenState {
        do throws(StateError) {
            let tables = try StateTables.open(directory.environment)
            source = StateSource(environment: directory.environment, tables: tables)
            return (try directory.machine(tables), tables, directory.environment)
        } catch { throw .state(error) }
    }

    func keepOnly(_ manifest: SnapshotManifest) throws(ReplicaError) {
        do throws(StoreError) { try currentState.keepOnly(manifest) } catch { throw .log(error) }
    }
}

extension StateDirectory {
    /// A `Machine` that allocates disk space before it touches new pages.
    /// - Parameter beginning: the index before the first entry, if the state is empty.
    package func machine(
        _ tables: StateTables,
        beginning: LogIndex = .zero
    ) throws(StateError) -> Machine {
        try Machine(
            environment: environment,
            tables: tables,
            beginning: beginning.rawValue
        ) { page throws(StateError) in
            let hasRoom: Bool
            do throws(StoreError) { hasRoom = try self.ensureRoom(behindPage: page) } catch {
                throw .file("\(error)")
            }
            if !hasRoom { throw .storage(.diskFull(.put)) }
        }
    }
}
