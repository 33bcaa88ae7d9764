package import Clocks
package import LogCommands

/// Decides the proposals of a restore into the running cluster, one at a time. Steps may be
/// repeated, so one whose outcome is lost is proposed again. After a failure the restore is
/// abandoned, and that step's outcome shows whether the restore took effect after all.
package struct RestoreSequence {
    package enum Action: Equatable {
        /// Propose this command after the pause, then call `completed`.
        case propose([UInt8], afterMilliseconds: Milliseconds = 0)
        /// Read the next piece of rows, then call `read` or `giveUp`.
        case readPiece
        case end(Ending)
    }

    package enum Ending: Equatable, Sendable {
        case restored(index: UInt64)
        /// Nothing has changed, and nothing will.
        case failed(Failure)
        /// The last step was proposed, and its outcome is not known.
        case unknown(Failure)
    }

    package enum Failure: Equatable, Sendable {
        /// Another restore is under way.
        case busy
        /// The restore had stalled, and was dropped.
        case dropped
        /// Rights changed while the rows were staged. The caller decides anew, and starts again.
        case outdated
        case denied(ConsulError)
        case refused(Refusal)
        case invalid(String)
        /// The caller's own work has failed.
        case local(String)
    }

    private let id: UInt64
    private var header: CommandHeader
    private var step: RestoreCommand.Step
    private var pieceCount: UInt64 = 0
    private var deadline = MonotonicTime.zero
    /// Whether the outcome of a last step was lost.
    private var mayHaveFinished = false
    /// Why the restore is being abandoned.
    private var failure: Failure?

    /// - Parameters:
    ///   - id: random, and not 0.
    ///   - header: names the client; its permit is decided again at each step.
    package init(id: UInt64, beginning: RestoreCommand.Step, header: CommandHeader) {
        self.id = id
        self.header = header
        step = beginning
    }

    package mutating func start(now: MonotonicTime) -> Action { propose(step, now: now) }

    /// - Parameter piece: the piece that was read, or nil after the last one.
    package mutating func read(_ piece: [UInt8]?, now: MonotonicTime) -> Action {
        guard let piece else {
            let work = ReplicaLimits.restoreMillisecondsPerPiece * Int64(pieceCount)
            return propose(.finish(pieceCount: pieceCount), now: now + work)
        }
        pieceCount += 1
        return propose(.stage(number: pieceCount - 1, rows: piece), now: now)
    }

    package mutating func giveUp(_ reason: Failure, now: MonotonicTime) -> Action {
        if let failure { return .end(mayHaveFinished ? .unknown(failure) : .failed(failure)) }
        failure = reason
        // Abandon without a permit, since the restore itself may have removed the token.
        header.permit = nil
        let action = propose(.abandon(ifPieceCount: nil), now: now)
        // Retry only to learn the outcome: the leader drops leftover staged rows by itself.
        if !mayHaveFinished { deadline = now }
        return action
    }

    package mutating func completed(_ completion: Completion, now: MonotonicTime) -> Action {
        switch completion {
        case .applied(_, .restore(let outcome)): return handle(outcome, now: now)
        case .applied(_, .consul(.failed(let error))): return giveUp(.denied(error), now: now)
        case .applied, .barrier: return giveUp(.invalid("unexpected outcome"), now: now)
        case .refused(let refusal):
            if case .finish = step, !Self.isCertain(refusal) { mayHaveFinished = true }
            guard now < deadline, [.noLeader, .timedOut, .overloaded].contains(refusal) else {
                return giveUp(.refused(refusal), now: now)
            }
            return .propose(payload, afterMilliseconds: ReplicaLimits.restoreRetryMilliseconds)
        }
    }

    /// Whether the refusal proves that the command did not enter the log.
    private static func isCertain(_ refusal: Refusal) -> Bool {
        switch refusal {
        case .noLeader, .timedOut, .stopping, .diskFull: false
        case .overloaded, .tooLarge, .unknownCommand: true
        }
    }

    private mutating func handle(_ outcome: RestoreOutcome, now: MonotonicTime) -> Action {
        switch outcome {
        case .staged: return .readPiece
        case .restored(let index): return .end(.restored(index: index))
        case .busy: return .end(.failed(.busy))
        case .outdated: return .end(.failed(.outdated))
        // The state remembers only the last restore, and another may have followed this one.
        case .dropped where mayHaveFinished: return .end(.unknown(failure ?? .dropped))
        case .dropped: return .end(.failed(failure ?? .dropped))
        case .invalid(let reason): return giveUp(.invalid(reason), now: now)
        }
    }

    private mutating func propose(_ next: RestoreCommand.Step, now: MonotonicTime) -> Action {
        step = next
        deadline = now + ReplicaLimits.restoreStepMilliseconds
        return .propose(payload)
    }

    private var payload: [UInt8] { RestoreCommand(id: id, step).encode(header) }
}
