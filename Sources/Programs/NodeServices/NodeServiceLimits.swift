/// Limits and timings of this module.
enum NodeServiceLimits {
    /// When a server first asks the others for their ACL modes, and how often then.
    static let aclModeFirstSeconds = 2
    static let aclModeSeconds = 10
    /// A node whose threads stall for so long is not ready, or not live.
    static let notReadyMilliseconds: Int64 = 5_000
    static let notLiveMilliseconds: Int64 = 30_000
    /// Longest duration of a temporary log level.
    static let logLevelMillisecondsMax: Int64 = 86_400_000
}
