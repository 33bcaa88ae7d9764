/// Latency of requests in microseconds.
package struct RequestTimes: Equatable, Sendable {
    /// The time from a request's arrival until its response is written to the socket.
    package var reads = Distribution()
    /// The time from a request's arrival until its outcome reaches the connection.
    package var writes = Distribution()

    package init() {}

    package mutating func merge(_ other: RequestTimes) {
        reads.merge(other.reads)
        writes.merge(other.writes)
    }

    package mutating func beginInterval() {
        reads.beginInterval()
        writes.beginInterval()
    }
}
