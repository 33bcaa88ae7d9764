/// Why the core refuses a request. Its state is unchanged.
package enum RaftError: Error, Hashable, Sendable {
    /// Only the leader can do this; `leader` is the known one.
    case notLeader(leader: NodeID?)
    /// Leadership is being transferred to `target`; retry shortly.
    case transferring(target: NodeID)
    /// Too many bytes are proposed but not committed.
    case overloaded(uncommittedBytes: Int)
    /// The payload exceeds the limit of one entry.
    case payloadTooLong(bytes: Int, bytesMax: Int)
    /// The membership entry at `index` is not committed yet, or the membership is still joint.
    case membershipChangePending(index: LogIndex)
    /// No entry of the leader's own term is committed yet (thesis §4.1, and the bug report of
    /// 2015-07-10 on the raft-dev list).
    case termNotCommitted(term: Term)
    /// The change does not apply to the current membership.
    case membershipChangeInvalid(MembershipChange)
    /// A learner is too far behind to become a voter.
    case learnerBehind(node: NodeID, match: LogIndex, last: LogIndex)
    /// The target is not another voter.
    case transferTargetInvalid(NodeID)
    /// Too many pending reads.
    case tooManyReads(count: Int)
    /// The restored state contradicts itself or the log.
    case restoredStateInvalid(String)
    /// A message that violates the protocol.
    case messageInvalid(from: NodeID, String)
    /// The log could not be read.
    case storage(LogStorageError)
}

extension RaftError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .notLeader: "this server is not the leader"
        case .transferring(let target): "leadership is passing to member \(target.rawValue)"
        case .overloaded(let bytes): "\(bytes) bytes of writes wait for a quorum"
        case .payloadTooLong(let bytes, let bytesMax):
            "entry of \(bytes) bytes; the limit is \(bytesMax)"
        case .membershipChangePending: "another change of members is under way"
        case .termNotCommitted: "the new leader has not committed an entry yet"
        case .membershipChangeInvalid: "the change does not fit the present members"
        case .learnerBehind(let node, let match, let last):
            "member \(node.rawValue) has \(match.rawValue) of \(last.rawValue) entries"
        case .transferTargetInvalid(let node): "member \(node.rawValue) is not another voter"
        case .tooManyReads(let count): "\(count) reads are waiting"
        case .restoredStateInvalid(let reason): reason
        case .messageInvalid(let sender, let reason):
            "invalid message from member \(sender.rawValue): \(reason)"
        case .storage(let error): "\(error)"
        }
    }
}

/// Why the log could not be read.
package enum LogStorageError: Error, CustomStringConvertible, Hashable, Sendable {
    /// The entry was compacted; `first` is the first stored one.
    case compacted(index: LogIndex, first: LogIndex)
    /// The entry is after the end of the log; `last` is the last stored one.
    case unavailable(index: LogIndex, last: LogIndex)
    /// The stored record is corrupt.
    case damaged(index: LogIndex, String)
    /// An error of the operating system or the database.
    case failed(code: Int32, String)

    package var description: String {
        switch self {
        case .compacted(let index, let first):
            "entry \(index.rawValue) was compacted; the log starts at \(first.rawValue)"
        case .unavailable(let index, let last):
            "entry \(index.rawValue) is missing; the log ends at \(last.rawValue)"
        case .damaged(let index, let reason): "entry \(index.rawValue) is damaged: \(reason)"
        case .failed(_, let reason): reason
        }
    }
}
