package import LogCommands
package import MetricTypes
package import ZnodeAccess
package import ZooKeeperProtocol

/// What the AdminServer and the metrics port report on.
///
/// This module is ZooKeeper's two HTTP ports: the AdminServer's commands, and Prometheus' metrics
/// under ZooKeeper's names. Both show the facts of the four-letter words in another form.
///
/// It must never count or compute a figure by itself, or show more of the tree than a client with
/// the same identity may read.
///
/// Map: `AdminConnection` reads a request and writes its response. `CommandRouter` responds to the
/// rows of `AdminCommand`, after `CommandAccess`, with the `AdminValue` that `CommandBodies`
/// makes. `SnapshotCommand` limits the rate of snapshots. `MetricsPage` is the other port.
package struct AdminSources: Sendable {
    package typealias Restore =
        @Sendable (RequestBody, ClientAddress) async throws(AdminFailure) -> UInt64

    /// Nil while the node is starting. The word's resets are performed.
    package var facts: @Sendable (FourLetterWord) async -> ServerFacts? = { _ in nil }
    /// Sets the mask unless it is nil, and returns it.
    package var traceMask: @Sendable (Int64?) -> Int64 = { $0 ?? 306 }
    /// The log's index of the newest snapshot, and its time in seconds since 1970.
    package var lastSnapshot: @Sendable () -> (index: UInt64, seconds: Int64)? = { nil }
    /// Nil if the command is disabled.
    package var snapshot: SnapshotCommand?
    /// Returns the zxid of the restore; nil if the command is disabled.
    package var restore: Restore?
    package var processMetrics: @Sendable () -> [Metric] = { [] }
    package var process = ProcessFacts()
    package var authentication = CurrentAuthenticationRules()
    package var superDigest: String?
    /// Whether ZooKeeper's clients are served only with a certificate.
    package var needsCertificate = false

    package init() {}
}

/// A command's status, and its member "error".
package struct AdminFailure: Error {
    let status: Int
    let text: String

    package init(status: Int, _ text: String) {
        self.status = status
        self.text = text
    }
}

enum AdminLimits {
    /// For a request to arrive, and for each piece of a response to leave: Jetty's idle timeout.
    static let timeoutSeconds: Int64 = 30
    /// Of a snapshot, in memory at a time.
    static let pieceBytes = 256 << 10
    /// Open connections of one port; further ones are closed.
    static let connectionsMax = 256
    /// Quantiles cover between one and two such periods.
    static let quantileMilliseconds: Int64 = 300_000
}
