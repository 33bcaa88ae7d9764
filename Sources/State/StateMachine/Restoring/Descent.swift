internal import Bytes
internal import LogCommands

/// How a snapshot is related to a later state.
enum Lineage: UInt8 {
    /// It is another cluster's.
    case foreign
    /// It is of the same cluster, which has been restored since.
    case interrupted
    /// Only ordinary writes lie between them.
    case direct

    init(of snapshot: StateSummary, to later: StateSummary, isSameCluster: Bool) {
        if !isSameCluster || snapshot.clientIndex > later.clientIndex {
            self = .foreign
        } else {
            self = snapshot.restores.index == later.restores.index ? .direct : .interrupted
        }
    }
}

/// What it means that a later state lacks one of a snapshot's tokens or other ACL objects.
///
/// A direct descendant has deleted it. After a restore, only the memory of deletions tells a
/// deletion from that restore's doing. Where this memory has overflowed, it counts as deleted too.
struct Descent {
    let lineage: Lineage
    private var overflowed: Set<DeletedSecretRing> = []

    /// Trusts the memory of deletions.
    init(_ lineage: Lineage) { self.lineage = lineage }

    init(_ lineage: Lineage, from saved: borrowing StateView, to later: borrowing StateView)
        throws(StateError)
    {
        self.lineage = lineage
        guard lineage == .interrupted else { return }
        for ring in DeletedSecretRing.allCases {
            let (before, now) = (try saved.turn(of: ring), try later.turn(of: ring))
            if now > before, now - before > ring.capacity { overflowed.insert(ring) }
        }
    }

    /// Whether a missing policy, role, auth method or binding rule counts as deleted.
    var deletesObjects: Bool { lineage == .direct || overflowed.contains(.object) }

    /// Whether this token counts as deleted if it is missing. The ring of objects has the changed
    /// tokens that a restore has removed, and a change may move a token to another ring.
    func deletes(_ token: TokenDefinition) -> Bool {
        let isLogin = !token.authMethod.bytes.isEmpty
        return deletesObjects
            || !overflowed.isDisjoint(with: isLogin ? [.login] : [.configured, .ordinary])
    }
}
