/// An administrator's request to the cluster. Any node accepts it; the leader executes it.
package struct AdminRequest: Hashable, Sendable {
    package enum Verb: UInt8, CaseIterable, Sendable {
        /// Lists the members and their replication progress.
        case members = 1
        case remove = 2
        /// Makes a learner a voter.
        case promote = 3
        /// Makes a voter a learner.
        case demote = 4
        /// Transfers leadership.
        case transfer = 5
        /// Replaces a corrupt state with the leader's.
        case refill = 6
        /// Raises the cluster's level by one.
        case raiseLevel = 7
        /// Introduces the cluster to the server at an address. Any node does that itself.
        case invite = 8
    }

    package var verb: Verb
    /// A member's ID or name; empty for `members` and `raiseLevel`, an address for `invite`.
    package var member: String

    package init(_ verb: Verb, member: String = "") {
        self.verb = verb
        self.member = member
    }
}

/// Its body is JSON on success, otherwise an error text.
package struct AdminResponse: Hashable, Sendable {
    /// An HTTP status: 200, 400, 404, 409 or 500.
    package var status: Int
    package var body: [UInt8]

    package init(status: Int, body: [UInt8]) {
        self.status = status
        self.body = body
    }

    package static func failure(_ status: Int, _ text: String) -> AdminResponse {
        AdminResponse(status: status, body: Array(text.utf8))
    }
}
