import Daemon
import Glibc
import LMDB
import Logging
import Platform
import Raft
import RaftStore
import Replica
import StateMachine

/// Log and error texts for failures of the replica.
enum FailureText {
    static func replica(_ error: ReplicaError) -> String {
        switch error {
        case .log(let error) where error.isFatal:
            "failed to write the Raft log: \(error); exiting. Acknowledged writes are safe; "
                + "check the disk"
        case .log(let error): "failed to write the Raft log: \(error)"
        case .raft(let error): "failed to read the Raft log: \(error)"
        case .state(let error): "failed to apply a committed entry: \(error)"
        }
    }
}

/// Ends the process at once. Only log messages are flushed, because after a failed write nothing
/// more may reach the data directory.
struct FatalExit: Sendable {
    let logger: Logger
    let suspect: SuspectMarker
    /// Whether this start has verified the state after a failure, and found it intact.
    let isStateCleared: Bool

    /// EX_IOERR of sysexits.h.
    static let exitCode: Int32 = 74

    /// From now on, a failure of the buffer's overflow files is logged before the process ends.
    static func logOverflowFailures(to logger: Logger) {
        OverflowFailure.handle { failure in
            end(
                "\(failure); exiting. Acknowledged writes are safe, and the next start applies "
                    + "them from the log; check the disk",
                logger: logger
            )
        }
    }

    func end(_ text: String) -> Never { Self.end(text, logger: logger) }

    private static func end(_ text: String, logger: Logger) -> Never {
        logger.critical("\(text)")
        HostProcess.finish(milliseconds: DaemonLimits.fatalFlushMilliseconds)
        _exit(Self.exitCode)
    }

    /// Ends the process after an error of the replica. A damaged state restarts it instead, unless
    /// this start has verified the state: the same entry would then fail after any restart.
    func end(_ error: ReplicaError) -> Never {
        switch error {
        case .state(.damaged), .state(.storage(.corrupted)):
            restart(FailureText.replica(error), isHopeless: isStateCleared)
        default: end(FailureText.replica(error))
        }
    }

    /// Ends the process after an error of a checkpoint or of the scan. Damage restarts it instead.
    func end(stateFailure error: StoreError) -> Never {
        if case .damaged = error { restart("\(error)", isHopeless: false) }
        end(
            "failed to write the state: \(error); exiting. Acknowledged writes are safe; "
                + "check the disk"
        )
    }

    /// Restarts the process from the thread whose read has found damage, before it can answer.
    fileprivate func endAtDamagedRow(in path: String) -> Never {
        restart("\(path): damaged: a read has found a wrong checksum", isHopeless: isStateCleared)
    }

    /// Marks the state as suspect and restarts, since only a start can rebuild it. If `isHopeless`,
    /// the process exits instead.
    private func restart(_ text: String, isHopeless: Bool) -> Never {
        do { try suspect.write() } catch { end("\(text); failed to mark the state: \(error)") }
        guard !isHopeless else { end(text) }
        logger.critical("\(text); restarting to verify and rebuild the state; check the disk")
        HostProcess.finish(milliseconds: DaemonLimits.fatalFlushMilliseconds)
        ServiceProcess.restart()
        _exit(Self.exitCode)
    }
}

extension StateSettings {
    /// These settings for a server, which restarts when a read finds damage.
    /// - Parameter path: the state's directory.
    func reportingDamage(in path: String, to logger: Logger) -> StateSettings {
        var settings = self
        settings.endAtDamage = { origin in
            let suspect = SuspectMarker(directory: path)
            FatalExit(logger: logger, suspect: suspect, isStateCleared: origin == .cleared)
                .endAtDamagedRow(in: path)
        }
        settings.reportUnsealed = { missingBytes in
            logger.warning(
                """
                no space to add checksums to the state's rows, so reads cannot notice new damage; \
                the server adds them by itself once there is room; see roost status
                """,
                metadata: ["state": "\(path)", "missingBytes": "\(missingBytes)"]
            )
        }
        return settings
    }
}
