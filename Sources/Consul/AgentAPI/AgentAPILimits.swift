/// Limits of events, and of the streams of log and metrics.
package enum AgentAPILimits {
    /// Name, filters and payload of an event. Consul's gossip takes as many, with its encoding.
    static let eventBytesMax = 512
    /// Steps of the program of one filter, which each node runs for each of its services.
    static let filterStepsMax = 1_024
    /// Events that a node lists, as in Consul.
    static let listedEventsMax = 256
    /// Events that the cluster keeps for nodes that have not received them yet.
    package static let storedEventsMax = 1_024

    /// Open streams of a process.
    static let streamsMax = 64
    /// Bytes that wait for the reader of one stream; further lines are dropped.
    static let streamBytesMax = 512 << 10
    /// Consul's interval of metrics.
    package static let intervalMilliseconds: Int64 = 10_000
}
