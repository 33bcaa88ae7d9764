/// Returns the result of `work`, or nil after the time limit or a cancellation. The work is then
/// cancelled but not awaited: a request to a peer ends only by its own, longer timeout.
package func withTimeLimit<Value: Sendable>(
    milliseconds: Int64,
    _ work: @escaping @Sendable () async -> Value?
) async -> Value? {
    let (results, continuation) = AsyncStream.makeStream(of: Value?.self)
    let worker = Task { continuation.yield(await work()) }
    let timer = Task {
        try await Task.sleep(for: .milliseconds(milliseconds))
        continuation.yield(nil)
    }
    defer {
        worker.cancel()
        timer.cancel()
    }
    for await result in results { return result }
    return nil
}
