import Membership
package import PeerProtocol
package import PeerTransport
package import Raft
package import Replica

/// Names, addresses and directory IDs of the members, as far as this node knows them.
package struct MemberRegistry: Sendable {
    package let roster: SharedRoster

    package subscript(node: NodeID) -> MemberEntry? { roster.read { $0[node] } }

    /// The cluster's random ID; nil until it has one.
    package var clusterID: [UInt8]? { roster.read { $0.clusterID } }

    /// The servers of other clusters that the configured addresses lead to.
    package var foreignAddresses: [String] { roster.read { $0.foreignAddresses } }

    /// See `Roster.untrustedAddresses`.
    package var untrustedAddresses: [String] { roster.read { $0.untrustedAddresses } }

    /// See `Roster.refusedServerCount`.
    package var refusedServerCount: Int { roster.read { $0.refusedServerCount } }

    /// The name by which the cluster knows this node.
    var recordedName: String { roster.read { $0.recordedName(of: $0.own) } }

    /// All members, sorted by number.
    package var all: [MemberEntry] { roster.read { $0.members } }

    package func address(of node: NodeID?) -> String { node.flatMap { self[$0]?.address } ?? "" }

    /// A membership as `ReplicaStatus` reports it.
    package func servers(_ membership: Raft.Membership?) -> [ReplicaStatus.Server] {
        guard let membership else { return [] }
        return membership.members.map { node in
            let member = self[node]
            return ReplicaStatus.Server(
                node: node,
                name: member?.name ?? "",
                address: member?.address ?? "",
                isVoter: membership.isVoter(node)
            )
        }
    }
}

extension PeerAddress {
    /// Fails if the member's address is not HOST:PORT.
    init?(_ member: MemberEntry) {
        self.init(node: member.node, name: member.name, text: member.address)
    }
}
