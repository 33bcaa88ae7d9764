import Raft
import RaftStore
import Replica

/// Shares the disk between the log and the next snapshot, without which the log only grows.
///
/// The *headroom* is what the log can still take before that snapshot no longer fits. As it
/// shrinks, conveniences are given up, the snapshot begins early, writers are slowed, and at last
/// the log stops growing. If not even an empty log would have useful headroom, the data is too
/// large for the disk, and stopping the log would only refuse writes sooner.
struct RoomPlan {
    private var isDataFitting = false
    /// Since when only `RoomDecision.dropsCheckpointedLog` can make room for a snapshot.
    private var stuckSince: Int64?
    /// Since when the next copy waits for conveniences to go.
    private var waitingSince: Int64?
    /// The newest recorded snapshot, and until when the log before it should stay.
    private var newest = (index: LogIndex.zero, keptUntil: Int64.min)
    private var unapplied = (bytes: 0, since: Int64(0))

    mutating func decide(_ facts: RoomFacts, _ progress: SnapshotProgress, now: Int64)
        -> RoomDecision
    {
        // A copy's temporary files say nothing about the data.
        if progress.copy == nil { isDataFitting = facts.headroomOfEmptyLog >= facts.usefulBytes }
        // A restore has checked its own room, and no snapshot is taken before it ends.
        let keepsRoom = isDataFitting && !facts.isRestoring
        let needed = facts.neededBytes(during: progress.copy)
        let headroom = facts.headroom(leaving: keepsRoom ? needed : facts.rest(of: progress.copy))
        var decision = conveniences(facts, progress.copy)
        if keepsRoom, facts.sharesDisk {
            decision.keptFreeBytes = max(0, needed - facts.convenienceBytes)
        }
        decision.hasRoomForCopy = facts.missingBytes <= 0
        decision.wantsSnapshot = progress.copy == nil && wantsSnapshot(facts)
        if !progress.isFailing, !facts.isRestoring {
            decision.pace = pace(facts, progress.copy, headroom: headroom, now: now)
        }
        let isFreeing = decision.dropsOlderSnapshot || decision.returnsSlots
        let isTight = facts.space.freeBytes < facts.stateBytes + facts.space.reserveBytes * 3 / 2
        let waits = isTight && (isFreeing || progress.copy != nil)
        waitingSince = waits && progress.copy == nil ? waitingSince ?? now : nil
        decision.delaysCopy = waits && !Self.hasSettled(since: waitingSince, now: now)
        if awaitsApplier(facts, now: now), decision.wantsSnapshot { decision.delaysCopy = true }
        let isStuck =
            progress.lacksRoom && facts.refusesWrites && facts.gainsFromLog
            && facts.missingBytes > 0 && facts.wouldFitWithoutLog && !facts.isRestoring
        stuckSince = isStuck ? stuckSince ?? now : nil
        decision.dropsCheckpointedLog = Self.hasSettled(since: stuckSince, now: now)
        if keepsCoveredLog(facts, now: now) { decision.dropsOlderSnapshot = false }
        return decision
    }

    /// A snapshot of a state that is still catching up would take more room than it frees.
    private mutating func awaitsApplier(_ facts: RoomFacts, now: Int64) -> Bool {
        if unapplied.bytes != facts.unappliedBytes { unapplied = (facts.unappliedBytes, now) }
        let logBytes = facts.log.uncoveredBytes
        return unapplied.bytes > max(logBytes / 4, logBytes - facts.stateBytes - facts.marginBytes)
            && !Self.hasSettled(since: unapplied.since, now: now)
    }

    private mutating func keepsCoveredLog(_ facts: RoomFacts, now: Int64) -> Bool {
        if newest.index != facts.snapshotIndex {
            newest = (facts.snapshotIndex, now + StorageLimits.coveredLogMilliseconds)
        }
        let free = min(facts.space.freeBytes, facts.space.logFreeBytes ?? .max)
        return now < newest.keptUntil && !facts.refusesWrites && free >= facts.marginBytes
    }

    private static func hasSettled(since: Int64?, now: Int64) -> Bool {
        since.map { now - $0 >= StorageLimits.roomSettlingMilliseconds } ?? false
    }

    /// Gives up the cheapest first: free slots, then the older snapshot with its log, then history.
    private func conveniences(_ facts: RoomFacts, _ copy: SnapshotProgress.Copy?) -> RoomDecision {
        let space = facts.space
        // A follower that is behind may get the leader's snapshot, and make a state from it.
        let wanted = facts.stateBytes * (facts.isBehind ? 2 : 1) + facts.marginBytes
        let surplus = facts.gainsFromLog ? max(0, facts.log.surplusBytes) : 0
        let isLogDiskShort = space.logFreeBytes.map {
            $0 + facts.log.surplusBytes < facts.log.uncoveredBytes + space.reserveBytes
        }
        var decision = RoomDecision()
        decision.returnsSlots = surplus > 0 && space.freeBytes < max(wanted, surplus)
        decision.dropsOlderSnapshot =
            space.newestBytes > 0 && space.olderBytes + facts.log.coveredBytes > 0
            && (space.freeBytes + surplus < wanted || isLogDiskShort == true)
        if copy != nil, !decision.returnsSlots, !decision.dropsOlderSnapshot {
            let missing = facts.rest(of: copy) + space.reserveBytes - space.freeBytes
            decision.droppedHistoryBytes = max(0, min(missing, space.historyBytes))
        }
        return decision
    }

    /// A snapshot begins when the log has used a third of its room, which leaves the rest for the
    /// writes during the copy.
    private func wantsSnapshot(_ facts: RoomFacts) -> Bool {
        let gain = facts.log.uncoveredBytes
        let gainMin = isDataFitting || facts.refusesWrites ? 1 : facts.usefulBytes
        return gain >= gainMin && facts.wouldFitWithoutLog
            && 2 * gain > facts.headroom(leaving: facts.neededBytes(during: nil))
    }

    /// The longer a snapshot has taken, the longer the headroom is made to last.
    private func pace(_ facts: RoomFacts, _ copy: SnapshotProgress.Copy?, headroom: Int, now: Int64)
        -> WritePace
    {
        // Writers could use up a small headroom between two decisions.
        let isClose = headroom < max(facts.log.uncoveredBytes, 2 * facts.space.reserveBytes)
        guard isClose, isDataFitting || copy != nil else { return .unlimited }
        let milliseconds = StorageLimits.headroomMillisecondsMin + 2 * (now - (copy?.began ?? now))
        let slowestRate = facts.space.reserveBytes / StorageLimits.reserveSecondsAtSlowestPace
        let factor = max(0, headroom) / slowestRate * 1_000 / Int(milliseconds)
        return WritePace.allCases.first { $0.factor <= factor } ?? .slowest
    }
}

/// What `RoomPlan` has decided, until its next decision.
struct RoomDecision: Equatable, Sendable {
    /// The log does not grow into this much free space.
    var keptFreeBytes = 0
    var pace = WritePace.unlimited
    /// Whether the log gives the blocks of its surplus slots to the file system.
    var returnsSlots = false
    /// Whether only the newest snapshot is kept, and only the log after it.
    var dropsOlderSnapshot = false
    var droppedHistoryBytes = 0
    /// Whether a snapshot is due, however short the log is by the schedule.
    var wantsSnapshot = false
    var hasRoomForCopy = false
    /// Whether the next copy waits for the room that is being freed, or for the applier.
    var delaysCopy = false
    /// The last resort; see `LogRescue`.
    var dropsCheckpointedLog = false
}

/// What `SnapshotPlan` is doing.
struct SnapshotProgress {
    /// A snapshot from its beginning until the log has recorded it.
    struct Copy {
        var began: Int64
        /// The bytes of log that it will make unnecessary.
        var logBytes: Int
        var hasAllRows = false
    }

    var copy: Copy?
    /// Whether the last attempt has failed, and no other is under way.
    var isFailing = false
    /// Whether the last attempt has failed for lack of space.
    var lacksRoom = false
}

/// The sizes on a node's disk at one moment.
struct RoomFacts {
    var space: SnapshotSpace
    var log = SlotPool.Use()
    /// The state's size, which is taken for that of its next snapshot.
    var stateBytes = 0
    /// Whether the log or the state is out of room.
    var refusesWrites = false
    /// False if the file system cannot take blocks back from the log's file.
    var canReturnSlots = true
    var isBehind = false
    var isRestoring = false
    /// The index of the newest recorded snapshot.
    var snapshotIndex = LogIndex.zero
    /// The part of the log after that snapshot which the state has not applied.
    var unappliedBytes = 0

    /// Whether it matters if slots can be returned.
    var isShort: Bool { refusesWrites || space.freeBytes < 2 * stateBytes + marginBytes }

    /// The free space that a copy needs. Deletes alone need only a part of the reserve.
    var bytesToBegin: Int { stateBytes + space.reserveBytes / (refusesWrites ? 4 : 1) }

    /// Whether a copy may take its next step. If another program fills the disk meanwhile, the copy
    /// must not use up the room of deletes before it fails.
    var hasRoomForStep: Bool {
        let rest = min(stateBytes - space.copiedBytes, space.reserveBytes * 3 / 4)
        return space.freeBytes + convenienceBytes >= rest + space.reserveBytes / 6
    }

    fileprivate var sharesDisk: Bool { space.logFreeBytes == nil }

    /// Whether a shorter log leaves more room for snapshots.
    fileprivate var gainsFromLog: Bool { sharesDisk && canReturnSlots }

    /// The reserve, and room for the checkpoints of what was written before the log stopped.
    fileprivate var marginBytes: Int { space.reserveBytes * 3 / 2 + stateBytes / 4 }

    /// The least log that is worth a copy of the state.
    fileprivate var usefulBytes: Int { space.reserveBytes / 2 + stateBytes / 8 }

    /// What can be deleted at any time. If the newest snapshot is lost, the older one is needed.
    fileprivate var convenienceBytes: Int {
        guard space.newestBytes > 0 else { return space.historyBytes }
        return space.historyBytes + space.olderBytes + (gainsFromLog ? log.coveredBytes : 0)
    }

    /// What a copy lacks even without the history.
    fileprivate var missingBytes: Int { bytesToBegin - space.freeBytes - space.historyBytes }

    fileprivate var wouldFitWithoutLog: Bool {
        let logBytes = gainsFromLog ? max(0, log.uncoveredBytes + log.surplusBytes) : 0
        let reserve = missingBytes > 0 ? space.reserveBytes : 0
        return space.freeBytes + convenienceBytes + logBytes >= stateBytes + reserve
    }

    /// By how much the next snapshot may exceed the one that it replaces.
    private var growthBytes: Int { max(0, stateBytes - space.newestBytes) }

    fileprivate var headroomOfEmptyLog: Int {
        headroom(leaving: stateBytes + growthBytes + marginBytes) + log.uncoveredBytes
    }

    fileprivate func rest(of copy: SnapshotProgress.Copy?) -> Int {
        copy?.hasAllRows == true ? 0 : max(0, stateBytes - space.copiedBytes)
    }

    /// The room for the rest of this snapshot, and for the one after it, as far as this one does
    /// not free that.
    fileprivate func neededBytes(during copy: SnapshotProgress.Copy?) -> Int {
        let freed = gainsFromLog ? min(copy?.logBytes ?? .max, log.uncoveredBytes) : 0
        return rest(of: copy) + max(0, growthBytes - freed) + marginBytes
    }

    fileprivate func headroom(leaving bytes: Int) -> Int {
        let ofOwnDisk = space.logFreeBytes.map { $0 + log.coveredBytes - space.reserveBytes / 2 }
        let growth = space.freeBytes + convenienceBytes - bytes
        let ofSharedDisk = canReturnSlots ? growth : growth + log.coveredBytes
        return (ofOwnDisk ?? ofSharedDisk) + log.surplusBytes
    }
}
