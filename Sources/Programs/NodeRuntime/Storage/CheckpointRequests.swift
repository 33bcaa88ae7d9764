import Platform
import RaftStore
import Synchronization

/// What other threads ask of the checkpoint thread.
final class CheckpointRequests: Sendable {
    let wakeup = AutoResetEvent()
    /// The last entry that was applied.
    let applied = Atomic<UInt64>(0)
    /// No verification ends while the disk is full, or after the thread has stopped.
    let isStalled = Atomic<Bool>(false)
    private let isCheckpointWanted = Atomic<Bool>(false)
    private let verificationsAsked = Atomic<Int>(0)
    private let verificationsDone = Atomic<Int>(0)

    /// Has what is applied by now made durable soon.
    func requestCheckpoint() {
        isCheckpointWanted.store(true, ordering: .releasing)
        wakeup.signal()
    }

    func takeCheckpointRequest() -> Bool {
        isCheckpointWanted.exchange(false, ordering: .acquiringAndReleasing)
    }

    /// Returns when what is applied by now is durable, and the file's rows were read once more.
    /// A copy that was made before has then taken over no damage.
    /// - Parameter meanwhile: called every few milliseconds; its error ends the wait.
    func awaitVerification(meanwhile: () throws(SnapshotError) -> Void) throws(SnapshotError) {
        let verification = verificationsAsked.add(1, ordering: .acquiringAndReleasing).newValue
        wakeup.signal()
        while !isVerified(verification) {
            try meanwhile()
            // The copy itself may hold the space that the checkpoint lacks.
            if isStalled.load(ordering: .relaxed) { throw .unverified }
            sleepThread(nanoseconds: RuntimeLimits.verificationCheckNanoseconds)
        }
    }

    var newestVerification: Int { verificationsAsked.load(ordering: .acquiring) }

    func complete(verification: Int) { verificationsDone.store(verification, ordering: .releasing) }

    func isVerified(_ verification: Int) -> Bool {
        verificationsDone.load(ordering: .acquiring) >= verification
    }
}
