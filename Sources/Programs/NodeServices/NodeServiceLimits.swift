/// Limits and timings of this module.
enum NodeServiceLimits {
    /// How often a server asks the others what they enforce. The first interval applies until it
    /// knows the cluster's protection, and the second afterwards while the level is below 6.
    static let aclModeStartSeconds = 1
    static let aclModeSeconds = 10
    /// How long a server that has joined with `skipACL=yes` waits to hear whether the others obey
    /// it.
    static let skipACLWaitMilliseconds: Int64 = 30_000
    /// How long a report of credentials waits for the server to apply all that is committed.
    static let catchUpMilliseconds: Int64 = 500
    /// A node whose threads stall for this long fails its liveness check.
    static let notLiveMilliseconds: Int64 = 30_000
    /// How long a bug report waits for each part that needs the event loops.
    static let debugMilliseconds: Int64 = 3_000
    /// A shorter secret is not searched for in the log, where it would match ordinary words.
    static let maskedBytesMin = 6
    /// How long the status tells of an event loop's or the applier's long work.
    static let longWorkMilliseconds: Int64 = 600_000
    /// The result of a search for closed znodes counts for this many times as long as it took.
    static let closedZnodeAgeFactor: Int64 = 100
    /// Longest duration of a temporary log level.
    static let logLevelMillisecondsMax: Int64 = 86_400_000
}
