/// Timings of a node's work for its cluster.
enum MemberLimits {
    /// How often `Bootstrap` is advanced, and how often the `Roster` gets a tick.
    static let bootstrapStepMilliseconds = 10
    static let rosterTickMilliseconds = 100
    /// Timeout of membership changes and leadership transfers, and the polling interval.
    static let operationMilliseconds: Int64 = 10_000
    static let operationPollMilliseconds = 20
    /// Timeout of the node's own proposals and barriers.
    static let oneShotMilliseconds: Int64 = 60_000
    /// Pause between a joined node's requests for promotion.
    static let promotionRetryMilliseconds = 500
    /// Timeout of the leadership transfer before a shutdown, and the polling interval.
    static let shutdownTransferMilliseconds: Int64 = 2_000
    static let shutdownPollMilliseconds = 5
    /// How often the leader checks its members, and after which silence one is critical: about as
    /// long as Consul's gossip takes.
    static let memberHealthMilliseconds: Int64 = 500
    static let memberSilenceMilliseconds: Int64 = 5_000
}
