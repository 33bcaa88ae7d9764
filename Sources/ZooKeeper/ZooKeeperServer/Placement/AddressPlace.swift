import NIOCore
import Synchronization

/// A connection's place within the limit of its address. It passes from channel to channel when the
/// connection moves.
final class AddressPlace: Sendable {
    private let holderCount = Atomic(0)
    private let free: @Sendable () -> Void

    init(free: @escaping @Sendable () -> Void) { self.free = free }

    func hold(until closed: EventLoopFuture<Void>) {
        holderCount.add(1, ordering: .relaxed)
        closed.whenComplete { [self] _ in
            if holderCount.subtract(1, ordering: .relaxed).newValue == 0 { free() }
        }
    }
}
