import Clocks
import Daemon
import Logging
import NodeStore
import Raft
import RaftStore
import Replica
import ReplicaMetrics
import Synchronization

/// Turns the storage driver's notices into log lines and metrics.
struct StorageReports: Sendable {
    let counters: NodeCounters
    let repairs: RepairReports
    let logger: Logger
    let failure: FatalExit
    private let checkFailures = LogRateLimiter()
    private let scanFailures = LogRateLimiter()
    private let roomFailures = LogRateLimiter()
    private let slowdowns = LogRateLimiter()

    func report(_ notice: StorageNotice) {
        switch notice {
        case .room(let isFull): reportRoom(isFull: isFull)
        case .shrunk(let milliseconds):
            logger.notice("\(StateOrigin.shrunk)", metadata: ["milliseconds": "\(milliseconds)"])
        case .shrinkingFailed(let error):
            logger.error("failed to shrink the state, will retry: \(error)")
        case .scanFailed(let error):
            guard scanFailures.isDue() else { return }
            logger.error("failed to scan the state, will retry: \(error)")
        case .closedWithoutCheckpoint:
            logger.warning(
                "no disk space for a last checkpoint; the next start applies the log again"
            )
        case .markingFailed(let error):
            logger.error("failed to mark the state as corrupt: \(error)")
        case .snapshotTaken(let manifest, let milliseconds):
            counters.rare.snapshotTaken(
                milliseconds: milliseconds.milliseconds,
                bytes: manifest.byteCount
            )
            logger.info("created snapshot", metadata: ["snapshot": "\(manifest.name)"])
        case .snapshotFailed(let error, let isRepeated):
            counters.rare.snapshotFailed()
            if !isRepeated { logger.error("snapshot failed, will retry: \(error)") }
        case .snapshotLost(let manifest):
            logger.warning(
                "the newest snapshot is missing or incomplete; taking a new one",
                metadata: ["snapshot": "\(manifest.name)"]
            )
        case .repairing(let file, let reason): reportRepair(of: file, reason: reason)
        case .checkingFailed(let error):
            guard checkFailures.isDue() else { return }
            logger.error("failed to check the log or a snapshot, will retry: \(error)")
        case .pruningFailed(let error): logger.error("failed to delete old snapshots: \(error)")
        case .keepingRoomFailed(let error):
            guard roomFailures.isDue() else { return }
            logger.error("failed to keep disk space for snapshots, will retry: \(error)")
        case .pace(let pace):
            guard pace != .unlimited, slowdowns.isDue() else { return }
            logger.warning("little disk space is left for the log; limiting the rate of writes")
        case .droppingLog(let index):
            logger.warning(
                "no disk space for a snapshot; dropping the log that the verified state covers",
                metadata: ["index": "\(index.rawValue)"]
            )
        case .movedSnapshot(let manifest):
            logger.warning(
                "no disk space to copy the leader's snapshot; its file has become the state",
                metadata: ["snapshot": "\(manifest.name)"]
            )
        case .droppingSnapshots(let index):
            logger.warning(
                "no disk space for the leader's snapshot; deleting this node's outdated ones",
                metadata: ["index": "\(index.rawValue)"]
            )
        }
    }

    private func reportRepair(of file: RepairedFile, reason: String) {
        repairs.add(file, reason: reason)
        repairs.publish(to: counters.rare)
        do { try repairs.checkCount() } catch { failure.end("\(error)") }
    }

    private func reportRoom(isFull: Bool) {
        counters.isStateFull.store(isFull, ordering: .relaxed)
        if isFull {
            logger.error("\(StorageNotice.fullText); refusing writes until space is free")
        } else {
            logger.notice("disk space for the state is free again; accepting writes")
        }
    }
}

extension Storage {
    func reports(counters: NodeCounters, logger: Logger, failure: FatalExit) -> StorageReports {
        StorageReports(counters: counters, repairs: repairs, logger: logger, failure: failure)
    }
}
