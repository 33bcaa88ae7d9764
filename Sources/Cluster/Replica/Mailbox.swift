import Synchronization

/// Thread-safe queue, drained in batches. `post` wakes the receiver once per batch.
package final class Mailbox<Value: Sendable>: Sendable {
    private struct Contents {
        var values: [Value] = []
        var isSignalled = false
    }

    private let contents = Mutex(Contents())
    private let wake: @Sendable () -> Void

    /// - Parameter wake: wakes the receiver; called on the sender's thread.
    package init(wake: @escaping @Sendable () -> Void) {
        self.wake = wake
    }

    package func post(_ value: sending Value) {
        let mustWake = contents.withLock { contents in
            contents.values.append(value)
            if contents.isSignalled { return false }
            contents.isSignalled = true
            return true
        }
        if mustWake { wake() }
    }

    package var isEmpty: Bool { contents.withLock { $0.values.isEmpty } }

    /// Everything posted since the last call, in order.
    package func takeAll() -> [Value] {
        contents.withLock { contents in
            contents.isSignalled = false
            guard !contents.values.isEmpty else { return [] }
            let taken = contents.values
            contents.values = []
            return taken
        }
    }
}
