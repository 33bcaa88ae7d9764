/// The faults that `FaultInjector` causes.
package enum FaultKind: Int, CaseIterable, Sendable {
    case processCrash
    case powerCut
    case fullPartition
    case oneWayPartition
    case split
    case loss
    case doubling
    case reordering
    case slowWires
    case brokenConnections
    case pause
    case clockDrift
    case clockJump
    case wallJump
    case diskStall
    case slowDisk
    case diskError
    case logDiskFull
    case stateDiskFull
    case leadershipTransfer
    case membershipChange
    case clientDrop
    case diskLoss
    case flippedBit
    case restoredDirectory
    case lostTail
    case leaderDiskFull
    case frozenMachine
    case rejectedPort

    /// Whether the fault is counted only when it takes effect. Such a fault waits for a write, and
    /// the process may stop before that.
    var isMetLater: Bool {
        switch self {
        case .processCrash, .powerCut, .diskStall, .slowDisk, .diskError, .logDiskFull,
            .stateDiskFull, .flippedBit, .restoredDirectory, .lostTail:
            true
        default: false
        }
    }

    var fillsDisk: Bool { [.logDiskFull, .stateDiskFull, .leaderDiskFull].contains(self) }

    package var name: String {
        switch self {
        case .processCrash: "process crash"
        case .powerCut: "power cut"
        case .fullPartition: "node cut off"
        case .oneWayPartition: "one-way cut"
        case .split: "split in two"
        case .loss: "lossy network"
        case .doubling: "doubling network"
        case .reordering: "reordering network"
        case .slowWires: "slow network"
        case .brokenConnections: "connections broken"
        case .pause: "process paused"
        case .clockDrift: "clock drift"
        case .clockJump: "clock jump"
        case .wallJump: "wall clock jump"
        case .diskStall: "disk stall"
        case .slowDisk: "slow disk"
        case .diskError: "disk error"
        case .logDiskFull: "log's disk full"
        case .stateDiskFull: "state's disk full"
        case .leadershipTransfer: "leadership transfer"
        case .membershipChange: "membership change"
        case .clientDrop: "client dropped"
        case .diskLoss: "disk lost"
        case .flippedBit: "flipped bit"
        case .restoredDirectory: "directory restored"
        case .lostTail: "log's tail lost"
        case .leaderDiskFull: "leader's disk full"
        case .frozenMachine: "paused with its clock"
        case .rejectedPort: "peer port rejected"
        }
    }
}
