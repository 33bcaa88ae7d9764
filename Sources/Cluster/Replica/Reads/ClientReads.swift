import Bytes
import Clocks
import Invariants
import Raft

/// A barrier that waits for a leader, or for the leader's response.
struct HeldBarrier {
    var origin: Origin
    var deadline: RunningTime
    /// The Consul sessions and checks whose renewals must reach the leader before the read does.
    /// The barriers of one batch stay together, so only the first has them.
    var renewals: (sessions: Set<ByteString>, checks: Set<CheckKey>)?
}

/// The reads that this node asks of Raft: the barriers of its clients, and those by which a leader
/// dates its status. A barrier is held until there is a leader, and then asked in a batch. No
/// barrier joins a batch later, since the request counts as this node's confirmation of it.
struct ClientReads {
    private var held: [HeldBarrier] = []
    private var asked: [ReadID: [HeldBarrier]] = [:]
    private var lastID: ReadID
    /// The reads that confirm that this node still leads, and when they were sent.
    private var confirmations: [(read: ReadID, sentAt: MonotonicTime)] = []

    /// - Parameter lastID: a number that earlier processes of this node have not used.
    init(lastID: ReadID) { self.lastID = lastID }

    var heldCount: Int { held.count }
    var askedCount: Int { asked.values.reduce(0) { $0 + $1.count } }
    var isIdle: Bool { held.isEmpty && asked.isEmpty }

    // MARK: IDs

    var nextID: ReadID { ReadID(lastID.rawValue + 1) }

    mutating func takeID() -> ReadID {
        lastID = nextID
        return lastID
    }

    func hasIssued(_ read: ReadID) -> Bool { read.rawValue <= lastID.rawValue }

    // MARK: Barriers

    mutating func hold(_ barriers: [HeldBarrier]) { held += barriers }

    mutating func takeHeld() -> [HeldBarrier] { exchange(&held, with: []) }

    /// Removes the held barriers whose deadline has passed.
    mutating func expire(now: RunningTime) -> [Origin] {
        defer { held.removeAll { $0.deadline <= now } }
        return held.filter { $0.deadline <= now }.map(\.origin)
    }

    mutating func ask(
        _ barriers: [HeldBarrier],
        of node: inout RaftNode,
        _ effects: inout [ConsensusEffect]
    ) {
        let read = takeID()
        invariant(asked[read] == nil, "a read ID names one batch of barriers")
        do {
            try node.read(read)
            asked[read] = barriers
        } catch {
            effects.append(.refuse(barriers.map(\.origin), .overloaded))
        }
    }

    /// Holds the asked barriers that follow renewals again, so that their responses do not count.
    mutating func withdrawRenewing() {
        let renewing = asked.filter { $0.value.contains { $0.renewals != nil } }
        for (read, barriers) in renewing.sorted(by: { $0.key.rawValue < $1.key.rawValue }) {
            asked[read] = nil
            hold(barriers)
        }
    }

    /// Completes a read. A barrier that the leader did not confirm is held for the next tick.
    mutating func complete(_ read: ReadState, _ effects: inout [ConsensusEffect]) {
        if let position = confirmations.firstIndex(where: { $0.read == read.id }) {
            let sentAt = confirmations.remove(at: position).sentAt
            guard read.index != nil else { return }
            return effects.append(.confirmed(at: sentAt))
        }
        guard let barriers = asked.removeValue(forKey: read.id) else { return }
        guard let index = read.index else { return hold(barriers) }
        effects.append(.order(.barrier(index: index, barriers.map(\.origin))))
    }

    // MARK: The leader's status

    /// Sends a read that confirms this node's leadership as of `now`. The time of sending counts,
    /// as the response may be processed after a pause.
    ///
    /// Call it before Raft's tick. The tick's heartbeats then carry a new round to all followers,
    /// whose responses show which of them is the promptest.
    mutating func confirmLeadership(of node: inout RaftNode, now: MonotonicTime) {
        guard confirmations.count < ReplicaLimits.confirmationsMax, node.quietTickCount == 0,
            node.status().membership.members.count > 1
        else { return }
        let read = takeID()
        do {
            try node.read(read)
            confirmations.append((read, now))
        } catch { return }
    }

    mutating func leadershipChanged() { confirmations = [] }
}
