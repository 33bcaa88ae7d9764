import Daemon
import Glibc
import Logging
import Raft
import RaftStore
import Replica
import StateMachine

/// Log and error texts for failures of the replica.
enum FailureText {
    /// Why Raft refused an admin request.
    static func operation(_ error: RaftError) -> String {
        switch error {
        case .notLeader: "leadership changed; retry"
        case .transferring(let target):
            "transferring leadership to member \(target.rawValue); retry"
        case .membershipChangePending:
            "another membership change is in progress; retry later"
        case .termNotCommitted: "leader is still starting; retry"
        case .membershipChangeInvalid: "invalid membership change"
        case .learnerBehind(_, let match, let last):
            "learner is behind (\(match.rawValue) of \(last.rawValue) entries); retry later"
        case .transferTargetInvalid: "leadership can only move to another voter"
        default: "\(error)"
        }
    }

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

/// Ends the process at once, without flushing any buffer but the log's: after a failed write,
/// nothing more may reach the data directory.
struct FatalExit: Sendable {
    let logger: Logger

    /// EX_IOERR of sysexits.h.
    static let exitCode: Int32 = 74

    func end(_ text: String) -> Never {
        logger.critical("\(text)")
        HostProcess.finish(milliseconds: DaemonLimits.fatalFlushMilliseconds)
        _exit(Self.exitCode)
    }
}
