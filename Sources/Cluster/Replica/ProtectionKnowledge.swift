/// Whether a server may rely on the protection that its state holds. The cluster may have raised it
/// while the server was down, and an empty directory holds none.
package enum ProtectionKnowledge: Sendable {
    case unknown
    /// A member was stricter. That it is silent now proves nothing, unless most voters respond.
    case doubted
    /// No member that can be reached is stricter. It counts while the server is cut off, so that
    /// the state which it had can still be read.
    case presumed
    /// The state's protection is the cluster's. This is final, since later changes arrive as
    /// entries.
    case confirmed

    /// Why a server does not serve yet.
    package static let lack = "this server has not learnt the cluster's protection yet"
}

extension ReplicaStatus {
    package var knowsProtection: Bool {
        protectionKnowledge == .confirmed || protectionKnowledge == .presumed && isCutOff
    }

    private var isCutOff: Bool { !knowsLeader || notServingReason != nil }

    /// Takes a round of the other members' reports, by which a server that is slow to catch up, or
    /// cannot, serves before it has.
    /// - Parameter isMajority: whether most voters have responded, with this one.
    package mutating func hearOfProtection(isAnyStricter: Bool, isMajority: Bool) {
        guard protectionKnowledge != .confirmed else { return }
        if isAnyStricter { return protectionKnowledge = .doubted }
        if protectionKnowledge == .doubted, !isMajority { return }
        // What a leader lacks is in its own log.
        let isCertain = isMajority && knowsLeader && !(isLeader && unappliedCount > 0)
        protectionKnowledge = isCertain ? .confirmed : .presumed
    }
}
