package import LMDB
import RaftStore
import Synchronization

/// The LMDB environment now in use; a snapshot replaces it.
package final class CurrentState: Sendable {
    private let path: String
    private let snapshots: SnapshotStore
    private let current: Mutex<Environment>

    init(_ storage: Storage) {
        path = storage.directory.statePath
        snapshots = storage.snapshots
        current = Mutex(storage.state.environment)
    }

    package var environment: Environment { current.withLock { $0 } }

    func keepOnly(_ manifest: SnapshotManifest) throws(StoreError) {
        do throws(SnapshotError) { try snapshots.keepOnly(manifest) } catch {
            throw StoreError(error)
        }
    }

    /// See `StateDirectory.shrink`.
    func shrink(_ state: StateDirectory) throws(StoreError) -> StateDirectory? {
        guard let smaller = try state.shrink() else { return nil }
        current.withLock { $0 = smaller.environment }
        return smaller
    }

    func install(_ manifest: SnapshotManifest) throws(StoreError) -> StateDirectory {
        let state = try StateDirectory.install(
            manifest,
            at: path,
            snapshots: snapshots,
            settings: Storage.stateSettings
        )
        current.withLock { $0 = state.environment }
        return state
    }
}
