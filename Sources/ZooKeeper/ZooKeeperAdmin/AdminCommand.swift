import ZooKeeperProtocol

/// A command of ZooKeeper 3.9's AdminServer.
struct AdminCommand: Sendable {
    enum Action: Sendable {
        /// Formats the facts of that word.
        case report(FourLetterWord, @Sendable (ServerFacts) -> AdminValue.Members)
        case leader, lastSnapshot, environment, getTraceMask, setTraceMask, snapshot, restore
    }

    let name: String
    let aliases: [String]
    let right: CommandAccess.Right?
    let action: Action

    private init(
        _ name: String,
        _ aliases: [String],
        needs right: CommandAccess.Right? = nil,
        _ action: Action
    ) {
        self.name = name
        self.aliases = aliases
        self.right = right
        self.action = action
    }

    /// Whether it is refused while the node serves no clients.
    var needsServer: Bool {
        switch action {
        case .environment, .getTraceMask: false
        default: name != "zabstate"
        }
    }

    static func named(_ name: String) -> AdminCommand? {
        all.first { $0.name == name || $0.aliases.contains(name) }
    }

    private typealias Bodies = CommandBodies

    /// By name. Those that show paths or sessions' IDs need the right to read: the password of an
    /// imported session follows from its ID.
    static let all: [AdminCommand] = [
        .init("configuration", ["conf", "config"], .report(.conf, Bodies.configuration)),
        .init("connection_stat_reset", ["crst"], needs: .change, .report(.crst, Bodies.nothing)),
        .init("connections", ["cons"], needs: .read, .report(.cons, Bodies.connections)),
        .init("dirs", [], .report(.dirs, Bodies.directories)),
        .init("dump", [], needs: .read, .report(.dump, Bodies.dump)),
        .init("environment", ["env", "envi"], .environment),
        .init("get_trace_mask", ["gtmk"], .getTraceMask),
        .init("hash", [], .report(.hash, Bodies.digests)),
        .init("initial_configuration", ["icfg"], .report(.conf, Bodies.initialConfiguration)),
        .init("is_read_only", ["isro"], .report(.srvr, Bodies.isReadOnly)),
        .init("last_snapshot", ["lsnp"], .lastSnapshot),
        .init("leader", ["lead"], .leader),
        .init("monitor", ["mntr"], .report(.mntr, Bodies.monitor)),
        .init("observer_connection_stat_reset", ["orst"], .report(.ruok, Bodies.nothing)),
        .init("observers", ["obsr"], .report(.srvr, Bodies.observers)),
        .init("restore", ["rest"], needs: .all, .restore),
        .init("ruok", [], .report(.ruok, Bodies.nothing)),
        .init("server_stats", ["srvr"], .report(.srvr, Bodies.server)),
        .init("set_trace_mask", ["stmk"], needs: .change, .setTraceMask),
        .init("snapshot", ["snap"], needs: .all, .snapshot),
        .init("stat_reset", ["srst"], needs: .change, .report(.srst, Bodies.nothing)),
        .init("stats", ["stat"], .report(.stat, Bodies.serverWithConnections)),
        .init("system_properties", ["sysp"], .environment),
        .init("voting_view", [], .report(.conf, Bodies.votingView)),
        .init("watch_summary", ["wchs"], .report(.wchs, Bodies.watchSummary)),
        .init("watches", ["wchc"], needs: .read, .report(.wchc, Bodies.watchesBySession)),
        .init("watches_by_path", ["wchp"], needs: .read, .report(.wchp, Bodies.watchesByPath)),
        .init("zabstate", [], .report(.srvr, Bodies.zabState)),
    ]
}
