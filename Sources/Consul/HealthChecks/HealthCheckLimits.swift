/// Limits and timings of health checks, with Consul's defaults where they exist. A check never has
/// more than one connection or process at a time.
package struct HealthCheckLimits: Sendable {
    /// Shorter intervals are raised to this.
    package var intervalMillisecondsMin: Int64 = 1_000
    /// Timeout of HTTP, TCP, gRPC and HTTP/2 checks that give none.
    package var timeoutMilliseconds: Int64 = 10_000
    /// Timeout of UDP checks and scripts that give none.
    package var longTimeoutMilliseconds: Int64 = 30_000

    /// Requests of an HTTP check, with those that follow redirects.
    package var requestsMax = 10
    /// Informational responses (1xx) before the actual one.
    package var informationalResponsesMax = 5
    /// A response's status line and header fields, and the same again for the lines between the
    /// chunks of its body. Go's client accepts 10 MB.
    package var headBytesMax = 65_536
    /// How much of a response's body is read. Consul reads all of it until the timeout.
    package var bodyBytesMax = 1 << 20
    /// The body of a gRPC response, which has 7 bytes.
    package var messageBytesMax = 4_096
    /// Beyond this much output of a watch handler, there is a pause between two reads.
    package var handlerBytesMax = 1 << 20
    package var handlerPauseMilliseconds: Int64 = 20
    /// What an error quotes of an invalid response.
    package var quotedBytesMax = 200

    /// How long the addresses of a host name are kept, and of how many.
    package var addressesMilliseconds: Int64 = 1_000
    package var hostNamesMax = 10_000
    /// Host names that are looked up at one time, each on a thread of its own.
    package var lookupsMax = 64
    /// How long a closing TLS connection waits for the service's close notification.
    package var closingMilliseconds: Int64 = 1_000
    /// How long the node's own certificates are used before their files are read again.
    package var credentialsMilliseconds: Int64 = 10_000

    /// Pause between two looks at what is due, which saves wake-ups while there are many checks.
    package var wakeMilliseconds: Int64 = 10
    /// A run may start later by a hundredth of its interval, and by this at most.
    package var startDelayMillisecondsMax: Int64 = 100
    /// The longest sleep of an event loop without work.
    package var sleepMillisecondsMax: Int64 = 3_600_000

    package init() {}

    /// When a check that ends now starts again. Runs that start together find the caches warm.
    package func nextStart(now: Int64, interval: Int64) -> Int64 {
        let step = min(max(interval / 100, 1), startDelayMillisecondsMax)
        return (now + interval + step - 1) / step * step
    }
}
