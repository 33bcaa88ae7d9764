package import Raft
package import RaftStore
package import StateMachine

/// Why the replica must stop.
package enum ReplicaError: Error {
    /// Writing the log failed; nothing that depends on the write was acknowledged.
    case log(StoreError)
    /// Raft failed to read its log.
    case raft(RaftError)
    /// A committed entry could not be applied, or the state could not be read.
    case state(StateError)
}
