import Daemon
import Glibc
import Logging
import ProcessOutputs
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
