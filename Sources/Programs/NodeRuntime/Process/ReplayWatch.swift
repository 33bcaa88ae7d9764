/// Detects that the replay of the log at startup has stopped making progress. One entry can take
/// any time, and so can the merge that the next entry waits for.
struct ReplayWatch {
    struct Progress {
        var applied: UInt64
        /// Whether an entry is being applied.
        var isApplying = false
        /// The last commit of the state's file, while a merge is under way.
        var mergeCommit: UInt64?

        func isBeyond(_ earlier: Progress) -> Bool {
            isApplying || applied > earlier.applied || mergeCommit != earlier.mergeCommit
        }
    }

    private var progress: Progress
    /// When the replay last made progress, in monotonic milliseconds.
    private var advancedAt: Int64

    init(_ progress: Progress, at now: Int64) {
        self.progress = progress
        advancedAt = now
    }

    mutating func isStuck(_ latest: Progress, at now: Int64) -> Bool {
        if latest.isBeyond(progress) { (progress, advancedAt) = (latest, now) }
        return now - advancedAt >= RuntimeLimits.startSeconds * 1_000
    }
}
