/// Limits and timings of collecting a node's metrics.
enum CollectionLimits {
    /// Series of the metrics of libraries and rare events.
    static let metricSeriesMax = 1_000
}
