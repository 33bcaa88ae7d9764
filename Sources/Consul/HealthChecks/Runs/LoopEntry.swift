import NIOCore
import Platform
import Synchronization

/// The way from other threads onto the event loop, closed before the loop ends.
final class LoopEntry: Sendable {
    let loop: any EventLoop
    private let isOpen = Mutex(true)

    init(_ loop: any EventLoop) {
        self.loop = loop
    }

    /// Runs `body` on the event loop.
    /// - Returns: false if the loop has ended or is about to.
    @discardableResult
    func execute(_ body: @escaping @Sendable () -> Void) -> Bool {
        isOpen.withLock { isOpen in
            if isOpen { loop.execute(body) }
            return isOpen
        }
    }

    /// - Returns: false if it was closed already.
    func close() -> Bool {
        isOpen.withLock { isOpen in
            defer { isOpen = false }
            return isOpen
        }
    }

    /// Runs a blocking call on a thread of its own, and then `finish` on the event loop, which must
    /// be the caller's.
    func offload<Value: Sendable>(
        _ name: String,
        _ call: @escaping @Sendable () -> Value,
        _ finish: @escaping (Value) -> Void
    ) throws(DiskError) {
        let finish = NIOLoopBound(finish, eventLoop: loop)
        _ = try BlockingThread(named: name) {
            let value = call()
            self.execute { finish.value(value) }
        }
    }
}
