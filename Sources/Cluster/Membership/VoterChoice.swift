import Invariants
import LogCommands
import PeerProtocol
import Raft

/// Picks the first voters among the servers that have no cluster, and the one that proposes them.
struct VoterChoice {
    enum Outcome: Equatable {
        /// This node proposes these voters, in the order of their numbers.
        case propose([Introduction])
        /// Another server proposes.
        case follow
        case wait(String)
    }

    let settings: MembershipSettings
    let own: Introduction
    /// The other servers of this datacenter that have no cluster, sorted by name.
    let others: [Introduction]

    var outcome: Outcome { settings.listed.isEmpty ? amongFound : amongListed }

    private var amongListed: Outcome {
        var voters: [Introduction] = []
        var missing: [String] = []
        for listed in settings.listed {
            let named = ([own] + others).filter { $0.server.name == listed.name }
            let agreeing = named.filter { $0.list == own.list }
            if agreeing.count > 1 { return .wait(Self.twins(listed.name)) }
            if let voter = agreeing.first {
                voters.append(voter)
            } else if let other = named.first {
                return .wait(
                    "\(listed.name) has --cluster \"\(other.list)\", this node \"\(own.list)\"; "
                        + "give all the same list, in any order"
                )
            } else {
                missing.append(listed.text)
            }
        }
        guard missing.isEmpty else { return .wait("missing \(missing.joined(separator: ","))") }
        invariant(voters.count == settings.listed.count, "every listed server votes")
        let isFirst = voters.allSatisfy { own.server.name <= $0.server.name }
        return isFirst ? .propose(voters) : .follow
    }

    private var amongFound: Outcome {
        let servers = ([own] + others).filter { $0.list.isEmpty }
            .sorted { $0.server.name < $1.server.name }
        let names = servers.map(\.server.name)
        if let twin = zip(names, names.dropFirst()).first(where: { $0 == $1 }) {
            return .wait(Self.twins(twin.0))
        }
        let expecting = servers.filter { $0.expected > 0 }
        guard let proposer = expecting.first else { return .wait("no cluster found") }
        if let other = expecting.first(where: { $0.expected != proposer.expected }) {
            return .wait(
                "\(proposer.server.name) expects \(proposer.expected) servers, "
                    + "\(other.server.name) \(other.expected); give all the same --bootstrap-expect"
            )
        }
        guard servers.count >= proposer.expected else {
            return .wait("found \(servers.count) of \(proposer.expected)")
        }
        guard proposer.server.name == own.server.name else { return .follow }
        let voters = (expecting + servers.filter { $0.expected == 0 }).prefix(proposer.expected)
        invariant(voters.first?.server.name == own.server.name, "the proposer is a voter")
        return .propose(voters.sorted { $0.server.name < $1.server.name })
    }

    private static func twins(_ name: String) -> String {
        "two servers are called \(name); give each a --name of its own"
    }

    /// Whether this node's settings allow it to be one of these voters.
    func allows(_ founding: Founding, proposedBy proposer: Introduction) -> Bool {
        founding.voters.contains { $0.isSame(as: own.server) } && proposer.list == own.list
            && founding.level <= own.level
            && (own.expected == 0 || own.expected == founding.voters.count)
    }

    /// The cluster of these voters, at the newest level that they share.
    static func founding(
        of voters: [Introduction],
        proposedBy proposer: MemberEntry,
        id: [UInt8]
    ) -> Founding {
        var entries = voters.map(\.server)
        for place in entries.indices { entries[place].node = NodeID(UInt64(place + 1)) }
        return Founding(
            id: id,
            level: voters.map(\.level).min() ?? .oldest,
            firstIndex: voters.map(\.firstIndex).max() ?? 1,
            proposer: entries.first { $0.isSame(as: proposer) }?.node ?? NodeID(0),
            voters: entries
        )
    }
}
