import Foundation
import HistoryStore
package import Platform
import Raft
import Replica
package import Settings

/// Settings of a node's threads and storage.
package struct RuntimeSettings: Sendable {
    package let eventLoopCount: Int
    let pollMicroseconds: Int64
    /// The limit of resident mapped memory, or nil if there is none.
    let residentBytesMax: Int?
    let snapshotLogBytesMin: Int
    let history: HistoryRetention
    let replica: ReplicaLimits
    let raft: RaftLimits

    package init(_ settings: ResolvedSettings, memory: MemoryBudget = .process) {
        let loops = settings.number(.eventLoops)
        let processors = min(
            ProcessInfo.processInfo.activeProcessorCount,
            MachineProcessors.countMax()
        )
        let usual = min(processors, RuntimeLimits.eventLoopsByDefaultMax, memory.threadsMax)
        eventLoopCount = loops == 0 ? usual : loops
        pollMicroseconds = PollingPolicy.microsecondsMax(
            settings.number(.pollMicroseconds),
            isGiven: settings.isGiven(.pollMicroseconds)
        )
        let resident = settings.number(.residentMegabytes)
        residentBytesMax = resident == 0 ? nil : resident << 20
        snapshotLogBytesMin = settings.number(.snapshotLogMegabytes) << 20
        history = HistoryRetention(settings)
        replica = ReplicaLimits(settings).fitted(to: memory)
        raft = Self.raftLimits(electionMilliseconds: settings.number(.electionMilliseconds)).fitted(
            to: memory
        )
    }

    private static func raftLimits(electionMilliseconds milliseconds: Int) -> RaftLimits {
        var limits = RaftLimits()
        limits.electionTicks = milliseconds / Int(RuntimeLimits.tickMilliseconds)
        limits.idleHeartbeatTicks = RuntimeLimits.idleHeartbeatTicks
        // A disk may stall for as long as the longest randomised election timeout.
        limits.storageStallTicks = 2 * limits.electionTicks
        limits.transferTicks = limits.electionTicks
        return limits
    }
}

extension RaftLimits {
    fileprivate func fitted(to memory: MemoryBudget) -> RaftLimits {
        var limits = self
        memory.lower(&limits.tailBytesMax, to: .logCache)
        memory.lower(&limits.committedBytesMax, to: .logRead)
        memory.lower(&limits.inflightBytesMax, to: .inFlight)
        memory.lower(&limits.applyingBytesMax, to: .applying)
        memory.lower(&limits.heldBytesMax, to: .logBacklog)
        return limits
    }
}

extension ReplicaLimits {
    fileprivate func fitted(to memory: MemoryBudget) -> ReplicaLimits {
        var limits = self
        memory.lower(&limits.heldBytesMax, to: .heldWrites)
        memory.lower(&limits.forwardedBytesMax, to: .forwardedWrites)
        memory.lower(&limits.resultBytesMax, to: .results)
        memory.lower(&limits.forwardBytesMax, to: .forwardedMessage)
        memory.lower(&limits.quietBatchBytesMax, to: .quietRecords)
        return limits
    }
}
