import ClientCommands
import Foundation
import Platform
import RoostClient
import TextFormats

/// `consul lock`.
enum ConsulLock {
    static let commands: [ConsulCommand] = [
        ConsulCommand(
            "lock PREFIX COMMAND...",
            "Run a command while holding a lock, or one of several places",
            flags: """
                -n=INT How many may hold it; default: 1.
                -timeout|try=DURATION Give up if it is not free by then.
                -child-exit-code Exit with 2 if the command fails.
                -pass-stdin Let the command read standard input.
                -shell Run the command by $SHELL; default: true.
                -name=NAME Of the session.
                -monitor-retry=INT Errors in a row before the lock counts as lost; default: 3.
                -verbose Print each step.
                """,
            example: "-timeout=1m jobs/backup ./backup",
            run: lock
        )
    ]

    private static func lock(_ call: ConsulCall) async throws {
        let flags = call.flags
        let limit = flags.integer("n") ?? 1
        guard limit > 0 else { throw ConsulFailure("Lock holder limit must be positive") }
        guard call.arguments.count >= 2 else {
            throw ConsulFailure("Key prefix and child command must be specified")
        }
        let timeout = flags.duration("timeout")?.nanoseconds ?? 0
        guard timeout >= 0 else { throw ConsulFailure("Timeout must be positive") }
        guard (flags.integer("monitor-retry") ?? 0) >= 0 else {
            throw ConsulFailure("Number for 'monitor-retry' must be >= 0")
        }
        let (prefix, child) = (String(call.arguments[0].trimmingPrefix("/")), call.arguments[1...])
        let key = try KeyName(prefix + "/.lock").clean
        let lock = LockName(String(key.dropLast(".lock".count)), limit: limit)
        var (isReleased, isSignalled) = (true, false)
        let title = "Consul lock for '\(child.joined(separator: " "))' at '\(prefix)'"
        var run = LockRun(
            lock: lock,
            client: try call.client,
            command: ChildCommand.words(of: child, flags: flags),
            title: flags["name"] ?? title
        ) { step in
            if case .notReleased = step { isReleased = false }
            if case .signalled = step { isSignalled = true }
            report(step, isVerbose: flags.isOn("verbose"))
        }
        run.timeoutSeconds = timeout > 0 ? Double(timeout) / 1e9 : nil
        run.watchRetriesMax = flags.integer("monitor-retry") ?? 3
        run.followsConsul = true
        if !flags.isOn("pass-stdin") { run.input = .empty }
        if flags.isOn("verbose") {
            ConsulOutput.line(
                limit == 1
                    ? "Setting up lock at path: \(lock.key)"
                    : "Setting up semaphore (limit \(limit)) at prefix: \(prefix)"
            )
            ConsulOutput.line("Attempting lock acquisition")
        }
        let outcome = try await call.perform(or: "Lock acquisition failed") { _ in
            do { return try await run.hold() } catch CommandFailure.conditionNotMet where limit == 1
            {
                throw CommandFailure.conditionNotMet("Existing key does not match lock use")
            }
        }
        guard isReleased else { throw ConsulFailure("") }
        try conclude(
            outcome,
            of: run,
            failsWithChild: flags.isOn("child-exit-code") && !isSignalled
        )
    }

    private static func report(_ step: LockRun.Step, isVerbose: Bool) {
        func tell(_ text: String) { if isVerbose { ConsulOutput.line(text) } }
        switch step {
        case .delayed(let reason): ConsulOutput.error("Lock is delayed: \(reason)")
        case .starting: tell("Starting handler")
        case .signalled: tell("Shutdown triggered, killing child")
        case .lost: tell("Lock lost, killing child")
        case .ended(let end):
            if let reason = ChildCommand.failure(of: end) {
                ConsulOutput.error("Error running handler: \(reason)")
            }
            tell("Child terminated, releasing lock")
        case .released(let isLast):
            tell(isLast ? "Cleanup succeeded" : "Cleanup aborted, lock in use")
        case .notReleased(_, let error):
            ConsulOutput.error("Lock release failed: \(ConsulCall.text(of: error))")
        }
    }

    private static func conclude(
        _ outcome: LockRun.Outcome,
        of run: LockRun,
        failsWithChild: Bool
    ) throws(ConsulFailure) {
        switch outcome {
        case .timedOut, .interrupted:
            throw ConsulFailure("Shutdown triggered or timeout during lock acquisition")
        case .failed(let reason): throw ConsulFailure("Lock acquisition failed: \(reason)")
        case .notStarted(let error):
            let text = ChildCommand.failure(starting: run.command, error)
            throw ConsulFailure(text, code: failsWithChild ? 2 : 0)
        case .ended(let end, _):
            if failsWithChild, end.code != 0 { throw ConsulFailure("", code: 2) }
        }
    }
}
