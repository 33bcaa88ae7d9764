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
        /// A ZooKeeper client's reconfig; the payload is a `Reconfiguration`.
        case reconfigure = 9
        /// Takes a member out of Raft's membership until it returns.
        case release = 10
        case autopilotConfiguration = 11
        case autopilotHealth = 12
        case autopilotState = 13
        /// The configuration as this node has it, also without a leader.
        case ownAutopilotConfiguration = 14
        /// `remove` and `transfer` with Consul's responses.
        case removePeer = 15
        case transferLeader = 16
        /// Has this node released, then stops it.
        case leave = 17
        /// A step of a keyring command, for the node that gets it; the payload is sealed.
        case keyMessage = 18
    }

    package var verb: Verb
    /// A member's ID or name, or an address for `invite`. Empty for `transfer`: the best voter.
    package var member: String
    /// Empty for the verbs that versions before level 4 know.
    package var payload: [UInt8]

    package init(_ verb: Verb, member: String = "", payload: [UInt8] = []) {
        self.verb = verb
        self.member = member
        self.payload = payload
    }
}

/// Its body is JSON on success, otherwise an error text.
package struct AdminResponse: Hashable, Sendable {
    /// An HTTP status. With 429, autopilot's health is JSON too.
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
