import Raft

/// Why an admin request failed.
package struct AdminError: Error, CustomStringConvertible {
    /// The response's HTTP status.
    package let status: Int
    package let text: String

    package init(_ status: Int, _ text: String) {
        self.status = status
        self.text = text
    }

    /// Raft refused the request.
    init(refusal: RaftError) { self.init(409, Self.text(of: refusal)) }

    package var description: String { text }

    private static func text(of refusal: RaftError) -> String {
        switch refusal {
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
        default: "\(refusal)"
        }
    }
}
