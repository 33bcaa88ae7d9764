import Logging
import RaftStore

/// Has the state's file written anew when much of it is free. Times are monotonic milliseconds.
struct ShrinkSteps {
    private(set) var nextTurn: Int64 = 0
    private var began: Int64?
    private let logger: Logger

    init(logger: Logger) { self.logger = logger }

    /// - Parameter hasRoom: writes need the space more than a copy that began while there was some.
    /// - Returns: whether the new file is ready for `finish`.
    mutating func turn(_ state: StateDirectory, hasRoom: Bool, now: Int64) throws(StoreError)
        -> Bool
    {
        guard now >= nextTurn else { return false }
        do throws(StoreError) {
            if state.isShrinking, !hasRoom { try state.stopShrinking() }
            if !state.isShrinking {
                nextTurn = now + RuntimeLimits.shrinkCheckMilliseconds
                let isRecent = began.map { now - $0 < RuntimeLimits.shrinkPauseMilliseconds }
                try state.beginShrinkingIfDue(onlyIfUrgent: isRecent == true)
                guard state.isShrinking else { return false }
                began = now
            }
            let isReady = try state.continueShrinking()
            // An urgent one is complete, and waits for the apply thread although there is no room.
            let pause =
                isReady
                ? RuntimeLimits.shrinkCheckMilliseconds : RuntimeLimits.shrinkStepMilliseconds
            nextTurn = HostClock.monotonic() + pause
            return isReady
        } catch {
            try fail(error)
            return false
        }
    }

    /// See `StateDirectory.finishShrinking`.
    mutating func finish(_ state: StateDirectory) throws(StoreError) -> StateDirectory? {
        do throws(StoreError) {
            guard let smaller = try state.finishShrinking() else { return nil }
            let milliseconds = began.map { HostClock.monotonic() - $0 } ?? 0
            logger.notice("\(smaller.origin)", metadata: ["milliseconds": "\(milliseconds)"])
            return smaller
        } catch {
            try fail(error)
            return nil
        }
    }

    private mutating func fail(_ error: StoreError) throws(StoreError) {
        if error.isFatal { throw error }
        logger.error("failed to shrink the state, will retry: \(error)")
        nextTurn = HostClock.monotonic() + RuntimeLimits.shrinkRetryMilliseconds
    }
}
