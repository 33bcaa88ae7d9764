import Bytes
import DequeModule
public import Fairness
import LogCommands
import Watches

/// Whose write a command is, for the order in which a saturated log takes writes.
public struct WriteSender {
    public enum Position {
        /// Its connection has no other request in work.
        case alone
        case pipelined
        /// It belongs to the same request as the command before it, and stays with that.
        case continuing
    }

    @usableFromInline let share: ShareID
    @usableFromInline let position: Position

    @inlinable
    public init(_ share: ShareID, _ position: Position) {
        (self.share, self.position) = (share, position)
    }

    /// About what it takes to store and apply a command.
    @inlinable
    public static func steps(commandBytes: Int) -> Int { 256 + commandBytes }
}

/// Keeps the writes of one event loop that do not fit into its `WriteWindow`, and lets their
/// clients take turns. Everything beyond the gate is first in, first out, so the window is what a
/// quiet client waits for, at a leader and at a follower alike.
///
/// A connection's writes keep their order. The connection limits how many it has in work.
final class WriteGate {
    private final class Backlog {
        let lane: Lane
        var writes = Deque<(proposal: PendingProposal, continues: Bool)>()

        init(_ share: ShareID) { lane = Lane(share: share) }
    }

    var window: WriteWindow
    private let queue: FairQueue
    /// By slot.
    private var backlogs: [Backlog?] = []
    /// What a client's last commands without a bound took to apply, if that was much.
    private var surcharges: [ShareID: Int] = [:]
    /// The shares of the connections that have written, by slot.
    private var shares: [ShareID] = []
    private var released: [PendingProposal] = []
    private var releasedSteps = 0
    private var loweredAt: Int64 = 0

    init(limits: ReplicaLimits, clock: @escaping () -> Int64) {
        window = WriteWindow(weightMin: limits.windowWeight)
        queue = FairQueue(turnSteps: ReplicaLimits.writeTurnSteps, clock: clock)
    }

    var isHolding: Bool { !queue.isEmpty }

    func holdsWrites(of slot: ClientSlot) -> Bool { backlog(of: slot)?.lane.isWaiting == true }

    func takeWaits(into waits: inout [ShareID: Int64]) { queue.takeWaits(into: &waits) }

    // MARK: Writes

    /// - Returns: false if the write is kept until `release` returns it.
    @inline(__always)
    func admit(_ proposal: inout PendingProposal, of sender: WriteSender) -> Bool {
        let slot = Int(proposal.origin.slot.rawValue)
        while shares.count <= slot { shares.append(sender.share) }
        shares[slot] = sender.share
        guard queue.isEmpty, window.hasRoom else { return overtakesOrWaits(&proposal, of: sender) }
        enter(&proposal, of: sender.share)
        return true
    }

    @inline(never)
    private func overtakesOrWaits(_ proposal: inout PendingProposal, of sender: WriteSender) -> Bool
    {
        let slot = Int(proposal.origin.slot.rawValue)
        while backlogs.count <= slot { backlogs.append(nil) }
        if backlogs[slot] == nil { backlogs[slot] = Backlog(sender.share) }
        guard let backlog = backlogs[slot] else { return true }
        backlog.lane.share = sender.share
        if backlog.writes.isEmpty {
            let steps =
                WriteSender.steps(commandBytes: proposal.payload.count)
                + surcharge(for: proposal.payload, of: sender.share)
            if sender.position == .continuing
                || sender.position == .alone && queue.mayOvertake(backlog.lane, steps: steps)
            {
                queue.overtook(backlog.lane, steps: steps)
                return true
            }
            awaitTurn(backlog)
        }
        backlog.writes.append((proposal, sender.position == .continuing))
        return false
    }

    /// - Returns: its steps.
    @discardableResult @inline(__always)
    private func enter(_ proposal: inout PendingProposal, of share: ShareID) -> Int {
        let bytes = proposal.payload.count
        let extra = surcharge(for: proposal.payload, of: share)
        proposal.origin.weight = window.add(bytes: bytes, extraSteps: extra)
        return WriteSender.steps(commandBytes: bytes) + extra
    }

    @inline(__always)
    private func surcharge(for payload: [UInt8], of share: ShareID) -> Int {
        guard !surcharges.isEmpty, let steps = surcharges[share] else { return 0 }
        return Command.isBounded(payload.rawSpan) ? 0 : steps
    }

    private func awaitTurn(_ backlog: Backlog) {
        window.noteFull()
        queue.append(backlog.lane) { [unowned self, unowned backlog] in takeTurn(backlog) }
    }

    private func takeTurn(_ backlog: Backlog) {
        releasedSteps = 0
        while releasedSteps < ReplicaLimits.writeTurnSteps
            || backlog.writes.first?.continues == true,
            var proposal = backlog.writes.popFirst()?.proposal
        {
            releasedSteps += enter(&proposal, of: backlog.lane.share)
            released.append(proposal)
        }
        if backlog.writes.isEmpty { backlog.writes = [] } else { awaitTurn(backlog) }
    }

    /// The writes for which there is room now.
    func release() -> [PendingProposal] {
        while window.hasRoom, !queue.isEmpty {
            queue.serveNext { _, takeTurn in
                takeTurn()
                return releasedSteps
            }
        }
        return exchange(&released, with: [])
    }

    // MARK: Results

    /// Call it after each batch of completions.
    func batchCompleted(at time: Int64) {
        window.measure(at: time)
        queue.beginRound()
        guard !surcharges.isEmpty, time - loweredAt > ReplicaLimits.surchargeHalfLifeMicroseconds
        else { return }
        loweredAt = time
        surcharges = surcharges.compactMapValues {
            $0 > ReplicaLimits.stepsPerWeight ? $0 / 2 : nil
        }
    }

    /// Notes what a command of this slot has taken to apply, beyond its estimate.
    func applied(extraSteps steps: Int, for slot: ClientSlot) {
        guard Int(slot.rawValue) < shares.count else { return }
        if surcharges.count >= ReplicaLimits.surchargesMax { surcharges = [:] }
        let share = shares[Int(slot.rawValue)]
        surcharges[share] = (steps + (surcharges[share] ?? steps)) / 2
    }

    /// Drops the writes of a connection that has closed. Its client may repeat them elsewhere, and
    /// they should not take effect after that.
    func drop(_ slot: ClientSlot) {
        guard let backlog = backlog(of: slot) else { return }
        backlog.lane.cancel()
        backlogs[Int(slot.rawValue)] = nil
    }

    /// Drops all writes.
    /// - Returns: their requests, in order for each connection.
    func dropAll() -> [Origin] {
        exchange(&backlogs, with: []).compactMap { $0 }.flatMap { backlog in
            backlog.lane.cancel()
            return backlog.writes.map(\.proposal.origin)
        }
    }

    private func backlog(of slot: ClientSlot) -> Backlog? {
        Int(slot.rawValue) < backlogs.count ? backlogs[Int(slot.rawValue)] : nil
    }
}
