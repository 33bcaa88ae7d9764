import Glibc
import Platform
import Raft
import RaftStore
import Replica

/// The thread that owns Raft and the log. Each turn takes the inputs that arrived during the last
/// commit, stores them in one commit, and performs the effects (`ReplicaDriver`).
///
/// `@unchecked Sendable`: `driver`, `polling`, `wasLastCommitSmall` and `surroundings` are used
/// only by `run` on its thread; `start` writes `thread` before the value is shared.
final class ReplicaThread: @unchecked Sendable {
    private let inbox: Mailbox<ReplicaInput>
    private let wakeup: AutoResetEvent
    private let failure: FatalExit
    private let surroundings: ServerSurroundings
    private var driver: ReplicaDriver
    private var polling: PollingPolicy
    private var wasLastCommitSmall = true
    private var thread: BlockingThread?

    /// - Parameters:
    ///   - inbox: the driver's.
    ///   - wakeup: signalled when the inbox has inputs.
    init(
        driver: consuming ReplicaDriver,
        surroundings: ServerSurroundings,
        inbox: Mailbox<ReplicaInput>,
        wakeup: AutoResetEvent,
        polling: PollingPolicy,
        failure: FatalExit
    ) {
        self.driver = driver
        self.surroundings = surroundings
        self.inbox = inbox
        self.wakeup = wakeup
        self.polling = polling
        self.failure = failure
    }

    func start() throws {
        thread = try BlockingThread(named: "roost-replica") { self.run() }
    }

    /// Stores pending inputs, closes the log, and returns when the thread has ended.
    func stop() {
        inbox.post(.stop)
        thread?.join()
    }

    private func run() {
        do throws(ReplicaError) {
            driver.consensus.standForElectionIfAlone()
            while !driver.isStopping { try turn() }
            do { try driver.consensus.log.close() } catch { throw .log(error) }
        } catch {
            failure.end(FailureText.replica(error))
        }
    }

    private func turn() throws(ReplicaError) {
        let now = HostClock.monotonic()
        var write = try driver.turn(now: now, wall: HostClock.wall(), surroundings)
        while let due = write {
            surroundings.willStore()
            write = try driver.store(due, surroundings)
            wasLastCommitSmall = due.entries.count <= RuntimeLimits.pollEntriesMax
        }
        if !driver.isStopping, !wakeup.poll() { waitForInput() }
    }

    private func waitForInput() {
        let began = HostClock.microseconds()
        var isSignalled = false
        if wasLastCommitSmall, let deadline = polling.deadline(now: began) {
            while !isSignalled, HostClock.microseconds() < deadline {
                sched_yield()
                isSignalled = wakeup.poll()
            }
            polling.polled(until: deadline, now: HostClock.microseconds())
        }
        if !isSignalled { wakeup.wait(milliseconds: driver.nextTick - HostClock.monotonic()) }
        polling.waited(microseconds: HostClock.microseconds() - began)
    }
}
