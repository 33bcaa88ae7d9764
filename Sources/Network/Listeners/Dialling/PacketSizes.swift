package import NIOCore
import Synchronization

/// Chooses smaller TCP segments for a peer whose connections open, but then time out.
///
/// A tunnel with a wrong MTU drops large packets without notice, and by default Linux never tries
/// smaller ones. The peer learns the size in TCP's handshake, so it holds in both directions. A
/// wrong guess only costs a few more headers.
package final class PacketSizes: Sendable {
    package enum Policy: Sendable {
        /// For members, whose traffic is heavy: only the peer concerned gets smaller segments, in
        /// steps.
        case eachPeer
        /// For an agent, whose node fails before it could try each server and size: one loss gives
        /// all servers the smallest segments.
        case allPeers
        /// For a command, which ends before it could learn: segments that leave the machine are
        /// small.
        case alwaysSmall
    }

    private let policy: Policy
    private let losses = Mutex<[SocketAddress?: (count: Int, until: NIODeadline)]>([:])

    package init(_ policy: Policy) { self.policy = policy }

    /// Records that data was not acknowledged, or a response did not arrive, on an open connection.
    package func recordLoss(at peer: SocketAddress? = nil, now: NIODeadline = .now()) {
        let (key, until) = (key(of: peer), now + .seconds(DialLimits.smallSegmentsSeconds))
        losses.withLock { losses in
            losses = losses.filter { now < $0.value.until }
            losses[key] = ((losses[key]?.count ?? 0) + 1, until)
        }
    }

    /// Records that no connection could be opened, so the packets' size was not at fault.
    func recordUnreachable(_ peer: SocketAddress) { losses.withLock { $0[peer] = nil } }

    /// - Returns: nil if new connections leave the size to the kernel.
    package func segmentBytesMax(to peer: SocketAddress?, now: NIODeadline = .now()) -> Int? {
        if policy == .alwaysSmall {
            let address = peer?.ipAddress ?? ""
            return address == "::1" || address.hasPrefix("127.")
                ? nil : DialLimits.smallSegmentBytes
        }
        guard let loss = losses.withLock({ $0[key(of: peer)] }), now < loss.until else {
            return nil
        }
        let isLastStep =
            policy == .allPeers || loss.count >= DialLimits.timeoutsBeforeSmallestSegments
        return isLastStep ? DialLimits.smallestSegmentBytes : DialLimits.smallSegmentBytes
    }

    private func key(of peer: SocketAddress?) -> SocketAddress? { policy == .eachPeer ? peer : nil }
}
