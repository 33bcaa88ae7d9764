/// Writes that are not reported durable yet, and the messages that wait for them: no vote, term or
/// match index is sent before it would survive a power failure.
///
/// A node that forgot a vote could vote twice in one term, and one that forgot an acknowledged
/// entry could leave a commit without its majority (thesis §3.8). Writes become durable in the
/// order of their IDs, so `outstanding` holds exactly those after `durable`, up to `issued`.
struct WriteQueue {
    private struct Outstanding {
        var id: WriteID
        /// The last entry that this write makes durable; nil if none.
        var last: LogIndex?
        /// The snapshot that it installs.
        var snapshot: LogIndex?
        /// When it was issued, or last made progress.
        var tick: UInt64
        var allowanceTicks: UInt64
    }

    private struct Held {
        var until: WriteID
        var message: Message
    }

    /// Limit of held messages; further ones are dropped, as the network may do. The oldest are
    /// kept, since they include a candidate's vote for itself.
    private static let heldMax = 4_096

    /// The effects of a write that became durable.
    struct Released {
        var durable: LogIndex?
        var installed: LogIndex?
        var messages: [Message] = []
    }

    private var outstanding: [Outstanding] = []
    private var held: [Held] = []
    private(set) var issued = WriteID.zero
    /// The last write that changed the term or the vote.
    private var issuedTerm = WriteID.zero
    private(set) var durable = WriteID.zero

    /// The ID of the next write.
    var next: WriteID { issued.next }

    mutating func issue(
        last: LogIndex?,
        snapshot: LogIndex?,
        changesTerm: Bool,
        tick: UInt64,
        allowanceTicks: UInt64
    ) -> WriteID {
        precondition(
            (outstanding.last?.id ?? durable) == issued,
            "a write is outstanding or durable"
        )
        issued = issued.next
        if changesTerm { issuedTerm = issued }
        outstanding.append(
            Outstanding(
                id: issued,
                last: last,
                snapshot: snapshot,
                tick: tick,
                allowanceTicks: allowanceTicks
            )
        )
        return issued
    }

    /// The write that a message containing the current term must wait for.
    func barrierOfTerm(isTermUnwritten: Bool) -> WriteID { isTermUnwritten ? next : issuedTerm }

    /// Holds a message until a write is durable.
    /// - Returns: the message if it need not wait.
    mutating func hold(_ message: Message, until barrier: WriteID) -> Message? {
        precondition(barrier <= next, "a message waits for the next write at most")
        guard barrier > durable else { return message }
        if let newest = held.last, newest.until == barrier, newest.message.isCovered(by: message) {
            held[held.count - 1].message = message
        } else if held.count < WriteQueue.heldMax {
            held.append(Held(until: barrier, message: message))
        }
        return nil
    }

    /// The write has no entries, so acknowledgments of entries wait for the next one.
    mutating func postponeMatches(of id: WriteID) {
        precondition(id == issued && id > durable, "the write was just issued")
        for position in held.indices where held[position].until == id {
            guard case .appendResponse = held[position].message.body else { continue }
            held[position].until = id.next
        }
    }

    /// Entries from `index` on were replaced: pending writes no longer make them durable.
    mutating func truncate(from index: LogIndex) {
        for position in outstanding.indices {
            guard let last = outstanding[position].last, last >= index else { continue }
            outstanding[position].last = index.previous
        }
    }

    /// The log was replaced: pending writes make none of its entries durable.
    mutating func forgetEntries() {
        for position in outstanding.indices { outstanding[position].last = nil }
    }

    /// Reports that a write and all earlier ones are durable.
    mutating func release(_ id: WriteID) -> Released {
        precondition(id <= issued, "durable without having been issued")
        durable = max(durable, id)
        var released = Released()
        var doneCount = 0
        for write in outstanding where write.id <= id {
            doneCount += 1
            released.durable = write.last ?? released.durable
            released.installed = write.snapshot ?? released.installed
        }
        outstanding.removeFirst(doneCount)
        precondition(
            (outstanding.first?.id ?? next) == durable.next,
            "writes become durable in order"
        )
        released.messages = held.lazy.filter { $0.until <= id }.map(\.message)
        held.removeAll { $0.until <= id }
        return released
    }

    mutating func recordProgress(tick: UInt64) {
        if !outstanding.isEmpty { outstanding[0].tick = tick }
    }

    /// For how long the oldest pending write has made no progress, beyond its allowance; 0 if it
    /// installs a snapshot, which may take long.
    func stalledTicks(now: UInt64) -> Int {
        guard let oldest = outstanding.first, oldest.snapshot == nil else { return 0 }
        return Int(now - min(oldest.tick + oldest.allowanceTicks, now))
    }
}

extension Message {
    /// Whether a later acknowledgment makes this one redundant.
    fileprivate func isCovered(by later: Message) -> Bool {
        guard to == later.to, term == later.term else { return false }
        switch (body, later.body) {
        case (.appendResponse(.accepted(let match)), .appendResponse(.accepted(let laterMatch))):
            return match <= laterMatch
        case (.heartbeatResponse(let round), .heartbeatResponse(let laterRound)):
            return round <= laterRound
        default: return false
        }
    }
}
