import Dispatch
import Synchronization

private let closingQueue = DispatchQueue(label: "roost-closing")

/// Owns a value with a deleted file, and destroys it on another thread. Closing such a file waits
/// for the disk, and a download ends on an event loop.
final class ClosedLater<Value: ~Copyable>: Sendable {
    final class Content: Sendable {
        let value: Mutex<Value?>

        fileprivate init(_ value: consuming sending Value) { self.value = Mutex(value) }
    }

    let content: Content

    init(_ value: consuming sending Value) { content = Content(value) }

    deinit { closingQueue.async { [content] in content.value.withLock { $0 = nil } } }
}
