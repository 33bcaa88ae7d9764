import Invariants

/// The leader's view of one other member.
///
///             +---- rejected, unreachable ----+
///             v                               |
///         +-------+    match found      +-----------+
///         | probe | ------------------> | replicate |
///         +-------+                     +-----------+
///           |   ^                             |
///           |   | sent or failed              | entry compacted
///           |   +-----------+                 |
///           | compacted     |                 |
///           +--------> +----------+ <---------+
///                      | snapshot |
///                      +----------+
///
/// `match` < `next` always holds. Commits are counted from `match`, so only an acknowledgment
/// raises it, and it falls only when the member is proven to have lost entries. `next` is a guess:
/// it runs ahead while entries are streamed, and goes back after a rejection. `inflights` is empty
/// in every state but `replicate`.
struct Progress {
    enum State: Hashable {
        /// The leader searches for the last matching entry, one append at a time. It pauses after
        /// each until the member responds to that append or to a heartbeat.
        case probe(isPaused: Bool)
        case replicate
        /// The snapshot is being sent, or sent and not yet confirmed by an append.
        case snapshot(LogIndex)
    }

    let id: NodeID
    /// The last entry that is durable on the member and matches the leader's.
    private(set) var match = LogIndex.zero
    /// The next entry to send.
    private(set) var next: LogIndex
    private(set) var state = State.probe(isPaused: false)
    private(set) var inflights = Inflights()
    private(set) var transit = TransitTimer()
    /// The commit index last sent to the follower.
    private(set) var sentCommit = LogIndex.zero
    /// A message may be lost: send an append even without new entries.
    private(set) var isCheckDue = false
    /// Tick of the follower's last message.
    private(set) var contactTick: UInt64
    /// How often a working connection broke with entries outstanding, since `match` last rose.
    private(set) var brokenTransfers = 0
    private(set) var isConnectionWorking = false
    /// The newest read round that the follower has confirmed.
    private(set) var confirmedRound: UInt64 = 0
    /// The place of that confirmation among the responses of all followers.
    private var confirmationPlace: UInt64 = 0
    /// `match` before the member turned out to have lost entries; nil once it has them again.
    private(set) var forgotten: LogIndex?
    /// The fitness in the member's last report.
    var fitness: Fitness? { didSet { lastFitness = fitness ?? lastFitness } }
    /// The last reported `fitness`, which is kept while the connection is broken.
    private(set) var lastFitness: Fitness?

    /// The last entry that the member has acknowledged, whether it still has it or not.
    var acknowledged: LogIndex { forgotten ?? match }

    init(id: NodeID, next: LogIndex, tick: UInt64) {
        self.id = id
        self.next = next
        self.contactTick = tick
    }

    // MARK: Sending

    func mayProbe() -> Bool { state == .probe(isPaused: false) }

    func mayStream(last: LogIndex, limits: RaftLimits) -> Bool {
        state == .replicate && next <= last
            && !inflights.isFull(
                countMax: limits.inflightCountMax,
                bytesMax: limits.inflightBytesMax
            )
    }

    /// Whether to send an append without entries.
    func needsEmptyAppend(commit: LogIndex) -> Bool {
        state == .replicate && (isCheckDue || sentCommit < min(commit, next.previous))
    }

    mutating func sent(_ append: Message.Append, bytes: Int) {
        invariant(mayProbe() || state == .replicate, "a paused follower gets no entries")
        invariant(append.previousIndex.next == next, "an append begins at the next entry")
        sentCommit = max(
            sentCommit,
            min(append.commit, append.previousIndex.advanced(by: append.entries.count))
        )
        isCheckDue = false
        if case .probe = state {
            state = .probe(isPaused: true)
        } else if let last = append.entries.last {
            next = last.index.next
            inflights.add(last: last.index, bytes: bytes)
        }
    }

    mutating func beginSnapshot(_ index: LogIndex) {
        invariant(mayProbe() || state == .replicate, "a follower gets one snapshot at a time")
        invariant(index >= match, "a snapshot is not behind the follower")
        forgetInflights()
        transit = TransitTimer()
        state = .snapshot(index)
    }

    /// Pauses a follower that needs a snapshot while there is none. The leader tries again after
    /// the next heartbeat response.
    mutating func awaitSnapshot() {
        becomeProbe(after: match)
        state = .probe(isPaused: true)
    }

    // MARK: Responses

    mutating func heard(at tick: UInt64) { (contactTick, isConnectionWorking) = (tick, true) }

    /// Records that the follower's log ends at `index`, whether that entry is durable or not.
    mutating func received(_ index: LogIndex, at tick: UInt64, limits: RaftLimits) {
        transit.update(received: index, of: inflights, at: tick, limits: limits)
    }

    /// Records a broken connection. One break is reported several times, but counts only once.
    mutating func connectionBroke(last: LogIndex) {
        if isConnectionWorking, match < last { brokenTransfers += 1 }
        isConnectionWorking = false
        transit.retain(inflights.messages)
        probeMatch()
    }

    /// Records that the follower's log is durable up to `index`.
    /// - Returns: whether `match` advanced.
    mutating func accepted(_ index: LogIndex) -> Bool {
        let isNew = index > match
        if isNew { brokenTransfers = 0 }
        match = max(match, index)
        next = max(next, match.next)
        if let lost = forgotten, match >= lost { forgotten = nil }
        switch state {
        case .probe:
            if index >= match { becomeReplicate() }
        case .replicate:
            inflights.free(upTo: match)
        case .snapshot(let pending):
            if match >= pending { becomeReplicate() }
        }
        return isNew
    }

    /// Whether the follower rejects the probe for the very entry that it has acknowledged.
    func deniesMatch(previous: LogIndex) -> Bool {
        guard case .probe = state else { return false }
        return previous == match && previous.next == next && match > .zero
    }

    /// Discards the follower's acknowledgments, because it has lost entries.
    /// - Parameter resume: the logs may match up to here.
    mutating func forget(resume: LogIndex) {
        invariant(resume < match, "the follower has lost an acknowledged entry")
        forgotten = acknowledged
        match = .zero
        sentCommit = .zero
        becomeProbe(after: resume)
    }

    /// Records that the follower rejected the entry `previous`. The logs may match up to `resume`.
    /// - Returns: false for an outdated response.
    mutating func rejected(previous: LogIndex, resume: LogIndex) -> Bool {
        switch state {
        case .snapshot: return false
        case .replicate:
            guard previous > match else { return false }
            becomeProbe(after: max(match, min(resume, previous.previous)))
        case .probe:
            guard previous.next == next, previous > match else { return false }
            becomeProbe(after: max(match, min(resume, previous.previous)))
        }
        return true
    }

    mutating func confirmed(round: UInt64, place: UInt64) {
        if round > confirmedRound { (confirmedRound, confirmationPlace) = (round, place) }
    }

    /// Whether this follower is likely to confirm a round before the other: only it is connected,
    /// or it has confirmed a later round, or the same one first.
    func isPrompter(than other: Progress) -> Bool {
        if isConnectionWorking != other.isConnectionWorking { return isConnectionWorking }
        if confirmedRound != other.confirmedRound { return confirmedRound > other.confirmedRound }
        return confirmationPlace < other.confirmationPlace
    }

    mutating func heartbeatAcknowledged(last: LogIndex) {
        if case .probe = state { state = .probe(isPaused: false) }
        if match < last { isCheckDue = true }
    }

    /// The transfer of a snapshot ended. The follower may still be installing it, so the next
    /// append waits for a heartbeat response.
    mutating func snapshotEnded(succeeded: Bool) {
        guard case .snapshot(let pending) = state else { return }
        becomeProbe(after: succeeded ? max(pending, match) : match)
        state = .probe(isPaused: true)
    }

    /// Goes back to probing at `match`, because messages or the follower's entries may be lost.
    mutating func probeMatch() {
        if state == .replicate { becomeProbe(after: match) }
    }

    private mutating func becomeProbe(after index: LogIndex) {
        invariant(index >= match, "a probe is not below the match")
        forgetInflights()
        next = index.next
        state = .probe(isPaused: false)
        isCheckDue = false
    }

    private mutating func becomeReplicate() {
        forgetInflights()
        next = match.next
        state = .replicate
    }

    private mutating func forgetInflights() {
        inflights.removeAll()
        transit.windowWasEmptied()
    }
}
