import Foundation
package import Platform
package import RoostClient
import Settings

/// Waits for a lock, runs a command while it is held, and releases it.
package struct LockRun {
    package enum Step {
        /// The server refuses the lock for a while, although it is free. This is reported once.
        case delayed(reason: String)
        case starting
        /// The lock was lost, and the command is being stopped.
        case lost(String)
        /// SIGINT or SIGTERM has arrived, and the command is being stopped; see `followsConsul`.
        case signalled
        case ended(ProcessEnd)
        /// - Parameter isLast: nobody else has the lock, and its key is deleted.
        case released(isLast: Bool)
        /// The release has failed. The lock is freed when its session expires.
        case notReleased(what: String, CommandFailure)
    }

    package enum Outcome {
        case timedOut
        /// A signal arrived before the command ran.
        case interrupted(code: Int32)
        case failed(String)
        case notStarted(SystemError)
        case ended(ProcessEnd, isLost: Bool)
    }

    let client: ConsulClient
    let lock: LockName
    package let command: [[UInt8]]
    /// The session's name.
    let title: String
    let report: (Step) -> Void
    package var input = GuardedCommand.Input.inherited
    var ttl = "15s"
    var lockDelay: String?
    /// How long to wait for another holder. A free lock is taken however short this is.
    package var timeoutSeconds: Double?
    /// See `SessionLease.watch`.
    package var watchRetriesMax: Int?
    /// The command's time to exit between SIGTERM and SIGKILL.
    var killSeconds = Double(CommandLimits.killMilliseconds) / 1_000
    /// Whether to behave as `consul lock`: the key has no value, and SIGINT and SIGTERM stop the
    /// command as losing the lock does.
    package var followsConsul = false

    package init(
        lock: LockName,
        client: ConsulClient,
        command: [[UInt8]],
        title: String,
        report: @escaping (Step) -> Void
    ) {
        self.lock = lock
        self.client = client
        self.command = command
        self.title = title
        self.report = report
    }

    private var sender: CommandSender {
        CommandSender(client: client, urgentSeconds: CommandLimits.releaseSeconds)
    }

    private var recipe: any LockRecipe {
        let holder = followsConsul ? "" : Self.holder
        return lock.recipe(holder: holder, delaysPlaces: false, sender: sender)
    }

    private static let holder = "\(ProcessInfo.processInfo.hostName) \(getpid())"

    package func hold() async throws -> Outcome {
        let signals = try LockEvents()
        do {
            return try await hold(try await makeLease(signals), signals)
        } catch let error as RoostError { throw CommandFailure(error) }
    }

    private func makeLease(_ signals: LockEvents) async throws -> SessionLease {
        let behavior = recipe.sessionBehavior
        let session = NewSession(name: title, ttl: ttl, lockDelay: lockDelay, behavior: behavior)
        return try await SessionLease(
            creating: .createSession(session).named("creating the lock session"),
            ttl: .seconds(min(Quantity.seconds(ttl) ?? 15, 1e9)),
            sender: CommandSender(client: client, urgentSeconds: CommandLimits.renewalSeconds)
        ) { [events = signals.continuation] event in
            switch event {
            case .renewed(let time): events.yield(.renewed(until: time))
            case .lost(let reason): events.yield(.lost(reason))
            case .denied(let refusal):
                Terminal.printError(
                    "warning: \(refusal); the lock is lost unless the token works again soon"
                )
            }
        }
    }

    private func hold(_ lease: SessionLease, _ signals: LockEvents) async throws -> Outcome {
        let renewing = Task { await lease.renew() }
        defer { renewing.cancel() }
        let outcome: Outcome
        do {
            switch try await acquire(lease, signals) {
            case .held(let fence, let expiry):
                outcome = await work(lease, fence: fence, until: expiry, signals)
            case .missed(let reason): outcome = reason
            }
        } catch {
            await end(lease.id)
            throw error
        }
        await end(lease.id)
        return outcome
    }

    private static let lateReason = "session not renewed in time: this process was stopped"

    private enum Acquisition {
        case held(fence: UInt64, until: ContinuousClock.Instant)
        case missed(Outcome)
    }

    private func acquire(_ lease: SessionLease, _ signals: LockEvents) async throws -> Acquisition {
        let events = signals.continuation
        let acquiring = Task { [recipe] in
            do {
                let fence = try await recipe.acquire(lease.id) {
                    events.yield(.waiting(reason: $0))
                }
                events.yield(.acquired(fence: fence))
            } catch { events.yield(.notAcquired(error)) }
        }
        let result: Result<Acquisition, any Error>
        do { result = .success(try await awaitTurn(lease, signals)) } catch {
            result = .failure(error)
        }
        // The attempt must end before the release. If it succeeded later, the session's end would
        // cause a lock-delay.
        acquiring.cancel()
        await acquiring.value
        return try result.get()
    }

    private func awaitTurn(_ lease: SessionLease, _ signals: LockEvents) async throws -> Acquisition
    {
        let events = signals.continuation
        let timer = Task { [timeoutSeconds] in
            guard let timeoutSeconds else { return }
            try await Task.sleep(for: .seconds(min(timeoutSeconds, 1e9)))
            events.yield(.timedOut)
        }
        defer { timer.cancel() }
        var (hasTried, isLate, isExplained) = (false, false, false)
        var expiry = lease.expiry
        while !hasTried || !isLate {
            switch await signals.next() {
            case .acquired(let fence) where .now < expiry: return .held(fence: fence, until: expiry)
            case .acquired: return .missed(.failed("lost the lock session: \(Self.lateReason)"))
            case .renewed(let time): expiry = time
            case .notAcquired(let error): throw error
            case .waiting(let reason?) where !isExplained:
                (hasTried, isExplained) = (true, true)
                report(.delayed(reason: reason))
            case .waiting: hasTried = true
            case .timedOut: isLate = true
            case .lost(let reason): return .missed(.failed("lost the lock session: \(reason)"))
            case .signal(let number): return .missed(.interrupted(code: 128 + number))
            case .ended, nil: return .missed(.failed("stopped waiting for the lock"))
            }
        }
        return .missed(.timedOut)
    }

    private func work(
        _ lease: SessionLease,
        fence: UInt64,
        until expiry: ContinuousClock.Instant,
        _ signals: LockEvents
    ) async -> Outcome {
        report(.starting)
        let child: GuardedCommand
        do throws(SystemError) {
            child = try GuardedCommand(
                command,
                variables: [
                    "CONSUL_LOCK_HELD": "true", "ROOST_LOCK_SESSION": lease.id,
                    "ROOST_LOCK_FENCE": "\(fence)",
                ],
                input: input,
                killMilliseconds: Int64(min(killSeconds, 1e9) * 1_000),
                deadline: expiry
            ) { [events = signals.continuation] in events.yield(.ended($0)) }
        } catch { return .notStarted(error) }
        let watching = Task { [recipe, watchRetriesMax] in
            await lease.watch(recipe, retriesMax: watchRetriesMax)
        }
        defer { watching.cancel() }
        var isLost = false
        while let event = await signals.next() {
            switch event {
            case .ended(.notStarted(let error)): return .notStarted(error)
            case .ended(.ended(let end, let isLate)):
                if isLate, !isLost { report(.lost(Self.lateReason)) }
                report(.ended(end))
                return .ended(end, isLost: isLost || isLate)
            case .signal(SIGINT) where followsConsul, .signal(SIGTERM) where followsConsul:
                report(.signalled)
                child.terminate()
            case .signal(let number): child.forward(number)
            case .renewed(let time): child.allow(until: time)
            case .lost(let reason) where !isLost:
                isLost = true
                child.terminate()
                report(.lost(reason))
            case .lost, .acquired, .notAcquired, .waiting, .timedOut: continue
            }
        }
        return .failed("stopped waiting for the command")
    }

    private func end(_ session: String) async {
        var failure = "failed to release lock '\(lock.name)' (it expires with its session)"
        let destruction = APIRequest.destroySession(session).named("destroying the lock session")
        do throws(RoostError) {
            do throws(RoostError) { try await recipe.release(session) } catch {
                // For a semaphore the error does not matter: destroying the session frees its slot.
                if lock.limit == 1 { throw error }
            }
            _ = try await sender.response(to: destruction)
            failure = "failed to delete the key of lock '\(lock.name)'"
            report(.released(isLast: try await recipe.removeKey()))
        } catch { report(.notReleased(what: failure, CommandFailure(error))) }
    }
}
