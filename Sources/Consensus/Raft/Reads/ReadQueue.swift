import Invariants

/// Reads on the leader; one round of heartbeats confirms many (thesis §6.4).
///
///     waiting for the term's first commit -> waiting for a round -> in a round -> confirmed
///
/// A read joins the next round. Responses to an earlier one do not prove that this node still led
/// when the read arrived.
struct ReadQueue {
    struct Read {
        var id: ReadID
        var from: NodeID
        /// The sender, if it asked in the leader's term. It did so after the read had arrived, so
        /// the request proves what a response to a round would, but for this read alone.
        var witness: NodeID?
        /// The commit index when the read arrived; it must be applied before the read is served.
        var index: LogIndex
        /// The first round that began after the read had arrived; 0 until there is one.
        var round: UInt64 = 0
    }

    private var uncommittedTerm: [Read] = []
    private var unsent: [Read] = []
    private var sent: [Read] = []
    /// The number of the newest round.
    private(set) var round: UInt64 = 0
    /// The number of heartbeat responses in this term.
    var responseCount: UInt64 = 0

    var count: Int { uncommittedTerm.count + unsent.count + sent.count }

    /// Whether reads wait for a new round.
    var wantsRound: Bool { !unsent.isEmpty }
    var isRoundUnderWay: Bool { !sent.isEmpty }

    /// The different witnesses of the reads in rounds; nil stands for reads without one.
    var witnesses: [NodeID?] {
        sent.reduce(into: []) { if !$0.contains($1.witness) { $0.append($1.witness) } }
    }

    /// Holds a read until an entry of the leader's own term is committed. Only then does the leader
    /// know all committed entries (thesis §6.4, step 1).
    mutating func waitForTerm(_ read: Read) { uncommittedTerm.append(read) }

    mutating func waitForRound(_ read: Read) { unsent.append(read) }

    /// Removes the reads that `waitForTerm` holds.
    mutating func takeWaitingForTerm() -> [Read] { exchange(&uncommittedTerm, with: []) }

    /// Begins a round; the caller sends its heartbeats.
    mutating func beginRound() {
        round += 1
        for var read in unsent {
            read.round = round
            sent.append(read)
        }
        unsent.removeAll(keepingCapacity: true)
    }

    /// A quorum, with this witness, confirmed a round, and with it all earlier ones.
    /// - Returns: the confirmed reads.
    mutating func confirm(_ number: UInt64, with witness: NodeID?) -> [Read] {
        invariant(number <= round, "only a round that has begun is confirmed")
        func isConfirmed(_ read: Read) -> Bool { read.round <= number && read.witness == witness }
        defer { sent.removeAll(where: isConfirmed) }
        return sent.filter(isConfirmed)
    }

    /// Empties the queue, because this node no longer leads.
    /// - Returns: the reads that fail.
    mutating func removeAll() -> [Read] {
        let reads = uncommittedTerm + unsent + sent
        self = ReadQueue()
        return reads
    }
}

/// Reads that a follower has sent to its leader.
struct ForwardedReads {
    private struct Read {
        var id: ReadID
        var tick: UInt64
    }

    private var reads: [Read] = []

    var count: Int { reads.count }

    mutating func add(_ id: ReadID, tick: UInt64) {
        invariant((reads.last?.tick ?? 0) <= tick, "reads are in the order of their expiry")
        reads.append(Read(id: id, tick: tick))
    }

    /// - Returns: whether the read was pending.
    mutating func remove(_ id: ReadID) -> Bool {
        guard let position = reads.firstIndex(where: { $0.id == id }) else { return false }
        reads.remove(at: position)
        return true
    }

    /// Removes the reads sent before a tick; their messages count as lost.
    mutating func takeAll(before tick: UInt64) -> [ReadID] {
        let late = reads.prefix { $0.tick < tick }.map(\.id)
        reads.removeFirst(late.count)
        return late
    }

    mutating func takeAll() -> [ReadID] {
        defer { reads.removeAll() }
        return reads.map(\.id)
    }
}
