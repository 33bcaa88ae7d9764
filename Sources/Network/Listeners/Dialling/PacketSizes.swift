package import NIOCore
import Synchronization

/// Chooses smaller TCP segments for a peer whose connections open, but then time out.
///
/// A tunnel with a wrong MTU drops large packets without notice, and by default Linux never tries
/// smaller ones. The peer learns the size in TCP's handshake, so it holds in both directions. A
/// wrong guess only costs a few more headers.
package final class PacketSizes: Sendable {
    package enum Event {
        /// The peer's kernel did not acknowledge what was sent.
        case timedOut
        /// A response did not arrive, which may also mean that the peer hangs.
        case stalled
        /// No connection could be opened, so the packets' size was not at fault.
        case unreachable
    }

    package static let shared = PacketSizes()

    private let losses = Mutex<[SocketAddress: (count: Int, until: NIODeadline)]>([:])

    package func record(_ event: Event, at peer: SocketAddress?, now: NIODeadline = .now()) {
        guard let peer else { return }
        let until = now + .seconds(DialLimits.smallSegmentsSeconds)
        losses.withLock { losses in
            losses = losses.filter { now < $0.value.until }
            let count = losses[peer]?.count ?? 0
            switch event {
            case .timedOut: losses[peer] = (count + 1, until)
            case .stalled: losses[peer] = (max(count, 1), until)
            case .unreachable: losses[peer] = nil
            }
        }
    }

    /// - Returns: nil if new connections leave the size to the kernel.
    package func segmentBytesMax(to peer: SocketAddress?, now: NIODeadline = .now()) -> Int? {
        guard let peer, let loss = losses.withLock({ $0[peer] }), now < loss.until else {
            return nil
        }
        let isPersistent = loss.count >= DialLimits.timeoutsBeforeSmallestSegments
        return isPersistent ? DialLimits.smallestSegmentBytes : DialLimits.smallSegmentBytes
    }
}
