/// Limits and timings of collecting a node's metrics.
enum CollectionLimits {
    /// Series of the metrics of libraries and rare events.
    static let metricSeriesMax = 1_000
    /// The log's first entries, among which its oldest command is looked for.
    static let oldestEntriesMax: UInt64 = 16
    static let oldestBytesMax = 64 << 10
    /// One sample of a thread's load.
    static let loadMicroseconds: UInt64 = 1_000_000
}
