/// The voters and learners of the cluster (thesis §4.3, joint consensus).
///
/// While `outgoing` is not empty the membership is joint: every decision needs a majority of
/// `incoming` and one of `outgoing`. All lists are sorted and without duplicates, so that equal
/// memberships have equal encodings.
package struct Membership: Hashable, Sendable {
    /// The voters; in a joint membership, the new ones.
    package private(set) var incoming: [NodeID]
    /// The old voters of a joint membership; empty otherwise.
    package private(set) var outgoing: [NodeID]
    /// Members that replicate the log but do not vote.
    package private(set) var learners: [NodeID]
    /// Voters of `outgoing` that become learners when the joint membership ends.
    package private(set) var learnersNext: [NodeID]
    /// Whether the leader ends the joint membership once it is committed.
    package private(set) var autoLeave: Bool

    package init(
        incoming: [NodeID] = [],
        outgoing: [NodeID] = [],
        learners: [NodeID] = [],
        learnersNext: [NodeID] = [],
        autoLeave: Bool = false
    ) {
        self.incoming = Membership.normalized(incoming)
        self.outgoing = Membership.normalized(outgoing)
        self.learners = Membership.normalized(learners)
        self.learnersNext = Membership.normalized(learnersNext)
        self.autoLeave = autoLeave
    }

    /// A membership that is not joint.
    package init(voters: [NodeID], learners: [NodeID] = []) {
        self.init(incoming: voters, learners: learners)
    }

    package var isJoint: Bool { !outgoing.isEmpty }
    package var isEmpty: Bool { incoming.isEmpty && outgoing.isEmpty && learners.isEmpty }

    package func isVoter(_ node: NodeID) -> Bool {
        incoming.contains(node) || outgoing.contains(node)
    }

    package func isLearner(_ node: NodeID) -> Bool { learners.contains(node) }

    package func contains(_ node: NodeID) -> Bool { isVoter(node) || isLearner(node) }

    /// Every member, sorted.
    package var members: [NodeID] { Membership.normalized(incoming + outgoing + learners) }

    private static func normalized(_ nodes: [NodeID]) -> [NodeID] {
        var result: [NodeID] = []
        for node in nodes.sorted() where result.last != node { result.append(node) }
        return result
    }
}

/// A membership and the index of its entry; index 0 for the initial one.
package struct MembershipRecord: Hashable, Sendable {
    package var index: LogIndex
    package var membership: Membership

    package init(index: LogIndex, membership: Membership) {
        self.index = index
        self.membership = membership
    }
}

/// One step of a membership change.
///
/// A node must be a learner before it becomes a voter. So it has the log before its vote counts,
/// and a node that lost its disk cannot return as a voter by itself.
package enum MembershipChange: Hashable, Sendable {
    /// Adds a node that replicates the log but does not vote.
    case addLearner(NodeID)
    /// Makes a learner a voter; it must have caught up.
    case promote(NodeID)
    /// Makes a voter a learner.
    case demote(NodeID)
    /// Removes a member.
    case remove(NodeID)
}
