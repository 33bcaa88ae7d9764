import Fairness
import NIOCore
import NIOEmbedded
import Synchronization
import Testing
import Workers

/// A pool whose threads run when the test says so.
private final class HeldPool {
    private final class Threads: Sendable {
        let bodies = Mutex<[@Sendable () -> Void]>([])
        let begun = Mutex<[String]>([])
    }

    private let threads = Threads()
    private let loop = EmbeddedEventLoop()
    private let pool: WorkerPool
    var jobs: [String: WorkerJob] = [:]
    private(set) var finished: [String] = []

    init() {
        var limits = WorkerLimits()
        (limits.shortThreadsMax, limits.waitingPerClientMax, limits.waitingMax) = (1, 3, 5)
        pool = WorkerPool(limits: limits) { [threads] body in
            threads.bodies.withLock { $0.append(body) }
        }
    }

    var begun: [String] { threads.begun.withLock { $0 } }
    var threadCount: Int { threads.bodies.withLock { $0.count } }

    /// The first letter of a name is its client.
    func submit(_ names: String..., lane: WorkerPool.Lane = .short) {
        for name in names {
            let client = ShareID(of: name.first)
            jobs[name] = pool.submit(for: client, lane: lane, on: loop) { [threads] _ in
                threads.begun.withLock { $0.append(name) }
                return name
            } finish: { [weak self] in
                self?.finished.append($0)
            }
        }
    }

    func runLastThread() { threads.bodies.withLock { $0.popLast() }?() }

    func deliver() { loop.run() }
}

@Suite struct WorkerPoolTests {
    @Test func clientsTakeTurns() {
        let pool = HeldPool()
        pool.submit("a1", "a2", "a3", "a4", "b1", "b2")
        pool.runLastThread()
        #expect(pool.finished.isEmpty)
        pool.deliver()
        #expect(pool.finished == ["a1", "a2", "b1", "a3", "b2", "a4"])
    }

    @Test func fullQueuesStillAdmitANewClient() {
        let pool = HeldPool()
        pool.submit("a1", "a2", "a3", "a4", "a5", "b1", "b2", "b3", "c1", "c2")
        #expect(pool.jobs.keys.sorted() == ["a1", "a2", "a3", "a4", "b1", "b2", "c1"])
    }

    @Test func aReleasedJobFreesItsPlaceAndGivesNoResult() {
        let pool = HeldPool()
        pool.submit("a1", "a2", "a3", "a4", "b1")
        for name in ["a1", "a3", "b1"] { pool.jobs[name] = nil }
        pool.submit("a5")
        pool.runLastThread()
        pool.jobs["a4"] = nil
        pool.deliver()
        #expect(pool.begun == ["a2", "a4", "a5"])
        #expect(pool.finished == ["a2", "a5"])
    }

    @Test func longJobsHoldUpNeitherShortOnesNorOtherAddresses() {
        let pool = HeldPool()
        pool.submit("a1", "a2", "a3", "b1", lane: .long)
        pool.submit("a4")
        #expect(pool.threadCount == 3)
        pool.runLastThread()
        pool.runLastThread()
        pool.deliver()
        #expect(pool.finished == ["a4", "b1"])
    }
}
