// Makes the data directory of a new cluster from the files of ZooKeeper or Consul.
//
// This module never writes to its sources and opens no connection. No server starts on an
// incomplete directory.
//
// Map: `DataImport` runs an import, `ImportDirectory` has the order in which its result becomes
// durable. `ScratchState` is the state while it is filled, `MapRelease` limits its memory.
// `ImportReport` says what was imported and what was left out. `ZooKeeper/` and `Consul/` feed the
// state from the readers of their files. Those readers are in `ZooKeeperFiles/` and
// `ConsulSnapshot/`.

package import ByteStreams
package import RaftStore
package import StateMachine

package enum ImportError: Error, Sendable {
    case source(SourceError)
    case state(StateError)
    case store(StoreError)
    /// The data directory cannot take this import.
    case occupied(path: String, reason: String)
    /// The input is sound, but cannot be imported.
    case refused(path: String, reason: String)
}

extension ImportError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .source(let error): "\(error)"
        case .state(let error): "\(error)"
        case .store(let error): "\(error)"
        case .occupied(let path, let reason), .refused(let path, let reason): "\(path): \(reason)"
        }
    }
}

package enum ImportKind: String, Sendable {
    case zookeeper
    case consul
}

package enum ImportLimits {
    /// The highest index of an import, the same as for a new cluster's `--first-index`.
    package static let indexMax: UInt64 = 1 << 62
    /// The highest age at which a snapshot of Consul counts as its final state.
    static let finalStateMillisecondsMax: UInt64 = 3_600_000
    /// The most sessions that one transaction ends.
    static let endedAtOnceMax = 1_000
    static let warningsMax = 100
    /// The most broken references that an error lists.
    static let flawsMax = 20
    /// The limit for the resident memory of mapped files; above it the state's pages are left to
    /// the page cache.
    static let residentBytesMax = 128 << 20
    /// The interval between checks of resident memory. It is short, since scattered reads of cached
    /// pages map hundreds of megabytes within 20 ms.
    static let residentCheckNanoseconds: UInt64 = 2_000_000
}
