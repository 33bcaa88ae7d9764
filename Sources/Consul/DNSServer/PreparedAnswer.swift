import Bytes
import ConsulProtocol

/// The instances that a prepared query has found.
struct PreparedAnswer {
    let instances: [Instance]
    let addressCounts: AddressCounts
    /// Whether the instances' order must be kept. If not, they are shuffled.
    let isOrdered: Bool
    let secondsToLive: UInt32
}

extension DNSSettings {
    /// A query's own TTL, else its service's.
    func secondsToLive(ofQuery text: ByteString, service: ByteString) -> UInt32 {
        PreparedQuery.seconds(toLive: text) ?? serviceSecondsToLive.seconds(of: service.lowercased)
    }
}
