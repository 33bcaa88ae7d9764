import Glibc
package import NIOCore

/// Decides when a client must give its memory up: its transfer makes no progress, and meanwhile a
/// budget has refused that memory to somebody.
///
/// It counts checks instead of time, so a pause of the server is not held against a client.
package struct StallWatch {
    package enum Transfer: Sendable {
        case request, response

        fileprivate var secondsMax: Int {
            self == .request
                ? ListenerLimits.stalledRequestSecondsMax : ListenerLimits.stalledResponseSecondsMax
        }
    }

    private var position = 0
    /// The checks that have found the transfer at `position`, and the time of the first.
    private var checkCount = 0
    private var since = NIODeadline.distantPast

    package init() {}

    /// Notes progress, or that the server does not wait for the client.
    package mutating func reset() { checkCount = 0 }

    /// Call it once a second while the server waits for the client.
    /// - Parameters:
    ///   - shares: the memory that ending the transfer would free.
    ///   - position: a number that changes whenever the transfer makes progress.
    ///   - channel: the socket, if it carries only this transfer.
    package mutating func mustYield(
        _ shares: AddressBudget.Share?...,
        in transfer: Transfer,
        at position: Int,
        on channel: (any Channel)? = nil
    ) -> Bool {
        if checkCount == 0 || position != self.position {
            (self.position, checkCount, since) = (position, 0, .now())
        }
        checkCount += 1
        return checkCount > transfer.secondsMax
            && shares.contains { $0?.isWanted(since: since) == true }
            && !Self.isMoving(transfer, on: channel)
    }

    /// Asks the kernel, since a slow link takes seconds to fill a record of TLS, or to drain a
    /// socket so far that it accepts more.
    private static func isMoving(_ transfer: Transfer, on channel: (any Channel)?) -> Bool {
        var isMoving = false
        // On the channel's event loop, the future is complete at once.
        (channel as? any SocketOptionProvider)?.getTCPInfo().assumeIsolated().whenSuccess { info in
            let limit = transfer.secondsMax * 1_000
            isMoving =
                transfer == .request
                ? info.tcpi_last_data_recv < limit
                : info.tcpi_last_data_sent < limit && info.tcpi_retransmits == 0
        }
        return isMoving
    }
}
