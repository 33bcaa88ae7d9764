import Clocks
import Fairness
import HistoryStore
import Raft
import Replica

/// The settings of a run, chosen by its seed, so that runs differ in more than their faults.
struct TrialSettings {
    var nodeCount: Int
    var replica = ReplicaLimits()
    var passSteps = FairnessLimits.passSteps
    var raft = RaftLimits()
    /// This equals `RuntimeLimits.tickMilliseconds`.
    var tickMilliseconds: Milliseconds = 50
    var entriesPerSnapshot: Int
    /// The storage driver counts each row this many times, so that checkpoints become due by size.
    var rowScale = 1
    var snapshotMicrosecondsMax: Int64
    var faultyMicroseconds: Int64
    var keyClientCount: Int
    var znodeClientCount: Int
    /// The number of clients that write without waiting for replies.
    var pipelineCount = 0
    /// The numbers of clients with ephemeral znodes, and of clients with locks.
    var ownerCount: Int
    /// The longest pause between a client's requests.
    var thinkMicroseconds: Int64
    /// The usual pause between faults.
    var faultMicroseconds: Int64
    /// The share of the log's writes during which the relief thread takes Raft's turns.
    var reliefPermille = 800
    /// The share of the applier's turns that take up to 0.8 s.
    var slowApplyPermille = 5
    var faults: [FaultKind]
    /// The number of nodes that begin with an older version.
    var outdatedCount = 0
    /// Whether ACLs are on, with clients whose tokens are revoked.
    var hasTokens = false
    /// Whether a `PolicyClient` runs too, which needs `hasTokens`.
    var changesPolicies = false
    /// Whether clients use what recipes for locks and membership need: every kind of watch, multis,
    /// transactions, read-only servers, and Consul sessions that end.
    var hasRecipes = false
    var historyRetention = HistoryRetention.none
    /// Whether no history is dropped for its age or size, or for a full disk.
    var keepsAllHistory = true

    init(_ dice: Dice, nodeCount: Int?) {
        self.nodeCount = nodeCount ?? (dice.chance(650) ? 3 : 5)
        // The log is usually short, so that a node that was away needs a snapshot.
        let isLogShort = dice.chance(600)
        entriesPerSnapshot = dice.pick(isLogShort ? [15, 40] : [40, 150, 600, 100_000])
        snapshotMicrosecondsMax = dice.pick([50_000, 1_000_000, 8_000_000])
        faultyMicroseconds = dice.number(20...90) * 1_000_000
        keyClientCount = dice.number(2...5)
        znodeClientCount = dice.number(2...4)
        ownerCount = dice.number(1...3)
        thinkMicroseconds = dice.pick([120_000, 600_000, 2_000_000])
        faultMicroseconds = dice.pick([400_000, 1_500_000, 5_000_000])
        // These have dice of their own, so that they do not shift a seed's other settings.
        let separate: [FaultKind] = [.frozenMachine, .rejectedPort]
        faults = FaultKind.allCases.filter { !separate.contains($0) && dice.chance(600) }
        replica.trailingEntries = UInt64(dice.pick(isLogShort ? [0, 5] : [0, 5, 50, 500]))
        // The limits are so small that the few clients of a run take turns.
        if znodeClientCount > 2 { (replica.windowWeight, passSteps) = (1, 500) }
        setRaft(dice)
        if keyClientCount.isMultiple(of: 2) { raft.idleHeartbeatTicks = 2 }
        if dice.chance(500) { outdatedCount = dice.number(1...self.nodeCount) }
        let own = Dice(seed: UInt64(faultyMicroseconds + thinkMicroseconds + faultMicroseconds))
        setHistory(own)
        rowScale = own.pick([1, 500, 1_000, 2_000])
        faults += separate.filter { _ in own.chance(600) }
    }

    /// An entry of a simulated client weighs about 150 bytes.
    var snapshotLogBytes: Int { entriesPerSnapshot * 150 }

    private mutating func setHistory(_ dice: Dice) {
        keepsAllHistory = dice.chance(750)
        let isByAge = !keepsAllHistory && dice.chance(500)
        let isBySize = !keepsAllHistory && !isByAge
        historyRetention = HistoryRetention(
            seconds: isByAge ? dice.pick([5, 30]) : 100 * 365 * 86_400,
            bytes: isBySize ? dice.pick([16 << 10, 64 << 10]) : 1 << 30
        )
        historyRetention.segmentBytes = isBySize ? 2 << 10 : dice.pick([16 << 10, 1 << 20])
    }

    /// - Parameter keepsFullDisks: with them, `OrderChecker` must excuse some gaps.
    mutating func addPipelines(keepsFullDisks: Bool) {
        pipelineCount = 2
        if !keepsFullDisks { faults.removeAll(where: \.fillsDisk) }
    }

    /// No server joins the three, and they serve most of the time.
    mutating func serveAgents() {
        let kept: [FaultKind] = [
            .processCrash, .powerCut, .fullPartition, .pause, .slowWires, .leadershipTransfer,
        ]
        faults = faults.count.isMultiple(of: 3) ? [] : faults.filter(kept.contains)
        faultMicroseconds = 20_000_000
        outdatedCount = 0
    }

    /// Chooses small limits for Raft, so that runs reach them.
    private mutating func setRaft(_ dice: Dice) {
        raft.tailBytesMax = dice.pick([0, 4_000, 32 << 20])
        raft.appendBytesMax = dice.pick([300, 4_000, 1 << 20])
        raft.inflightCountMax = dice.pick([2, 16, 256])
        raft.committedBytesMax = dice.pick([500, 16 << 20])
        raft.applyingBytesMax = dice.pick([2_000, 64 << 20])
        raft.isPreVoteEnabled = dice.chance(850)
    }
}
