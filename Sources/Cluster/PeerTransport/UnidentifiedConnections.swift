import NIOCore
import Synchronization
import TransportSecurity

/// Limits connections per address that have not sent a peer's greeting, so that others cannot take
/// the peers' place.
final class UnidentifiedConnections: Sendable {
    private let perAddressMax: Int
    private let state = Mutex(State())

    private struct State {
        /// The remote address of each counted connection.
        var addresses: [ObjectIdentifier: String] = [:]
        var counts: [String: Int] = [:]
    }

    struct Refusal: Error {
        let address: String
    }

    init(perAddressMax: Int) {
        self.perAddressMax = perAddressMax
    }

    /// Counts a connection until it is identified or closed.
    func admit(_ channel: any Channel) throws(Refusal) {
        let address = channel.remoteAddress?.clientHost ?? ""
        let isAdmitted = state.withLock { state in
            let count = state.counts[address, default: 0]
            guard count < perAddressMax else { return false }
            state.counts[address] = count + 1
            state.addresses[ObjectIdentifier(channel)] = address
            return true
        }
        guard isAdmitted else { throw Refusal(address: address) }
        channel.closeFuture.whenComplete { [self] _ in leave(channel) }
    }

    /// Called when a peer's greeting was accepted, or the connection closed.
    func leave(_ channel: any Channel) {
        state.withLock { state in
            guard let address = state.addresses.removeValue(forKey: ObjectIdentifier(channel)),
                let count = state.counts[address]
            else { return }
            state.counts[address] = count > 1 ? count - 1 : nil
        }
    }
}
