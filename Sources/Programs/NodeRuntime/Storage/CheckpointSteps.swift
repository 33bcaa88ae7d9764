import HistoryStore
import LMDB
import Platform
import RaftStore
import Synchronization

/// What the apply thread must know of the checkpoints to keep their pace.
struct CheckpointPace: Sendable {
    var policy: CheckpointPolicy
    var mergedShare = 1.0
    /// The last step found the disk full.
    var isBlocked = false

    /// A blocked merge holds nobody back: only deletes are accepted then, and they end the block.
    func holdsWriterBack(_ use: BufferUse) -> Bool {
        guard !isBlocked else { return policy.exhaustsMemory(use) }
        return policy.holdsWriterBack(use, mergedShare: mergedShare)
    }
}

/// Performs what `CheckpointPolicy` decides: begins runs and merges, and takes their steps. Times
/// are monotonic milliseconds.
struct CheckpointSteps {
    private(set) var pace: CheckpointPace
    /// When there is work again.
    private(set) var nextTurn: Int64 = 0
    private let history: HistoryUpkeep
    private let requests: CheckpointRequests
    private let memoryBytes: Int
    private var prefetcher = RowPrefetcher()
    private var nextMeasure: Int64 = 0
    private var nextStep: Int64 = 0
    /// When the active layer was first seen to have rows.
    private var changedSince: Int64?
    /// The applied index when the last run or merge began.
    private var savedIndex: UInt64
    /// The commit that somebody wants to be durable.
    private var wantedID: UInt64 = 0

    init(
        of state: StateDirectory,
        memoryBytes: Int,
        history: HistoryUpkeep,
        requests: CheckpointRequests
    ) throws(StoreError) {
        self.memoryBytes = memoryBytes
        self.history = history
        self.requests = requests
        savedIndex = requests.applied.load(ordering: .relaxed)
        pace = CheckpointPace(
            policy: CheckpointPolicy(room: try state.measureRoom(), memoryBytes: memoryBytes)
        )
    }

    /// Has the newest commit made durable.
    /// - Returns: its number.
    mutating func requestCheckpoint(of state: StateDirectory) -> UInt64 {
        wantedID = state.environment.bufferUse.id
        return wantedID
    }

    func hasRoom(in state: StateDirectory) -> Bool {
        !pace.isBlocked && pace.policy.hasRoom(for: state.environment.bufferUse)
    }

    mutating func turn(_ state: StateDirectory, now: Int64) throws(StoreError) {
        if now >= nextMeasure || !hasRoom(in: state) {
            nextMeasure = now + RuntimeLimits.maintenanceMilliseconds
            pace.policy = CheckpointPolicy(room: try state.measureRoom(), memoryBytes: memoryBytes)
            try state.withCheckpointer { checkpointer throws(LMDBError) in
                try checkpointer.releaseMemory()
            }
        }
        defer {
            pace.mergedShare = state.checkpointer.mergedShare
            nextTurn = state.checkpointer.hasWork ? min(nextStep, nextMeasure) : nextMeasure
        }
        guard !pace.isBlocked || now >= nextStep else { return }
        do throws(StoreError) {
            try begin(state, now: now)
            guard
                !state.checkpointer.isSaving
                    || !pace.policy.endangersReserve(state.environment.bufferUse)
            else { return block(since: now) }
            if state.checkpointer.hasWork, now >= nextStep { try step(state) }
            pace.isBlocked = false
        } catch {
            guard case .diskFull = error else { throw error }
            block(since: now)
        }
    }

    /// An attempt with a large layer holds the writer up, so the pause grows with it.
    private mutating func block(since began: Int64) {
        let now = HostClock.monotonic()
        pace.isBlocked = true
        nextStep = now + max(RuntimeLimits.diskFullRetryMilliseconds, 4 * (now - began))
    }

    private mutating func begin(_ state: StateDirectory, now: Int64) throws(StoreError) {
        let use = state.environment.bufferUse
        changedSince = use.active.isEmpty ? nil : changedSince ?? now
        let applied = requests.applied.load(ordering: .relaxed)
        // The rows before the deletes may be what finds no room, and may be deleted by now.
        let freesRoom =
            !hasRoom(in: state) && (use.active.deletedCount > 0 || use.active.hasEmptiedTable)
        var inputs = CheckpointPolicy.Inputs()
        inputs.ageMilliseconds = now - (changedSince ?? now)
        inputs.unsavedEntries = Int(clamping: applied - min(applied, savedIndex))
        inputs.isRequested = wantedID > state.checkpointer.durableID
        let due = state.checkpointer.isSaving ? nil : pace.policy.due(use, inputs)
        guard let checkpoint = freesRoom ? .merge : due else { return }
        try state.withCheckpointer { checkpointer throws(LMDBError) in
            try checkpoint == .merge ? checkpointer.beginMerge() : checkpointer.beginRun()
        }
        savedIndex = applied
        if checkpoint == .merge { changedSince = nil }
        // A start skips the checkpoint's entries, and so does not yield their records again.
        history.flush()
        guard freesRoom else { return }
        try state.withCheckpointer { checkpointer throws(LMDBError) in
            try checkpointer.mergeAtOnce()
        }
    }

    /// Unless it is behind, it leaves the disk to the log for as long as the step took.
    private mutating func step(_ state: StateDirectory) throws(StoreError) {
        let checkpointer = state.checkpointer
        let isBehind = pace.policy.isBehind(
            state.environment.bufferUse,
            mergedShare: checkpointer.isMerging ? checkpointer.mergedShare : 1
        )
        let bytes =
            isBehind && !pace.isBlocked
            ? CheckpointPolicy.urgentStepBytes : CheckpointPolicy.stepBytes
        prefetcher.prefetch(rowCount: bytes / checkpointer.file.pageBytes, for: checkpointer)
        let began = HostClock.monotonic()
        try state.withCheckpointer { checkpointer throws(LMDBError) in
            try checkpointer.advance(bytesMax: bytes)
        }
        let ended = HostClock.monotonic()
        let pause = min(max(1, ended - began), RuntimeLimits.checkpointPauseMillisecondsMax)
        nextStep = isBehind ? ended : ended + pause
    }
}
