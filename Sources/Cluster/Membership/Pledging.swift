import LogCommands
import PeerProtocol
import Raft

/// A new node's pledge to join a `FirstMember`.
///
/// The pledge is a founding with that server as the only voter. It is stored before it is told,
/// and passes to another server only when the first has lost its directory. A node that has pledged
/// founds no cluster, since the data may have been served already. It joins any that serves.
extension Bootstrap {
    /// - Parameter members: the servers whose clusters this node may join.
    mutating func pledge(toOneOf members: [SeedInquiries.View]) {
        if let holder = stored.pledge?.proposerEntry, !hasLostDirectory(holder) { return }
        guard let offer = members.first(where: { $0.introduction.stage == .waits })?.introduction,
            let id = offer.foundingID
        else { return }
        var server = offer.server
        server.node = NodeID(1)
        stored.pledge = Founding(
            id: id,
            level: .oldest,
            firstIndex: 1,
            proposer: server.node,
            voters: [server]
        )
    }

    private func hasLostDirectory(_ holder: MemberEntry) -> Bool {
        let servers = views.map(\.server)
        return !servers.contains { $0.isSame(as: holder) }
            && servers.contains { $0.name == holder.name || $0.address == holder.address }
    }

    /// Why a server that waits for this node's pledge does not get it; empty if none does so.
    package var pledgeAdvice: String {
        guard let holder = stored.pledge?.proposerEntry,
            views.contains(where: {
                $0.introduction.foundingID != nil && $0.introduction.stage == .waits
                    && !$0.server.isSame(as: holder)
            })
        else { return "" }
        return "; \(settings.name) waits for the data of \(holder.name) at \(holder.address), and "
            + "counts for no other server. If that data will not return, stop \(settings.name), "
            + "and start it with an empty data directory"
    }

    /// Why no cluster may be founded: this node or another one has pledged.
    var pledgeObstacle: String? {
        let pledges =
            [(settings.name, stored.pledge)]
            + views.map { ($0.server.name, $0.introduction.pledge) }
        for (name, pledge) in pledges {
            guard let holder = pledge?.proposerEntry else { continue }
            return "\(name) waits for \(holder.name) at \(holder.address), which had the data of a "
                + "restore or an import; start that server, or bring the data to it again. To "
                + "begin otherwise, stop \(name), and start it with an empty data directory"
        }
        return nil
    }
}

extension Introduction {
    /// The cluster that this server has pledged to join; nil if there is none.
    var pledge: Founding? {
        guard foundingID == nil, let founding, founding.voters.count == 1,
            founding.voters[0].directoryID != server.directoryID
        else { return nil }
        return founding
    }
}
