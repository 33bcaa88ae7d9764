import Daemon
import Synchronization
import Testing

@Suite(.timeLimit(.minutes(1))) final class ServiceGroupTests: Sendable {
    private struct Failure: Error {}

    private struct Stub: Service {
        let body: @Sendable (Shutdown) async throws -> Void

        func run(until shutdown: Shutdown) async throws { try await body(shutdown) }
    }

    private let log = Mutex<[String]>([])

    private var events: [String] { log.withLock { $0 } }

    private func record(_ event: String) { log.withLock { $0.append(event) } }

    private func service(_ name: String) -> Stub {
        Stub { [self] shutdown in
            do { try await shutdown.wait() } catch { return record("\(name) cancelled") }
            record("\(name) stops")
            for _ in 0..<100 { await Task.yield() }
            record(Task.isCancelled ? "\(name) cancelled" : "\(name) ended")
        }
    }

    private static func cancellation() async {
        let (stream, continuation) = AsyncStream<Void>.makeStream()
        for await _ in stream {}
        continuation.finish()
    }

    @Test func `services stop one after the other, the last one first`() async throws {
        try await ServiceGroup([service("a"), service("b")]).run { self.record("signal") }
        #expect(events == ["signal", "b stops", "b ended", "a stops", "a ended"])
    }

    @Test func `an error cancels the others, and is thrown when they have ended`() async {
        let group = ServiceGroup([service("a"), Stub { _ in throw Failure() }, service("b")])
        await #expect(throws: Failure.self) { try await group.run { await Self.cancellation() } }
        #expect(events.sorted() == ["a cancelled", "b cancelled"])
    }

    @Test func `an error during the shutdown cancels those that still run`() async {
        let failing = Stub { shutdown in
            try await shutdown.wait()
            throw Failure()
        }
        let group = ServiceGroup([service("a"), failing, service("b")])
        await #expect(throws: Failure.self) { try await group.run {} }
        #expect(events == ["b stops", "b ended", "a cancelled"])
    }

    @Test(arguments: [false, true])
    func `a service that ends before its turn fails the group`(isStopping: Bool) async {
        let slow = Stub { _ in await Self.cancellation() }
        let group = ServiceGroup([service("a"), Stub { _ in }, slow])
        let error = await #expect(throws: ServiceGroup.EarlyEnd.self) {
            try await group.run { if !isStopping { await Self.cancellation() } }
        }
        #expect(error?.description == "Stub ended unexpectedly")
        #expect(events == ["a cancelled"])
    }

    @Test func `a cancellation reaches all services`() async throws {
        let group = ServiceGroup([service("a"), service("b")])
        let task = Task { try await group.run { await Self.cancellation() } }
        task.cancel()
        try await task.value
        #expect(events.sorted() == ["a cancelled", "b cancelled"])
    }

    @Test func `a shutdown cancels the work of a service, but not the service`() async throws {
        let worker = Stub { [self] shutdown in
            await shutdown.cancelling {
                await Self.cancellation()
                self.record("work cancelled")
            }
            record(Task.isCancelled ? "a cancelled" : "a ended")
        }
        try await ServiceGroup([worker, service("b")]).run {}
        #expect(events == ["b stops", "b ended", "work cancelled", "a ended"])
    }

    @Test func `an error of the work is thrown without a shutdown`() async {
        let group = ServiceGroup([Stub { try await $0.cancelling { throw Failure() } }])
        await #expect(throws: Failure.self) { try await group.run { await Self.cancellation() } }
    }
}
