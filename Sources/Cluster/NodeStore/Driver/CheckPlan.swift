import Clocks
import RaftStore

/// Schedules the checks of the log and the recorded snapshots for damage, pass after pass, at a
/// limited rate.
struct CheckPlan {
    private(set) var nextStep: MonotonicTime
    /// What this pass has yet to read, in order. Nil stands for the log.
    private var files: [SnapshotManifest?] = []
    private var beginsFile = true
    /// Whether the first file is a snapshot that is needed, and may be damaged.
    private(set) var isHurried = false
    private var nextHurry = MonotonicTime.min

    init(now: MonotonicTime) { nextStep = now + StorageLimits.scanPauseMilliseconds }

    /// Has this snapshot read now, and fast. Transfers also fail again and again for other reasons,
    /// so it does nothing for a while after that.
    mutating func hurry(_ manifest: SnapshotManifest, now: MonotonicTime) {
        guard !isHurried, now >= nextHurry else { return }
        files = [manifest] + files.filter { $0 != manifest }
        (beginsFile, isHurried, nextStep) = (true, true, now)
    }

    mutating func nextJob(recorded: [SnapshotManifest], now: MonotonicTime) -> SnapshotJob? {
        guard now >= nextStep else { return nil }
        if files.isEmpty { files = [nil] + recorded.reversed() }
        if let manifest = files[0], !recorded.contains(manifest) {
            endFile(isSound: false, now: now)
            return nil
        }
        let (bytes, pause) = isHurried ? StorageLimits.hurriedCheckStep : StorageLimits.checkStep
        nextStep = now + pause
        let begins = exchange(&beginsFile, with: false)
        guard let manifest = files[0] else { return .checkLog(bytes: bytes, begins: begins) }
        return .check(manifest, bytes: bytes, begins: begins)
    }

    /// Goes on to the next file.
    mutating func endFile(isSound: Bool, now: MonotonicTime) {
        let bytes = files.removeFirst()?.byteCount ?? 0
        if isHurried, isSound { nextHurry = now + StorageLimits.claimMilliseconds(for: bytes) }
        (beginsFile, isHurried) = (true, false)
        if files.isEmpty { nextStep = now + StorageLimits.scanPauseMilliseconds }
    }
}
