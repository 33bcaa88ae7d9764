package import LMDB
import Synchronization

/// The state's environment that is now in use; a snapshot or a smaller file replaces it.
package final class CurrentState: Sendable {
    private let current: Mutex<Environment>
    private let installs = Atomic<Int>(0)

    init(_ environment: Environment) { current = Mutex(environment) }

    package var environment: Environment { current.withLock { $0 } }

    /// Changes when a snapshot is installed, and not when an equal state gets a new file. Ask
    /// before `environment`.
    var generation: Int { installs.load(ordering: .acquiring) }

    func move(to environment: Environment) { current.withLock { $0 = environment } }

    func replace(by environment: Environment) {
        move(to: environment)
        installs.add(1, ordering: .releasing)
    }
}
