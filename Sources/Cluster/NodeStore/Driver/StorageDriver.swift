import Clocks
import LMDB
import Raft
import RaftStore
import Replica

/// Decides all work on a node's state and snapshots, and its order. It has no thread, clock or
/// file: workers ask it for their next job, perform the job, and report the result. A crash may
/// come between any two jobs.
struct StorageDriver {
    /// The parts of a round of the file's worker. Each takes one step, so that none starves the
    /// others. After a long commit, the rewrite and the scan may take several.
    private enum Part {
        case requests, checkpoint, shrinking, scan, verdicts
    }

    /// The last entry that the state has applied.
    private(set) var applied: LogIndex
    private var checkpoints: CheckpointPlan
    private var scan: ScanPlan
    private var shrinking = ShrinkPlan()
    private var snapshots: SnapshotPlan
    private var verifications = Verifications()
    private var room = RoomPlan()
    private var rescue: LogRescue
    private var hasDroppedLog: Bool
    private var pace = WritePace.unlimited
    private var part = Part.requests
    private var signals: [StorageSignal] = []
    private var counted = CheckpointFigures()

    private var isCheckpointWanted = false
    private var isCorrupt: Bool
    private var isStopping = false
    /// The leader's snapshots that the applier has been told to install, and has not installed yet.
    private var pendingInstallCount = 0
    /// The one whose last installation found no room.
    private(set) var blockedInstall: SnapshotManifest?
    /// Whether the applier waits for the file, or is replacing it.
    private var isFileClaimed = false
    /// Whether the replica has been told to refuse writes.
    private(set) var isReportedFull = false
    /// Since when the applier waits for room in the buffer.
    private var heldBackSince: MonotonicTime?

    /// What the driver needs to know of the state that was opened.
    struct Start {
        var applied: LogIndex
        var room: StateRoom
        /// The memory of the machine or container.
        var memoryBytes: Int
        /// How much the log must grow before its size makes a snapshot due.
        var snapshotLogBytesMin: Int
        var isVerified: Bool
        var isCorrupt: Bool
        /// Whether the log has dropped entries that no snapshot covers.
        var owesSnapshot = false
    }

    init(_ start: Start, now: MonotonicTime) {
        (applied, isCorrupt) = (start.applied, start.isCorrupt)
        checkpoints = CheckpointPlan(
            room: start.room,
            memoryBytes: start.memoryBytes,
            applied: start.applied
        )
        scan = ScanPlan(isVerified: start.isVerified, now: now)
        snapshots = SnapshotPlan(logBytesMin: start.snapshotLogBytesMin, now: now)
        rescue = LogRescue(durable: start.applied)
        hasDroppedLog = start.owesSnapshot
        if start.owesSnapshot { snapshots.request() }
    }

    /// The owner takes the signals after each call that changes the driver.
    mutating func takeSignals() -> [StorageSignal] { exchange(&signals, with: []) }

    func figures(now: MonotonicTime) -> CheckpointFigures {
        var figures = counted
        figures.heldBackMilliseconds += (now - (heldBackSince ?? now)).milliseconds
        figures.isBlocked = checkpoints.isBlocked
        return figures
    }

    private mutating func tell(_ notice: StorageNotice?) {
        if let notice { signals.append(.notice(notice)) }
    }

    // MARK: Events of the replica

    /// A start reads the members and the level from the state before it applies the log, so their
    /// changes get a checkpoint at once.
    mutating func clusterChanged() {
        isCheckpointWanted = true
        signals.append(.wake(.fileWorker))
    }

    mutating func requestSnapshot() {
        snapshots.request()
        signals.append(.wake(.snapshotWorker))
    }

    mutating func snapshotRefused() {
        snapshots.doubtNewest()
        signals.append(.wake(.snapshotWorker))
    }

    mutating func logDamaged(reason: String) {
        snapshots.keepLog(damage: reason)
        signals.append(.wake(.snapshotWorker))
    }

    /// The leader's snapshot needs the disk and the address space that a copy takes.
    mutating func installOrdered() {
        pendingInstallCount += 1
        room.claims.endOffer()
        snapshots.replaced()
        hasDroppedLog = false
        cancelSnapshot()
    }

    /// - Returns: the number of the offer's claim.
    mutating func offered(at index: LogIndex, in term: Term, bytes: Int, now: MonotonicTime) -> Int
    {
        // The same snapshot may come again, and be needed then.
        snapshots.ignored = nil
        return room.claims.offer(at: index, in: term, bytes: bytes, now: now)
    }

    mutating func ignored(_ manifest: SnapshotManifest) {
        guard claims.offer?.answer == .granted, claims.offer?.index == manifest.index else {
            return
        }
        room.claims.endOffer()
        snapshots.ignored = manifest
        signals.append(.wake(.snapshotWorker))
    }

    mutating func setCorrupt(_ isCorrupt: Bool) {
        self.isCorrupt = isCorrupt
        if isCorrupt { cancelSnapshot() }
    }

    private mutating func cancelSnapshot() {
        snapshots.cancel()
        rescue.isWanted = false
        signals.append(.wake(.snapshotWorker))
    }

    /// See `Verifications`. The signal `verified` brings the result.
    /// - Returns: the request's number.
    mutating func requestVerification() -> Int {
        let number = verifications.ask()
        signals.append(
            isStopping ? .verified(through: number, succeeded: false) : .wake(.fileWorker)
        )
        return number
    }

    /// Gives up the snapshot and the verifications. The file's worker gets no more jobs but
    /// `closingJobs`.
    mutating func stop(now: MonotonicTime) {
        isStopping = true
        cancelSnapshot()
        answerClaims(.refused(attainableBytes: 0), now: now)
        answerVerifications(through: verifications.takeAll(), succeeded: false, now: now)
    }

    /// The last jobs before a stop. History is flushed first, since closing writes a checkpoint.
    func closingJobs(now: MonotonicTime) -> [FileJob] {
        [.flushHistory, .close(deadline: now + StorageLimits.closingMergeMilliseconds)]
    }

    // MARK: The applier

    /// Call after each batch. This is the hot path, so it leaves no signals.
    /// - Returns: whether to wake the file's worker, and whether to ask `admitsBatch` next time.
    mutating func applied(through index: LogIndex, use: BufferUse)
        -> (wakesFileWorker: Bool, isBufferFull: Bool)
    {
        applied = index
        return (checkpoints.isDue(use), checkpoints.holdsWriterBack(use))
    }

    /// Whether the buffer has room for another batch. If not, the applier is woken when it has.
    mutating func admitsBatch(use: BufferUse, now: MonotonicTime) -> Bool {
        if checkpoints.holdsWriterBack(use) {
            heldBackSince = heldBackSince ?? now
            return false
        }
        counted.heldBackMilliseconds += (now - (heldBackSince.take() ?? now)).milliseconds
        return true
    }

    /// The file is replaced only by the applier, between two batches, since nothing may be written
    /// meanwhile. The file's worker gets no job until the applier has reported the returned job.
    mutating func claimFile(toInstall manifest: SnapshotManifest) -> FileJob {
        isFileClaimed = true
        return blockedInstall == manifest && snapshots.room.movesSnapshot
            ? .move(manifest) : .install(manifest)
    }

    /// Like `claimFile(toInstall:)`, if a smaller file is ready.
    mutating func claimFileIfShrunk() -> FileJob? {
        guard exchange(&shrinking.isReady, with: false) else { return nil }
        isFileClaimed = true
        return .finishShrinking
    }

    // MARK: The file's worker

    mutating func nextFileJob(_ file: FileFacts, now: MonotonicTime) -> Next<FileJob> {
        guard !isFileClaimed, !isStopping else {
            return .wait(until: now + StorageLimits.checkMilliseconds)
        }
        let next = continueRound(file, now: now)
        if heldBackSince != nil, admitsBatch(use: file.use, now: now) {
            signals.append(.wake(.applier))
        }
        return next
    }

    /// When the file's worker next has more to do than to measure the disk's room. It is nil while
    /// a checkpoint is needed, or room is short.
    func restEnd(_ file: FileFacts, now: MonotonicTime) -> MonotonicTime? {
        let isNeeded = isFileClaimed || isStopping || isReportedFull || rescue.isWanted
        guard !isNeeded, heldBackSince == nil, !file.hasWork, !checkpoints.isDue(file.use)
        else { return nil }
        let next = min(scan.nextStep, shrinking.nextStep)
        return min(max(now, next), now + StorageLimits.shrinkCheckMilliseconds)
    }

    private mutating func continueRound(_ file: FileFacts, now: MonotonicTime) -> Next<FileJob> {
        while true {
            var job: FileJob?
            switch part {
            case .requests:
                takeRequests(commitID: file.use.id, now: now)
                part = .checkpoint
            case .checkpoint:
                job = checkpoints.nextJob(file, applied: applied, now: now)
                if job == nil { part = .shrinking }
            case .shrinking:
                let hasRoom = hasRoom(for: file.use)
                job = shrinking.nextJob(isShrinking: file.isShrinking, hasRoom: hasRoom, now: now)
                if job == nil { part = .scan }
            case .scan:
                job = scan.nextJob(now: now)
                if !scan.isCatchingUp(now: now) { part = .verdicts }
            case .verdicts:
                giveVerdicts(file, now: now)
                continueRescue(file, now: now)
                part = .requests
                let end = min(checkpoints.nextRound(file), scan.nextStep, shrinking.nextStep)
                return .wait(until: max(now, end))
            }
            if let job { return .perform(job) }
        }
    }

    private mutating func takeRequests(commitID: UInt64, now: MonotonicTime) {
        if exchange(&isCheckpointWanted, with: false) { checkpoints.request(through: commitID) }
        guard verifications.beginIfAsked(commitID: commitID) else { return }
        checkpoints.request(through: commitID)
        scan.hurry(bytesPerSecond: StorageLimits.snapshotScanBytesPerSecond, now: now)
    }

    private func hasRoom(for use: BufferUse) -> Bool {
        checkpoints.hasRoom(for: use) && blockedInstall == nil
    }

    private mutating func giveVerdicts(_ file: FileFacts, now: MonotonicTime) {
        // The leader takes newer snapshots only for a follower that says it is full.
        let isFull = !hasRoom(for: file.use) || now < claims.lacksRoomUntil
        if exchange(&isReportedFull, with: isFull) != isFull { tell(.room(isFull: isFull)) }
        answerVerifications(through: verifications.takeSucceeded(file), succeeded: true, now: now)
        // Fail the verifications: a waiting copy may hold the space that the checkpoint needs.
        guard checkpoints.isBlocked else { return }
        answerVerifications(through: verifications.takeAll(), succeeded: false, now: now)
    }

    private mutating func continueRescue(_ file: FileFacts, now: MonotonicTime) {
        switch rescue.next(file, applied: applied, isBlocked: checkpoints.isBlocked, now: now) {
        case .checkpoint: checkpoints.request(through: file.use.id)
        case .scan: scan.hurry(bytesPerSecond: StorageLimits.snapshotScanBytesPerSecond, now: now)
        case .dropLog(let index):
            tell(.droppingLog(through: index))
            hasDroppedLog = true
            guard snapshots.room.dropsOutdatedSnapshots else { return requestSnapshot() }
            tell(.droppingSnapshots(through: index))
            snapshots.giveUp(through: index)
            signals.append(.wake(.snapshotWorker))
        case nil: break
        }
    }

    private mutating func answerVerifications(
        through number: Int?,
        succeeded: Bool,
        now: MonotonicTime
    ) {
        guard let number else { return }
        tell(snapshots.verified(through: number, succeeded: succeeded, now: now))
        signals += [.verified(through: number, succeeded: succeeded), .wake(.snapshotWorker)]
    }

    mutating func finished(
        _ job: FileJob,
        _ outcome: FileOutcome,
        began: MonotonicTime,
        now: MonotonicTime
    ) {
        releaseClaim(after: job)
        switch (job, outcome) {
        case (_, .room(let room)): checkpoints.measured(room)
        case (.begin(.run), _): counted.runCount += 1
        case (.begin(.merge), _): counted.mergeCount += 1
        case (.mergeAtOnce, _):
            counted.writingMilliseconds += (now - began).milliseconds
            scan.catchUp(for: now - began)
            shrinking.catchUp(for: now - began)
        case (.advance, _):
            counted.writingMilliseconds += (now - began).milliseconds
            checkpoints.advanced(inMilliseconds: now - began, now: now)
        case (.scan, .complete):
            scan.completePass(now: now)
            verifications.passEnded()
            rescue.passEnded()
        case (.continueShrinking, _):
            shrinking.stepped(isComplete: outcome == .complete, now: now)
            if shrinking.isReady { signals.append(.wake(.applier)) }
        case (.finishShrinking, .replaced(let isVerified)):
            scanNewFile(isVerified: isVerified, now: now)
            tell(.shrunk(milliseconds: now - (shrinking.began ?? now)))
        case (.install(let manifest), .replaced(let isVerified)):
            installed(manifest, isVerified: isVerified, now: now)
        case (.move(let manifest), .replaced(let isVerified)):
            installed(manifest, isVerified: isVerified, now: now)
            snapshots.moved(manifest)
            tell(.movedSnapshot(manifest))
        default: break
        }
    }

    private mutating func installed(
        _ manifest: SnapshotManifest,
        isVerified: Bool,
        now: MonotonicTime
    ) {
        pendingInstallCount = max(0, pendingInstallCount - 1)
        applied = manifest.index
        blockedInstall = nil
        part = .requests
        checkpoints.restart(applied: applied)
        rescue = LogRescue(durable: applied)
        snapshots.pruneAgain()
        scanNewFile(isVerified: isVerified, now: now)
    }

    /// - Throws: the error, if the process must end. The error of an installation is always thrown,
    ///   since the applier must repeat one that found no room.
    mutating func failed(_ job: FileJob, _ error: StoreError, now: MonotonicTime) throws(StoreError)
    {
        // After a failed flush nothing more may reach the file, so a claim is not released.
        if error.isFatal { throw error }
        releaseClaim(after: job)
        switch (job, error) {
        case (.scan, .damaged): throw error
        case (.scan, _):
            scan.fail(now: now)
            tell(.scanFailed(error))
        case (.beginShrinkingIfDue, _), (.continueShrinking, _), (.stopShrinking, _),
            (.finishShrinking, _):
            shrinking.fail(now: now)
            tell(.shrinkingFailed(error))
        case (.install(let manifest), _), (.move(let manifest), _):
            blockedInstall = manifest
            throw error
        case (.close, .diskFull): tell(.closedWithoutCheckpoint)
        case (_, .diskFull): checkpoints.block(now: now)
        default: throw error
        }
    }

    private mutating func releaseClaim(after job: FileJob) {
        switch job {
        case .install, .move, .finishShrinking:
            isFileClaimed = false
            signals.append(.wake(.fileWorker))
        default: break
        }
    }

    private mutating func scanNewFile(isVerified: Bool, now: MonotonicTime) {
        scan = ScanPlan(isVerified: isVerified, now: now)
        verifications.restart()
        rescue.restart()
    }

    // MARK: The snapshots' worker

    /// Whether the snapshot has been given up. A long job polls this to end early.
    var isSnapshotCancelled: Bool { snapshots.isCancelled }

    var snapshotFailure: SnapshotError? { snapshots.failure }

    var areSnapshotsAtRest: Bool {
        snapshots.isAtRest && pendingInstallCount == 0 && claims.isEmpty
    }

    private var keepsState: Bool { pendingInstallCount == 0 && !isStopping }

    private var mayCopy: Bool { !isCorrupt && keepsState }

    var claims: RoomClaims {
        get { room.claims }
        set { room.claims = newValue }
    }

    var spareBytes: Int { room.spareBytes }

    var lackingBytes: Int { room.lackingBytes }

    var floors: GrantedRoom.Amounts { room.grants.floors }

    /// Call after a request to `claims`.
    mutating func claimAdded(now: MonotonicTime) {
        if isStopping { answerClaims(.refused(attainableBytes: 0), now: now) }
        signals.append(.wake(.snapshotWorker))
    }

    /// Answers the claims that wait, without a decision.
    mutating func answerClaims(_ answer: RoomAnswer, now: MonotonicTime) {
        room.claims.answerAll(answer, now: now)
        signals += room.claims.takeAnswers()
    }

    /// - Returns: nil if the last decision stands until the next job is done.
    mutating func decideRoom(_ facts: RoomFacts, recorded: [SnapshotManifest], now: MonotonicTime)
        -> RoomDecision?
    {
        guard let progress = snapshots.progress(recorded: recorded) else { return nil }
        var facts = facts
        (facts.applied, facts.hasDroppedLog) = (applied, hasDroppedLog)
        facts.isCorrupt = isCorrupt
        let decision = room.decide(facts, progress, now: now)
        signals += room.claims.takeAnswers()
        snapshots.room = decision
        // The rows of the last restore may not be merged yet, which puts other snapshots off.
        if claims.needsSnapshot, progress.copy == nil { snapshots.request() }
        if decision.cancelsCopy, progress.copy?.hasAllRows == false { snapshots.cancel() }
        // A corrupt state is never copied, but its files make way for the leader's snapshot.
        let isUseful = decision.dropsOutdatedSnapshots ? keepsState : mayCopy
        rescue.isWanted = decision.dropsCheckpointedLog && isUseful
        if exchange(&pace, with: decision.pace) != decision.pace { tell(.pace(decision.pace)) }
        return decision
    }

    mutating func nextSnapshotJob(_ facts: SnapshotFacts, now: MonotonicTime) -> Next<SnapshotJob> {
        if snapshots.needsVerification {
            snapshots.awaitVerification(number: requestVerification())
        }
        return snapshots.next(facts, applied: applied, mayCopy: mayCopy, now: now)
    }

    mutating func finished(_ job: SnapshotJob, _ outcome: SnapshotOutcome, now: MonotonicTime) {
        if case .announce = job { hasDroppedLog = false }
        tell(snapshots.finished(job, outcome, now: now))
    }

    mutating func failed(_ job: SnapshotJob, _ error: SnapshotError, now: MonotonicTime) {
        tell(snapshots.failed(job, error, now: now))
    }
}
