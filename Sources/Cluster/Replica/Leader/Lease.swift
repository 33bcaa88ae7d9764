package import Bytes
package import Clocks
package import LogCommands

/// A deadline that the leader keeps for a session or a check.
package enum Lease: Hashable, Sendable {
    case zooKeeper(SessionID)
    case consul(ByteString)
    case check(CheckKey)
    /// A critical check whose service is deregistered if it stays critical (Consul's
    /// DeregisterCriticalServiceAfter). Only a registration restarts it.
    case critical(CheckKey)
}

/// A change of the leases in the state.
package enum LeaseChange: Hashable, Sendable {
    /// - Parameter holder: a ZooKeeper session's connection; 0 for other leases.
    case started(Lease, durationMilliseconds: Milliseconds, holder: UInt64 = 0)
    /// A lease of a check whose `CheckTimers` are in the state. Each new deadline restarts it.
    /// - Parameter waitMilliseconds: the most time that may pass before the duration begins.
    case timed(
        Lease,
        durationMilliseconds: Milliseconds,
        deadline: WallTime,
        waitMilliseconds: Milliseconds = 0
    )
    case ended(Lease)

    var lease: Lease {
        switch self {
        case .started(let lease, _, _), .timed(let lease, _, _, _), .ended(let lease): lease
        }
    }

    /// What tells this start of the lease from others. A stored deadline stands for the holder, so
    /// that only another one restarts the lease.
    var holder: UInt64 {
        switch self {
        case .started(_, _, let holder): holder
        case .timed(_, _, let deadline, _): UInt64(bitPattern: deadline.millisecondsSince1970)
        case .ended: 0
        }
    }

    /// The lease, unless it has ended.
    var runningLease: Lease? { if case .ended = self { nil } else { lease } }
}

/// A check that has been critical for so long that its service is to be deregistered.
package struct OverdueCheck: Sendable {
    var key: CheckKey
    /// The deadline of its `LeaseChange.timed`; nil if it had none.
    var deadline: WallTime?
}
