import Clocks
import Platform
import Raft
import RaftStore

/// Leads each snapshot through its stages, and has old and damaged ones removed.
///
/// A snapshot lets the log be compacted, and a start may rebuild the state from it. So a copy is
/// published only when the history that it covers is durable, the state's file needs none of its
/// entries any more, and neither that file nor the copy has shown damage.
struct SnapshotPlan {
    private enum Stage: Equatable {
        case idle, copying, flushingHistory, askingForVerification
        case awaitingVerification(number: Int)
        case sealing
        case publishing(SnapshotManifest)
        case announcing(SnapshotManifest)
        case discarding
    }

    /// Whether the copy is of a state that has been found corrupt or is being replaced, or the
    /// node stops. It stays set until the next copy begins, even if the state is valid again.
    private(set) var isCancelled = false
    private var stage = Stage.idle
    private var scheduler: SnapshotScheduler
    /// A request during a copy is for the next snapshot, so the scheduler gets it only afterwards.
    private var isRequested = false
    /// Why the last attempt has failed; nil after a success.
    private(set) var failure: SnapshotError?
    var room = RoomDecision()
    /// A leader's snapshot that the log will not record, and whose file is to be deleted.
    var ignored: SnapshotManifest?
    /// The last snapshot of which the replica was told.
    private var announced = LogIndex.zero
    private var hasLookedForNewest = false
    /// Its loss is reported at once, since a snapshot that is due may come before the check.
    private var lostAtStart: SnapshotManifest?
    /// The index of the snapshot whose file has become the state's, until another is requested.
    private var movedIndex: LogIndex?
    private var checks: CheckPlan
    /// Whether the newest snapshot is to be checked at once.
    private var isDoubted = false
    /// The jobs that put damaged files aside.
    private var keepings: [SnapshotJob] = []
    /// The recorded snapshots when files were last deleted.
    private var pruned: [SnapshotManifest] = []
    /// When to delete files again although the recorded snapshots are the same.
    private var nextPruning: MonotonicTime?
    private var hasPruningFailed = false
    /// The snapshots up to this index make way for the leader's.
    private var outdated: LogIndex?
    /// The snapshots up to this index have been deleted for it.
    private var deletedThrough = LogIndex.zero
    /// Whether a snapshot is due unless the leader's comes.
    private var owesSnapshot = false
    /// When the copy began, and how much of the log was applied then.
    private var began: (time: MonotonicTime, logBytes: Int) = (.zero, 0)
    private var newestAtBeginning = LogIndex.zero
    private var nextStep = MonotonicTime.min

    init(logBytesMin: Int, now: MonotonicTime) {
        scheduler = SnapshotScheduler(logBytesMin: logBytesMin, at: now)
        checks = CheckPlan(now: now)
    }

    mutating func request() { isRequested = true }

    mutating func doubtNewest() { isDoubted = true }

    mutating func keepLog(damage: String) { keepings.append(.keepLog(damage: damage)) }

    mutating func cancel() { isCancelled = true }

    /// Deletes the snapshots up to this index, for which the verified state stands in.
    mutating func giveUp(through index: LogIndex) {
        (outdated, owesSnapshot) = (index, true)
    }

    /// The log has recorded the leader's snapshot.
    mutating func replaced() { (outdated, owesSnapshot) = (nil, false) }

    /// Call after an installation, since snapshots are kept while they are ahead of the state.
    mutating func pruneAgain() { nextPruning = .min }

    /// The file of this recorded snapshot has become the state's.
    mutating func moved(_ manifest: SnapshotManifest) { movedIndex = manifest.index }

    /// - Returns: nil while files are about to be deleted, whose room no measurement shows.
    func progress(recorded: [SnapshotManifest]) -> SnapshotProgress? {
        guard stage != .discarding, !(mayPrune && recorded != pruned) else { return nil }
        var progress = SnapshotProgress()
        progress.awaitsRecord = !isCancelled && announced > recorded.last?.index ?? .zero
        if stage != .idle || progress.awaitsRecord {
            progress.copy = SnapshotProgress.Copy(began: began.time, logBytes: began.logBytes)
            progress.copy?.hasAllRows = stage != .copying
        }
        progress.isFailing = failure != nil && stage == .idle
        (progress.owesPruning, progress.outdatedThrough) = (hasPruningFailed, deletedThrough)
        switch failure {
        case .noRoom: progress.lacksRoom = progress.isFailing
        case .disk(let error): progress.lacksRoom = progress.isFailing && error.isDiskFull
        default: break
        }
        return progress
    }

    /// Files are deleted during the long stages too, since the copy may need their room.
    private var mayPrune: Bool {
        switch stage {
        case .idle: true
        case .copying, .awaitingVerification: !isCancelled
        default: false
        }
    }

    /// Whether no snapshot is under way or wanted, and the disk's room calls for nothing.
    var isAtRest: Bool {
        var plenty = RoomDecision()
        (plenty.keptFreeBytes, plenty.hasRoomForCopy) = (room.keptFreeBytes, true)
        return stage == .idle && !isRequested && failure == nil && nextPruning == nil
            && room == plenty && !checks.isHurried
    }

    var needsVerification: Bool { stage == .askingForVerification }

    mutating func awaitVerification(number: Int) { stage = .awaitingVerification(number: number) }

    mutating func verified(through last: Int, succeeded: Bool, now: MonotonicTime) -> StorageNotice?
    {
        guard case .awaitingVerification(let number) = stage, number <= last, !isCancelled else {
            return nil
        }
        stage = succeeded ? .sealing : .discarding
        return succeeded ? nil : fail(.unverified, now: now)
    }

    /// - Parameter mayCopy: false if the state is corrupt or being replaced, or the node stops.
    mutating func next(_ facts: SnapshotFacts, applied: LogIndex, mayCopy: Bool, now: MonotonicTime)
        -> Next<SnapshotJob>
    {
        let pause = Next<SnapshotJob>.wait(until: now + StorageLimits.checkMilliseconds)
        if !keepings.isEmpty, mayPrune { return .perform(keepings.removeFirst()) }
        if mayPrune, let job = upkeep(facts, now: now) { return .perform(job) }
        switch stage {
        case .idle:
            // An installation may need an earlier copy of it, and the node's own can equal it.
            if mayCopy, let manifest = ignored.take(), manifest.index != announced,
                !facts.recorded.contains(manifest)
            {
                return .perform(.withdraw(manifest))
            }
            let mayBegin = mayCopy && now >= nextStep && !room.delaysCopy
            if mayBegin, let job = begin(facts, applied: applied, now: now) { return .perform(job) }
            // An installation removes and moves snapshots, and a new one is not on record at once.
            return mayCopy && now >= nextStep ? nextCheck(facts, now: now) ?? pause : pause
        case .announcing(let manifest):
            // A copy can equal the snapshot on record, and then shares that snapshot's files.
            let isUnwanted = isCancelled && !facts.recorded.contains(manifest)
            guard !isUnwanted else { return .perform(.withdraw(manifest)) }
            return .perform(.announce(manifest, logBytes: began.logBytes))
        case .discarding: return .perform(.discard)
        case _ where isCancelled: return .perform(.discard)
        case .copying where yieldsToRestore(facts): return .perform(.discard)
        case .copying:
            guard now >= nextStep else { return .wait(until: nextStep) }
            let bytes = SnapshotCopier.stepBytes
            nextStep =
                now + Milliseconds(Int64(bytes * 1_000 / StorageLimits.snapshotBytesPerSecond))
            return .perform(.copy(bytes: bytes))
        case .flushingHistory: return .perform(.flushHistory)
        case .askingForVerification, .awaitingVerification: return pause
        case .sealing: return .perform(.seal)
        case .publishing(let manifest): return .perform(.publish(manifest))
        }
    }

    private mutating func nextCheck(_ facts: SnapshotFacts, now: MonotonicTime) -> Next<
        SnapshotJob
    >? {
        if exchange(&isDoubted, with: false), let newest = facts.recorded.last {
            checks.hurry(newest, now: now)
        }
        if let job = checks.nextJob(recorded: facts.recorded, now: now) { return .perform(job) }
        return checks.isHurried ? .wait(until: checks.nextStep) : nil
    }

    /// Checks or prunes snapshot files.
    private mutating func upkeep(_ facts: SnapshotFacts, now: MonotonicTime) -> SnapshotJob? {
        // Without its newest snapshot, the state may be the only copy of the data.
        if !exchange(&hasLookedForNewest, with: true), let newest = facts.recorded.last {
            return .lookFor(newest)
        }
        if stage == .idle, let index = outdated.take() {
            deletedThrough = index
            return .dropOutdated(through: index)
        }
        guard facts.recorded != pruned || now >= nextPruning ?? .max else { return nil }
        (pruned, nextPruning) = (facts.recorded, nil)
        return .prune(recorded: pruned)
    }

    private mutating func begin(_ facts: SnapshotFacts, applied: LogIndex, now: MonotonicTime)
        -> SnapshotJob?
    {
        if let moved = movedIndex, applied > moved { (movedIndex, isRequested) = (nil, true) }
        if exchange(&owesSnapshot, with: false) { isRequested = true }
        if exchange(&isRequested, with: false) { scheduler.request() }
        let newest = facts.recorded.last?.index ?? .zero
        // A leader's snapshot has made the failed one unnecessary.
        if newest > newestAtBeginning { failure = nil }
        let inputs = SnapshotScheduler.Inputs(
            logBytes: SnapshotScheduler.appliedBytes(
                of: facts.logBytes,
                snapshot: newest.rawValue,
                applied: applied.rawValue,
                last: facts.lastIndex.rawValue
            ),
            stateBytes: facts.stateBytes,
            // The log may no longer cover a state that is behind the newest snapshot.
            isStateValid: newest <= applied && facts.knowsMembers,
            isUrgent: (room.wantsSnapshot || failure != nil) && applied > newest
        )
        if case .noRoom = failure, room.hasRoomForCopy { scheduler.retry() }
        guard scheduler.isDue(inputs, at: now), !yieldsToRestore(facts) else { return nil }
        (stage, isCancelled, began) = (.copying, false, (now, inputs.logBytes))
        (room, newestAtBeginning) = (RoomDecision(), newest)
        return .beginCopy(stateBytes: facts.stateBytes)
    }

    /// Whether to put the copy off: it would take room that a restore needs, and soon be out of
    /// date. A requested snapshot, such as one for a follower, is never put off.
    private func yieldsToRestore(_ facts: SnapshotFacts) -> Bool {
        facts.isRestoring && !scheduler.isRequested
    }

    mutating func finished(_ job: SnapshotJob, _ outcome: SnapshotOutcome, now: MonotonicTime)
        -> StorageNotice?
    {
        switch (job, outcome) {
        case (.lookFor(let manifest), .missing):
            (isDoubted, lostAtStart) = (true, manifest)
            return .snapshotLost(manifest)
        case (.checkLog, .complete), (.check, .complete): checks.endFile(isSound: true, now: now)
        case (.check(let manifest, _, _), .missing):
            checks.endFile(isSound: false, now: now)
            keepings.append(.setAside(manifest, damage: nil))
        case (.check(let manifest, _, _), .damaged(let reason)):
            checks.endFile(isSound: false, now: now)
            keepings.append(.setAside(manifest, damage: reason))
        case (.setAside(let manifest, let damage), _):
            let isReplaced = replace(manifest)
            if let damage { return .repairing(.snapshot, reason: damage) }
            return isReplaced && manifest != lostAtStart ? .snapshotLost(manifest) : nil
        case (.keepLog(let damage), _): return .repairing(.log, reason: damage)
        case (.prune, _): hasPruningFailed = false
        case (.copy, .complete): stage = .flushingHistory
        case (.flushHistory, _): stage = .askingForVerification
        case (.seal, .sealed(let manifest)): stage = .publishing(manifest)
        case (.publish(let manifest), _): stage = .announcing(manifest)
        case (.announce(let manifest, _), _):
            (stage, failure, announced) = (.idle, nil, manifest.index)
            // The pause lets the log record this snapshot, so that an old one frees its room.
            nextStep = now + StorageLimits.checkMilliseconds
            scheduler.complete(at: now)
            return .snapshotTaken(manifest, milliseconds: now - began.time)
        case (.discard, _), (.withdraw, _): stage = .idle
        default: break
        }
        return nil
    }

    /// - Returns: whether a new snapshot is requested, which an older one does not need.
    private mutating func replace(_ lost: SnapshotManifest) -> Bool {
        guard lost == pruned.last, movedIndex == nil, !scheduler.isRequested else { return false }
        isRequested = true
        return true
    }

    mutating func failed(_ job: SnapshotJob, _ error: SnapshotError, now: MonotonicTime)
        -> StorageNotice?
    {
        switch job {
        case .lookFor: return .checkingFailed(error)
        case .checkLog, .check:
            checks.endFile(isSound: true, now: now)
            return .checkingFailed(error)
        case .setAside(let manifest, _):
            _ = replace(manifest)
            return .checkingFailed(error)
        case .keepLog(let damage):
            return .repairing(.log, reason: "\(damage); failed to keep a copy: \(error)")
        case .dropOutdated: return .pruningFailed(error)
        case .prune:
            nextPruning = now + StorageLimits.pruneRetryMilliseconds
            return exchange(&hasPruningFailed, with: true) ? nil : .pruningFailed(error)
        case .discard, .withdraw: stage = .idle
        default: stage = .discarding
        }
        return error == .cancelled ? nil : fail(error, now: now)
    }

    private mutating func fail(_ error: SnapshotError, now: MonotonicTime) -> StorageNotice {
        scheduler.fail(at: now)
        return .snapshotFailed(error, isRepeated: exchange(&failure, with: error) != nil)
    }
}
