package import Bytes
package import LogCommands

/// A deadline that the leader keeps for a session or a check.
package enum Lease: Hashable, Sendable {
    case zooKeeper(SessionID)
    case consul(ByteString)
    case check(CheckKey)
    /// A critical check whose service is deregistered if it stays critical (Consul's
    /// DeregisterCriticalServiceAfter). It cannot be renewed.
    case critical(CheckKey)
}

/// A change of the leases in the state.
package enum LeaseChange: Hashable, Sendable {
    /// - Parameter holder: a ZooKeeper session's connection; 0 for other leases.
    case started(Lease, durationMilliseconds: Int64, holder: UInt64 = 0)
    case ended(Lease)
}
