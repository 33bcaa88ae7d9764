/// When the Raft thread polls for its next input before it sleeps. Waking a thread on a halted
/// processor takes tens of microseconds, which a client that waits for each write pays each time.
///
/// It polls only while inputs follow each other closely, so a quiet server uses no processor time
/// for it. Times are monotonic microseconds.
struct PollingPolicy {
    private var wasLastWaitShort = false
    private var wasLastCommitSmall = true
    private var pausedUntil: Int64 = 0

    /// When polling ends for a wait that begins now; nil to sleep at once.
    func deadline(now: Int64) -> Int64? {
        guard wasLastWaitShort, wasLastCommitSmall, now >= pausedUntil else { return nil }
        return now + ServerLimits.pollMicroseconds
    }

    mutating func stored(entries: Int) {
        wasLastCommitSmall = entries <= ServerLimits.pollEntriesMax
    }

    /// A thread that yields to a busy one loses a whole time slice, where a sleeping one would be
    /// woken at once. So polling that ended late is paused, in proportion to the loss.
    mutating func polled(until deadline: Int64, now: Int64) {
        let late = now - deadline
        guard late > ServerLimits.pollLateMicroseconds else { return }
        let pause = late * ServerLimits.pollPauseFactor
        pausedUntil = now + min(pause, ServerLimits.pollPauseMicrosecondsMax)
    }

    /// - Parameter microseconds: of polling and sleeping together.
    mutating func waited(microseconds: Int64) {
        wasLastWaitShort = microseconds <= ServerLimits.pollMicroseconds
    }
}
