import Synchronization

/// Runs blocking work on a thread of its own. If the caller is cancelled, the thread continues and
/// its result is dropped.
package func onOwnThread<Value: Sendable>(
    named name: String,
    _ body: @escaping @Sendable () throws -> Value
) async throws -> Value {
    let waiting = WaitingForThread<Value>()
    return try await withTaskCancellationHandler {
        try await withCheckedThrowingContinuation { continuation in
            waiting.begin(continuation)
            do throws(DiskError) {
                // The thread is detached, and ends with its body.
                _ = try BlockingThread(named: name) { waiting.end(Result { try body() }) }
            } catch { waiting.end(.failure(error)) }
        }
    } onCancel: {
        waiting.end(.failure(CancellationError()))
    }
}

/// Resumes the caller with the first result: the thread's, or a cancellation. Either may come
/// before the caller waits.
private final class WaitingForThread<Value: Sendable>: Sendable {
    private enum State {
        case idle
        case waiting(CheckedContinuation<Value, any Error>)
        case ended(Result<Value, any Error>)
        case resumed
    }

    private let state = Mutex(State.idle)

    func begin(_ continuation: CheckedContinuation<Value, any Error>) {
        let result: Result<Value, any Error>? = state.withLock { state in
            guard case .ended(let result) = state else {
                state = .waiting(continuation)
                return nil
            }
            state = .resumed
            return result
        }
        if let result { continuation.resume(with: result) }
    }

    func end(_ result: Result<Value, any Error>) {
        let continuation: CheckedContinuation<Value, any Error>? = state.withLock { state in
            switch state {
            case .idle: state = .ended(result)
            case .waiting(let continuation):
                state = .resumed
                return continuation
            case .ended, .resumed: break
            }
            return nil
        }
        continuation?.resume(with: result)
    }
}
