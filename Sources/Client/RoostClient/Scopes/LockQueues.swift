import Synchronization

/// Lets the tasks of one client contend for a lock one at a time. If all waited at the server, each
/// release would cost a write and two reads for each of them.
final class LockQueues: Sendable {
    /// The first turn of each has fired.
    private let queues = Mutex<[LockName: [Trigger]]>([:])

    /// Fires `turn` when all earlier tasks have left.
    func join(_ lock: LockName, turn: Trigger) {
        let first = queues.withLock { queues in
            queues[lock, default: []].append(turn)
            return queues[lock]?.first
        }
        first?.fire()
    }

    func leave(_ lock: LockName, turn: Trigger) {
        let first = queues.withLock { queues in
            queues[lock]?.removeAll { $0 === turn }
            if queues[lock]?.isEmpty == true { queues[lock] = nil }
            return queues[lock]?.first
        }
        first?.fire()
    }

    /// Lets all waiting tasks contend at once, so that they do not fail one after another.
    func admitAll(to lock: LockName) {
        for turn in queues.withLock({ $0[lock] }) ?? [] { turn.fire() }
    }
}
