import LogCommands
import Settings

/// The servers of zoo.cfg or of its dynamic file.
struct ServerList {
    /// The servers, sorted by ID.
    private(set) var servers: [ServerLine] = []
    /// Whether the servers form an ensemble. If not, ZooKeeper runs standalone, and ignores a
    /// single server line but for its client port.
    let isReplicated: Bool

    var voters: [ServerLine] { servers.filter { !$0.server.isObserver } }

    /// Whether ZooKeeper takes the key for a part of the membership.
    static func describes(_ key: String) -> Bool {
        [ServerLine.prefix, "group", "weight"].contains { key.hasPrefix($0) }
    }

    init(_ properties: [Property], standaloneEnabled: Property?) throws(ConfigurationError) {
        for property in properties where property.key.hasPrefix(ServerLine.prefix) {
            let line = try ServerLine(property)
            if let twin = servers.first(where: { $0.server.id == line.server.id }) {
                throw property.invalid("the same server as at \(twin.property.place)")
            }
            servers.append(line)
        }
        servers.sort { $0.server.id < $1.server.id }
        let voterCount = servers.count { !$0.server.isObserver }
        isReplicated = voterCount > 1 || standaloneEnabled?.isTrue == false
        if voterCount == 0, isReplicated, let standaloneEnabled {
            throw standaloneEnabled.invalid("false needs a server line that is no observer's")
        }
        if !isReplicated, let observer = servers.first(where: \.server.isObserver) {
            throw observer.property.invalid(
                "an observer needs two participants, or one and standaloneEnabled=false"
            )
        }
        try requireMajority(
            properties.filter { Self.describes($0.key) && !$0.key.hasPrefix(ServerLine.prefix) }
        )
    }

    private func requireMajority(_ lines: [Property]) throws(ConfigurationError) {
        guard let first = lines.first,
            try !QuorumGroups(lines).meansMajority(of: voters.map(\.server.id))
        else { return }
        throw first.invalid(
            "Roost decides by a plain majority of its voters, and these groups and weights mean "
                + "another quorum; remove their lines, and mark the servers that must not count "
                + "with :observer"
        )
    }
}
