package import Clocks
import HistoryStore
import LMDB
import Platform
import Raft
package import RaftStore
package import Replica
import StateMachine

/// Takes the driver's `SnapshotJob`s, performs them, and reports their results. One thread at a
/// time uses it.
package final class SnapshotWorker {
    /// The copy that is under way.
    package private(set) var copier: SnapshotCopier?
    private let store: RunningStore
    private let sharedStatus: SharedStatus
    private let volume: any SnapshotVolume
    private var nextRoomCheck = MonotonicTime.min
    private var keptFreeBytes = 0
    /// The size of the state when the copy began.
    private var expectedBytes = 0
    private var logScan: LogScan?
    private var snapshotScan: SnapshotScan?

    package init(store: RunningStore, volume: any SnapshotVolume, sharedStatus: SharedStatus) {
        (self.store, self.volume, self.sharedStatus) = (store, volume, sharedStatus)
    }

    private var snapshots: SnapshotStore { store.snapshots }

    /// Whether the worker only looks at the disk's room, and whether a snapshot is due.
    package var isAtRest: Bool { store.drive { driver, _ in driver.areSnapshotsAtRest } }

    /// A state that cannot be read counts as not restoring, so that its copy reports the error.
    private var isRestoring: Bool {
        let environment = store.currentState.environment
        let use = environment.bufferUse
        if use.active.hasEmptiedTable || use.frozen?.hasEmptiedTable == true { return true }
        let isStaging = try? StateSource(environment: environment, tables: .open(environment))
            .read { view throws(StateError) in try view.staging != nil }
        return isStaging == true
    }

    /// Performs one job, if one is due.
    /// - Parameter performer: passes the job on to `perform`.
    /// - Returns: nil after a job; otherwise the time until which to wait, unless woken.
    package func step(by performer: (SnapshotJob) throws(SnapshotError) -> SnapshotOutcome)
        -> MonotonicTime?
    {
        keepRoomIfDue()
        let stateBytes = store.surroundings.stateBytes(store.currentState.environment)
        let lastIndex = LogIndex(sharedStatus.current.last)
        let isRestoring = self.isRestoring
        let next = store.drive { [log = store.logMetadata] driver, now in
            let facts = SnapshotFacts(
                recorded: log.snapshots,
                logBytes: log.bytes,
                lastIndex: lastIndex,
                stateBytes: stateBytes,
                knowsMembers: log.membership(at: driver.applied)?.membership.isEmpty != true,
                isRestoring: isRestoring
            )
            return driver.nextSnapshotJob(facts, now: now)
        }
        switch next {
        case .wait(let end): return end
        case .perform(let job):
            do throws(SnapshotError) {
                let outcome = try performer(job)
                store.drive { driver, now in driver.finished(job, outcome, now: now) }
            } catch { store.drive { driver, now in driver.failed(job, error, now: now) } }
            return nil
        }
    }

    /// - Parameter pace: while the copy is read back, gets the bytes since its last call.
    package func perform(_ job: SnapshotJob, pace: (Int) -> Void) throws(SnapshotError)
        -> SnapshotOutcome
    {
        switch job {
        case .lookFor(let manifest): if try !snapshots.has(manifest) { return .missing }
        case .checkLog(let bytes, let begins): return try checkLog(bytes: bytes, begins: begins)
        case .check(let manifest, let bytes, let begins):
            if begins { snapshotScan = SnapshotScan(of: manifest) }
            switch try snapshotScan?.advance(bytesMax: bytes, in: snapshots) {
            case .underWay: break
            case .intact, nil: return .complete
            case .missing: return .missing
            case .damaged(let reason): return .damaged(reason: reason)
            }
        case .setAside(let manifest, _): try snapshots.setAside(manifest)
        case .keepLog:
            let stateBytes = store.surroundings.stateBytes(store.currentState.environment)
            try volume.keepDamagedLog(leaving: keptFreeBytes + 2 * min(stateBytes, .max / 8))
        case .prune(let recorded): try prune(recorded: recorded)
        case .beginCopy(let stateBytes): try beginCopy(stateBytes: stateBytes)
        case .copy(let bytes): if try continueCopy(bytesMax: bytes) { return .complete }
        case .flushHistory: store.history.upkeep.flush()
        case .seal: return .sealed(try seal(pace: pace))
        case .publish(let manifest):
            try snapshots.adopt(snapshots.copyPath, as: manifest)
            copier = nil
        case .announce(let manifest, let logBytes):
            store.logMetadata.subtract(logBytes)
            store.replica.post(.snapshotTaken(manifest))
        case .discard: try copier.take()?.discard()
        case .withdraw(let manifest): try snapshots.remove(manifest)
        case .dropOutdated(let index):
            for manifest in try snapshots.list() where manifest.index <= index {
                try snapshots.remove(manifest)
            }
            do { try FileSystem.remove(store.damagedPath) } catch { throw .disk(error) }
        }
        return .done
    }

    private func checkLog(bytes: Int, begins: Bool) throws(SnapshotError) -> SnapshotOutcome {
        let log = store.logMetadata.committed
        if begins { logScan = LogScan(of: log) }
        let progress: LogScan.Progress?
        do { progress = try logScan?.advance(bytesMax: bytes, in: log) } catch {
            throw .unchecked(reason: "\(error)")
        }
        switch progress {
        case .underWay: break
        case .complete, nil: return .complete
        case .damaged(let segment, let reason):
            store.replica.post(.logDamaged(segment: segment, reason: reason))
        }
        return .done
    }

    /// A snapshot that is ahead of the state stays, since the applier may still have to install it.
    /// After a full disk, the log can record several of a leader's snapshots at once.
    private func prune(recorded: [SnapshotManifest]) throws(SnapshotError) {
        nextRoomCheck = .min
        guard let newest = recorded.last?.index else { return }
        let applied = store.drive { driver, _ in driver.applied }
        let ahead = try snapshots.list().filter { applied < $0.index && $0.index < newest }
        try snapshots.prune(onRecord: ahead + recorded)
    }

    /// Deletes history if the snapshot needs its space, since the log grows until one is taken.
    private func beginCopy(stateBytes: Int) throws(SnapshotError) {
        // The file comes first, so that nothing is given up for a copy that cannot be written.
        copier = try SnapshotCopier(store.currentState.environment, to: snapshots.copyPath)
        expectedBytes = stateBytes
        let facts = try roomFacts(stateBytes: stateBytes, recorded: [])
        let missing = facts.bytesToBegin - facts.space.freeBytes
        if missing <= facts.space.historyBytes { dropHistory(byteCount: missing) }
        let space = try volume.measure(recorded: [])
        guard space.freeBytes + space.copiedBytes < facts.bytesToBegin else { return }
        throw .noRoom(path: snapshots.directory, wanted: stateBytes, free: space.freeBytes)
    }

    /// - Returns: whether the copy has all rows.
    private func continueCopy(bytesMax: Int) throws(SnapshotError) -> Bool {
        let facts = try roomFacts(stateBytes: expectedBytes, recorded: store.logMetadata.snapshots)
        guard facts.hasRoomForStep else {
            let free = facts.space.freeBytes + facts.space.copiedBytes
            throw .noRoom(path: snapshots.directory, wanted: expectedBytes, free: free)
        }
        return try copier?.advance(bytesMax: bytesMax) == true
    }

    private func seal(pace: (Int) -> Void) throws(SnapshotError) -> SnapshotManifest {
        guard let copier else { preconditionFailure("only a copy that was begun is sealed") }
        return try copier.finish { copy throws(SnapshotError) in
            do throws(SnapshotError) {
                return try store.logMetadata.coverage(of: copy, at: snapshots.directory).0
            } catch {
                // A leader's snapshot replaces the memberships before its installation is ordered.
                throw store.logMetadata.beginsAfter(copy) ? .cancelled : error
            }
        } pace: { byteCount throws(SnapshotError) in
            if store.drive({ driver, _ in driver.isSnapshotCancelled }) { throw .cancelled }
            keepRoomIfDue()
            pace(byteCount)
        }
    }

    // MARK: Room

    private func keepRoomIfDue() {
        let now = store.surroundings.now()
        // A copy begins only on a fresh decision.
        guard now >= nextRoomCheck || copier == nil else { return }
        do throws(StoreError) {
            guard let decision = try decideRoom() else { return }
            try perform(decision)
        } catch {
            store.surroundings.notice(.keepingRoomFailed(error))
            // Whoever then writes to this disk gets its error.
            store.drive { driver, now in driver.answerClaims(.granted, now: now) }
        }
        nextRoomCheck = now + StorageLimits.checkMilliseconds
    }

    private func decideRoom() throws(StoreError) -> RoomDecision? {
        measureLoans()
        let recorded = store.logMetadata.snapshots
        let stateBytes = store.surroundings.stateBytes(store.currentState.environment)
        var facts: RoomFacts
        do throws(SnapshotError) {
            facts = try roomFacts(stateBytes: stateBytes, recorded: recorded)
            // Until a leader is elected, a damaged log may have the last copy of some entries.
            if facts.isShort, sharedStatus.current.knowsLeader, try volume.dropDamagedFiles() {
                facts = try roomFacts(stateBytes: stateBytes, recorded: recorded)
            }
            // The log may have recorded later snapshots behind the one that waits.
            if let blocked = store.drive({ driver, _ in driver.blockedInstall }) {
                facts.blockedInstallBytes = try volume.measure(recorded: [blocked]).newestBytes
            }
        } catch { throw StoreError(error) }
        if facts.isShort { facts.canReturnSlots = try store.slots.canReturn() }
        let appliedBytes = SnapshotScheduler.appliedBytes(
            of: facts.log.uncoveredBytes,
            snapshot: facts.snapshotIndex.rawValue,
            applied: store.drive { driver, _ in driver.applied.rawValue },
            last: sharedStatus.current.last
        )
        let status = sharedStatus.current
        facts.expectsOffers = !status.isAlone && !status.isLeader && !status.isClusterOutOfSpace
        facts.term = Term(status.term)
        facts.demand = store.room.takeDemand()
        facts.bufferBytes = store.bufferBytes
        facts.backupIndex = store.logMetadata.backupIndex
        facts.unappliedBytes = facts.log.uncoveredBytes - appliedBytes
        return store.drive { driver, now in driver.decideRoom(facts, recorded: recorded, now: now) }
    }

    /// A file that is missing has not been created yet, or is unlinked and keeps its size.
    private func measureLoans() {
        for (loan, path) in store.drive({ driver, _ in driver.claims.paths }) {
            guard let size = try? FileSystem.status(path).size else { continue }
            store.drive { driver, _ in
                driver.claims.change(loan: loan) { if $0.path == path { $0.writtenBytes = size } }
            }
        }
    }

    private func roomFacts(stateBytes: Int, recorded: [SnapshotManifest]) throws(SnapshotError)
        -> RoomFacts
    {
        RoomFacts(
            space: try volume.measure(recorded: recorded),
            log: store.slots.use,
            // A state that cannot be measured has the largest size, and sums must not overflow.
            stateBytes: min(stateBytes, .max / 8),
            refusesWrites: store.slots.room != .normal
                || store.drive { driver, _ in driver.isReportedFull },
            isBehind: sharedStatus.current.lag != nil,
            isRestoring: isRestoring,
            snapshotIndex: recorded.last?.index ?? .zero,
            olderIndex: recorded.dropLast().last?.index,
            transferIndex: store.logMetadata.transferIndex
        )
    }

    private func perform(_ decision: RoomDecision) throws(StoreError) {
        keptFreeBytes = decision.keptFreeBytes
        store.slots.keepFree(bytes: keptFreeBytes)
        store.room.grant(leaving: store.drive { driver, _ in driver.floors })
        if decision.dropsOlderSnapshot { store.replica.post(.dropOlderSnapshot) }
        if decision.dropsTransferLog { store.replica.post(.dropTransferLog) }
        if decision.dropsIncoming {
            do { try FileSystem.remove(snapshots.incomingPath) } catch {
                throw StoreError(.disk(error))
            }
        }
        dropHistory(byteCount: decision.droppedHistoryBytes)
        if decision.returnsSlots { try store.slots.returnSurplus() }
    }

    /// The freed room is for the snapshot, so the log must not take it before the next decision.
    private func dropHistory(byteCount: Int) {
        guard byteCount > 0 else { return }
        if keptFreeBytes > 0 { store.slots.keepFree(bytes: keptFreeBytes + byteCount) }
        volume.dropHistory(byteCount: byteCount)
    }
}
