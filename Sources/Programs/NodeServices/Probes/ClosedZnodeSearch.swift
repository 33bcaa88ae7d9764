import NIOCore
import NodeRuntime
import Replica
import StateMachine

/// Tells the overview whether any znode has a closed access list. A search may read all znodes, so
/// its result counts for a multiple of the time that it took.
actor ClosedZnodeSearch {
    private let loops: ClientLoops
    private var isFound = false
    /// When the next search may begin, in monotonic milliseconds.
    private var dueAt = Int64.min

    init(on loops: ClientLoops) { self.loops = loops }

    func result() async -> Bool {
        guard HostClock.monotonic() >= dueAt else { return isFound }
        dueAt = .max
        let search = try? await Self.search(loops)
        isFound = search?.isFound ?? isFound
        let age = (search?.milliseconds ?? 0) * NodeServiceLimits.closedZnodeAgeFactor
        dueAt = HostClock.monotonic() + age
        return isFound
    }

    private static func search(_ loops: ClientLoops) async throws
        -> (isFound: Bool, milliseconds: Int64)
    {
        let loop = loops.contexts[0].loop
        let source = try await loop.submit { loops.replica(on: loop).stateSource }.get()
        let began = HostClock.monotonic()
        let isFound = try source.read { view throws(StateError) in try view.hasClosedZnode() }
        return (isFound, HostClock.monotonic() - began)
    }
}
