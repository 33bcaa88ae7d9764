import LogCommands
package import PeerProtocol
import Raft

/// A node that has a cluster of its own, as after an import, and a list of several voters.
///
/// It serves only when all others have answered as new nodes, which then join it. Otherwise nodes
/// that were each given the data would serve as separate clusters.
package struct FirstMember: Sendable {
    package enum Decision: Equatable, Sendable {
        case serve
        case wait(String)
        case fail(String)
    }

    private let settings: MembershipSettings
    /// Names its cluster, so that new nodes ask to join, and found none.
    package let introduction: Introduction

    package init(_ settings: MembershipSettings, foundingID: [UInt8], directoryID: [UInt8]) {
        self.settings = settings
        let own = MemberEntry(
            node: NodeID(1),
            name: settings.name,
            address: settings.address,
            directoryID: directoryID
        )
        var introduction = Introduction(server: own, datacenter: settings.datacenter)
        introduction.foundingID = foundingID
        introduction.list = settings.listText
        self.introduction = introduction
    }

    package var others: [MembershipSettings.Listed] {
        settings.listed.filter { $0.name != settings.name }
    }

    /// - Parameter responses: of one round, in which all others were asked.
    package func decide(_ responses: [InquiryResponse]) -> Decision {
        var found: [Introduction] = []
        for case .introduction(let other) in responses.map(\.body)
        where others.contains(where: { $0.name == other.server.name }) {
            guard other.foundingID == nil || other.foundingID == introduction.foundingID else {
                return .fail(
                    "\(settings.name) and \(other.server.name) each have a cluster of their own; "
                        + "only one node may bring data: stop the other, delete its Roost data "
                        + "directory, and start both again"
                )
            }
            found.append(other)
        }
        let names = found.map(\.server.name)
        let missing = others.filter { !names.contains($0.name) }.map(\.text)
        guard !missing.isEmpty else { return compareZxids(with: found) }
        return .wait(
            "\(settings.name) has the data, and serves once all others have started without any; "
                + "missing \(missing.joined(separator: ",")); to go on without a server, "
                + "remove its line on all others"
        )
    }

    /// A follower's files may lack acknowledged writes, which only those of the others show.
    private func compareZxids(with found: [Introduction]) -> Decision {
        guard let imported = settings.importedZxid,
            let newest = found.max(by: { $0.firstIndex < $1.firstIndex }),
            newest.firstIndex > settings.firstIndex, newest.firstIndex - 1 > imported
        else { return .serve }
        let (name, last) = (newest.server.name, String(newest.firstIndex - 1, radix: 16))
        return .fail(
            """
            ZooKeeper's files on \(name) reach zxid 0x\(last), this node's import only \
            0x\(String(imported, radix: 16)); stop all nodes, move this one's Roost data directory \
            away, and import on \(name). To drop the later writes, move version-2 away there
            """
        )
    }
}
