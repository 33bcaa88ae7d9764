import Daemon
import Logging
import NIOCore
import Synchronization
import TransportSecurity

/// Limits connections per client address (`limits.http_max_conns_per_client`).
final class ConnectionLimiter: Sendable {
    private let connectionsMax: Int
    private let protocolName: String
    private let logger: Logger
    private let counts = Mutex<[String: Int]>([:])
    private let refusals = LogRateLimiter()

    struct Refusal: Error {
        let address: String
    }

    /// - Parameters:
    ///   - connectionsMax: 0: no limit.
    ///   - protocolName: for log messages.
    init(_ connectionsMax: Int, _ protocolName: String, _ logger: Logger) {
        self.connectionsMax = connectionsMax
        self.protocolName = protocolName
        self.logger = logger
    }

    /// Counts a connection until it closes. Clients of a Unix socket have no address, and no limit.
    func admit(_ channel: any Channel) throws(Refusal) {
        guard connectionsMax > 0, let address = channel.remoteAddress?.clientHost else { return }
        let isAdmitted = counts.withLock { counts in
            let count = counts[address, default: 0]
            guard count < connectionsMax else { return false }
            counts[address] = count + 1
            return true
        }
        guard isAdmitted else {
            logRefusal(of: address)
            throw Refusal(address: address)
        }
        channel.closeFuture.whenComplete { [self] _ in release(address) }
    }

    private func release(_ address: String) {
        counts.withLock { counts in
            guard let count = counts[address] else { return }
            counts[address] = count > 1 ? count - 1 : nil
        }
    }

    private func logRefusal(of address: String) {
        guard refusals.isDue() else { return }
        logger.warning(
            "too many \(protocolName) connections from one address",
            metadata: ["address": "\(address)", "bound": "\(connectionsMax)"]
        )
    }
}
