import ArgumentParser
import Foundation
import Platform
import RoostClient
import Settings

struct LockCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "lock",
        abstract: "Run a command while holding a lock.",
        discussion: """
            Waits for the lock NAME, runs the command, and releases the lock when the command \
            exits. The lock is the key NAME/.lock, as with `consul lock NAME`. Options come before \
            NAME. The command is run without a shell; use sh -c if you need one.

            If the lock is lost, the command gets SIGTERM, and SIGKILL after --kill-after. That \
            happens when the session ends, the key is released, or no server is reachable for \
            --ttl. Signals to roost lock are passed on to the command, and the command ends if \
            roost lock is killed.

            The command's environment has CONSUL_LOCK_HELD=true, ROOST_LOCK_SESSION and \
            ROOST_LOCK_FENCE.

            ROOST_LOCK_FENCE is higher than that of every earlier holder. A database that refuses \
            numbers below the highest it has seen is safe from a holder that was paused and lost \
            the lock.

            Exit code: the command's (128 + signal number if a signal ended it); 125: lock not \
            acquired or lost; 126: command cannot be run; 127: command not found.

            EXAMPLES
              roost lock jobs/backup backup --full /data
              roost lock jobs/report sh -c 'make report && mail-it'
              roost lock --try 5s jobs/backup backup       give up after 5 seconds
              roost lock jobs/bill sh -c 'bill --fence "$ROOST_LOCK_FENCE"'
            """
    )

    @Option(help: "Session TTL; by default, servers take 10s to 24h.") var ttl = "15s"
    @Option(help: "Time before a lost lock can be acquired again. [default: 15s]")
    var lockDelay: String?
    @Option(
        name: .customLong("try"),
        help: "Give up if the lock is not free within this time; 0s: do not wait."
    )
    var timeout: String?
    @Option(help: "Time between SIGTERM and SIGKILL.") var killAfter = "5s"
    @Option(help: "Session name.") var sessionName: String?
    @OptionGroup var options: ClientOptions
    @Argument(help: "Lock name.") var name: String
    @Argument(parsing: .captureForPassthrough, help: "Command and its arguments.")
    var command: [String]

    static let failureCode: Int32 = 125

    mutating func validate() throws {
        if command.first == "--" {
            command.removeFirst()
        } else if let option = command.first, option.hasPrefix("-") {
            throw ValidationError(
                "'\(option)' is no command; options come before the lock's name, as in: "
                    + "roost lock --try 5s NAME COMMAND"
            )
        }
        guard !name.isEmpty, !command.isEmpty else {
            throw ValidationError("missing lock name or command")
        }
        for text in [ttl, killAfter] + [timeout, lockDelay].compactMap({ $0 }) {
            guard Quantity.seconds(text) != nil else {
                throw ValidationError("invalid time '\(text)'; use 500ms, 10s, 5m or 2h")
            }
        }
    }

    func run() async throws {
        let code: Int32
        do {
            code = try await hold(try options.client)
        } catch let failure as CommandFailure {
            Terminal.printError("\(failure)")
            code = Self.failureCode
        }
        if code != 0 { throw ExitCode(code) }
    }

    /// Runs the command under the lock, and returns the exit code.
    private func hold(_ client: ConsulClient) async throws -> Int32 {
        let lock = LockName(try KeyName(name).exact)
        guard !name.hasSuffix("/") else {
            throw CommandFailure.ambiguous(name, meaning: String(name.dropLast()))
        }
        if options.timeoutMilliseconds != nil, timeout == nil {
            Terminal.printError(
                "warning: --timeout does not limit the wait for the lock; --try does"
            )
        }
        var run = LockRun(
            lock: lock,
            client: client,
            command: Inheritance.bytes(ofLastArguments: command),
            title: sessionName ?? "roost lock \(name): \(command[0])",
            report: report
        )
        run.ttl = DurationArgument.forServer(ttl)
        run.lockDelay = lockDelay.map(DurationArgument.forServer)
        run.timeoutSeconds = timeout.flatMap(Quantity.seconds)
        run.killSeconds = Quantity.seconds(killAfter) ?? run.killSeconds
        switch try await run.hold() {
        case .ended(let end, isLost: false): return end.code
        case .interrupted(let code): return code
        case .notStarted(let error):
            Terminal.printError("\(command[0]): \(error.text)")
            if error.isMissing, command[0].contains(where: { " \t\n;|&<>$=*".contains($0) }) {
                Terminal.printError("no shell is run; for one, use: roost lock NAME sh -c '...'")
            }
            return error.isMissing ? 127 : 126
        case .timedOut: Terminal.printError("timed out waiting for lock '\(name)'")
        case .failed(let reason): Terminal.printError(reason)
        case .ended: break
        }
        return Self.failureCode
    }

    private func report(_ step: LockRun.Step) {
        switch step {
        case .delayed(let reason): Terminal.printError("lock '\(name)' is delayed: \(reason)")
        case .lost(let reason):
            Terminal.printError("lost lock '\(name)': \(reason); stopping the command")
        case .notReleased(let what, let error): Terminal.printError("\(what): \(error)")
        case .starting, .signalled, .ended, .released: break
        }
    }
}
