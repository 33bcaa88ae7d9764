/// Limits and timings of collecting a node's metrics.
enum CollectionLimits {
    /// Interval of the JSON of /v1/agent/metrics, as in Consul.
    static let metricsIntervalSeconds: Int64 = 10
    /// Series of the metrics of libraries and rare events.
    static let metricSeriesMax = 1_000
}
