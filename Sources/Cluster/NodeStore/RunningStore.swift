package import Clocks
package import HistoryStore
package import LMDB
package import Raft
package import RaftStore
package import Replica
import StateMachine
import Synchronization

/// A node's state and snapshots while it runs: the `StorageDriver` under a lock, for all threads.
package final class RunningStore: Sendable {
    /// What differs between a server and the simulator. Any thread may call the functions.
    package struct Surroundings: Sendable {
        let now: @Sendable () -> MonotonicTime
        let wake: @Sendable (StorageParty) -> Void
        let notice: @Sendable (StorageNotice) -> Void
        /// The simulator scales these two sizes, so that its small states reach the real limits.
        package var bufferUse: @Sendable (Environment) -> BufferUse = { $0.bufferUse }
        package var stateBytes: @Sendable (Environment) -> Int = { (try? $0.usedBytes()) ?? .max }

        package init(
            now: @escaping @Sendable () -> MonotonicTime,
            wake: @escaping @Sendable (StorageParty) -> Void,
            notice: @escaping @Sendable (StorageNotice) -> Void
        ) {
            (self.now, self.wake, self.notice) = (now, wake, notice)
        }
    }

    private typealias Waiter = (number: Int, completion: @Sendable (Bool) -> Void)

    package let currentState: CurrentState
    package let logMetadata: RaftLogMetadata
    let snapshots: SnapshotStore
    let slots: SlotPool
    package let room: GrantedRoom
    let bufferBytes: Int
    let damagedPath: String
    let history: History
    let replica: Mailbox<ReplicaInput>
    let surroundings: Surroundings
    private let divergenceMarker: DivergenceMarker
    /// No job runs under this lock, so nobody waits for the disk here.
    private let driver: Mutex<StorageDriver>
    private let waiters = Mutex<[Waiter]>([])
    /// Who gets the answers to each claim for room.
    private let claimants = Mutex<[Int: @Sendable (RoomAnswer) -> Void]>([:])
    private let offerNumber = Atomic<Int>(0)

    /// - Parameter snapshotLogBytesMin: how much the log must grow before a snapshot is due.
    package init(
        _ opened: OpenedStore,
        room: StateRoom,
        snapshotLogBytesMin: Int,
        history: History,
        replica: Mailbox<ReplicaInput>,
        surroundings: Surroundings
    ) {
        currentState = CurrentState(opened.state.environment)
        logMetadata = RaftLogMetadata(opened.sources.log)
        let log = opened.sources.log
        (snapshots, slots) = (opened.sources.snapshots, log.slots)
        self.room = opened.sources.settings.room
        bufferBytes = opened.sources.settings.bufferBytes
        damagedPath = StateDirectory.damagedPath(of: opened.state.path)
        let covered = log.newestManifest?.index ?? log.beginning
        (self.history, self.replica, self.surroundings) = (history, replica, surroundings)
        divergenceMarker = DivergenceMarker(directory: opened.state.path)
        let start = StorageDriver.Start(
            applied: opened.applied.index,
            room: room,
            memoryBytes: opened.sources.settings.memoryBytes,
            snapshotLogBytesMin: snapshotLogBytesMin,
            isVerified: opened.state.isVerified,
            isCorrupt: opened.divergence != nil,
            owesSnapshot: covered.next < logMetadata.committed.range.first
        )
        driver = Mutex(StorageDriver(start, now: surroundings.now()))
    }

    package var figures: CheckpointFigures { drive { driver, now in driver.figures(now: now) } }

    /// Why the last attempt to take a snapshot has failed; nil if it has not.
    package var snapshotFailure: SnapshotError? { drive { driver, _ in driver.snapshotFailure } }

    package func handle(_ event: StorageEvent) {
        switch event {
        case .logWritten(let bytes, let memberships):
            logMetadata.add(bytes: bytes, memberships: memberships)
        case .snapshotsRecorded(let recorded): logMetadata.record(recorded)
        case .logNeeded(let index): logMetadata.record(transferIndex: index)
        case .snapshotWanted: drive { driver, _ in driver.requestSnapshot() }
        case .snapshotIgnored(let manifest): drive { driver, _ in driver.ignored(manifest) }
        case .snapshotRefused: drive { driver, _ in driver.snapshotRefused() }
        case .logDamaged(let reason): drive { driver, _ in driver.logDamaged(reason: reason) }
        case .clusterChanged: drive { driver, _ in driver.clusterChanged() }
        case .installOrdered(let recorded):
            logMetadata.restart(behind: recorded)
            drive { driver, _ in driver.installOrdered() }
        case .diverged(let divergence): diverged(divergence)
        }
    }

    /// Records corruption, or its end. Without the marker file, a corrupt node that restarts would
    /// serve until the next comparison.
    private func diverged(_ divergence: Divergence?) {
        drive { driver, _ in driver.setCorrupt(divergence != nil) }
        guard let divergence else { return history.upkeep.trust() }
        history.distrust()
        do throws(StoreError) {
            try divergenceMarker.write(equalAt: divergence.equalAt, differsAt: divergence.differsAt)
        } catch { surroundings.notice(.markingFailed(error)) }
    }

    /// Finds out whether the state's file had damage that an earlier copy may have inherited.
    /// - Parameter completion: gets true if it had none, and false if the disk is full or the node
    ///   stops. Damage ends the process instead.
    package func verify(completion: @escaping @Sendable (Bool) -> Void) {
        drive { driver, _ in
            let number = driver.requestVerification()
            waiters.withLock { $0.append((number, completion)) }
        }
    }

    /// The disk space that this node would give up for a claim.
    package var spareBytes: Int { drive { driver, _ in driver.spareBytes } }

    /// By how much the disk is too small for the data; 0 unless that stops this node.
    package var lackingBytes: Int { drive { driver, _ in driver.lackingBytes } }

    /// Asks for room for the leader's snapshot. The room is kept while its file grows.
    /// - Parameter answered: is called once, unless another offer comes first.
    package func claimRoom(
        forOffered index: LogIndex,
        in term: Term,
        byteCount: Int,
        answered: @escaping @Sendable (RoomAnswer) -> Void
    ) {
        drive { driver, now in
            let number = driver.offered(at: index, in: term, bytes: byteCount, now: now)
            listen(to: offerNumber.exchange(number, ordering: .relaxed), nil)
            listen(to: number, answered)
            driver.claimAdded(now: now)
        }
    }

    /// The connection of the last offer was closed before its snapshot was complete.
    package func withdrawOffer() {
        drive { driver, now in driver.claims.withdrawOffer(now: now) }
    }

    func listen(to claim: Int, _ answered: (@Sendable (RoomAnswer) -> Void)?) {
        claimants.withLock { $0[claim] = answered }
    }

    /// Call when the applier has ended, and before the workers are closed.
    package func stop() { drive { driver, now in driver.stop(now: now) } }

    /// - Returns: whether the buffer is full; see `StorageDriver.applied(through:use:)`.
    func applied(through index: LogIndex, to environment: Environment) -> Bool {
        let use = surroundings.bufferUse(environment)
        let answer = driver.withLock { $0.applied(through: index, use: use) }
        if answer.wakesFileWorker { surroundings.wake(.fileWorker) }
        return answer.isBufferFull
    }

    /// Calls the driver with the present time, and then acts on its signals. Facts that `body`
    /// reads are at least as new as every request that the driver has.
    func drive<Value: Sendable, Failure: Error>(
        _ body: (inout StorageDriver, _ now: MonotonicTime) throws(Failure) -> Value
    ) throws(Failure) -> Value {
        let (result, signals) = driver.withLock { driver in
            let result = Result { () throws(Failure) in try body(&driver, surroundings.now()) }
            return (result, driver.takeSignals())
        }
        for signal in signals { act(on: signal) }
        return try result.get()
    }

    private func act(on signal: StorageSignal) {
        switch signal {
        case .wake(let party): surroundings.wake(party)
        case .verified(let number, let succeeded):
            let answered = waiters.withLock { waiters in
                defer { waiters.removeAll { $0.number <= number } }
                return waiters.filter { $0.number <= number }
            }
            for waiter in answered { waiter.completion(succeeded) }
        case .room(let claim, let answer):
            let answered = claimants.withLock { $0[claim] }
            if claim == offerNumber.load(ordering: .relaxed) { listen(to: claim, nil) }
            answered?(answer)
        case .notice(let notice):
            surroundings.notice(notice)
            switch notice {
            case .room(let isFull): replica.post(.stateRoom(isFull ? StorageNotice.fullText : nil))
            case .pace(let pace): replica.post(.pace(pace))
            case .droppingLog(let index): replica.post(.dropLog(through: index))
            default: break
            }
        }
    }
}
