/// A Consul client that locks two keys with a session, ends that session or lets it expire, and
/// takes the first lock with a second session as early as it can.
///
/// Each round has its own node and keys, so that a request which takes effect late does no harm.
final class SessionClient {
    private struct Round {
        var name = ""
        var began: Int64 = 0
        var deletesKeys = false
        /// Whether the holder's check belongs to a service, and not to the node.
        var hasServiceCheck = false
        var holder = ""
        var successor = ""
        /// When the request was sent that last gave the holder its full TTL.
        var renewed: Int64 = 0
        /// The holder has not ended before this time.
        var earliestEnd: Int64 = 0

        var firstKey: String { "\(name)/first" }
        var secondKey: String { "\(name)/second" }
    }

    private unowned let run: SimulationRun
    private let caller: ConsulCaller
    private let letsExpire: Bool
    private var round = Round()

    private static let second: Int64 = 1_000_000
    private static let ttl = 10 * second
    private static let lockDelay = 3 * second
    /// The time that the leader gets to commit an expiry which is due.
    private static let expirySlack = 5 * second

    init(letsExpire: Bool, run: SimulationRun) {
        (self.letsExpire, self.run, caller) = (letsExpire, run, ConsulCaller(run: run))
    }

    func stop() { caller.stop() }

    // MARK: Locking

    func begin() {
        let name = "holder-\(run.clients.nextValue())"
        round = Round(name: name, began: run.now, deletesKeys: run.dice.chance(500))
        round.hasServiceCheck = run.dice.chance(700)
        let options = """
            "NodeChecks":["alive"],"LockDelay":"\(Self.lockDelay)us",\
            "Behavior":"\(round.deletesKeys ? "delete" : "release")",\
            "TTL":"\(letsExpire ? "\(Self.ttl)us" : "")"
            """
        createSession(on: "successors", options: #""Checks":[]"#) { [self] successor in
            createSession(on: name, options: options) { [self] holder in
                (round.holder, round.successor, round.renewed) = (holder, successor, caller.sentAt)
                lockKeys()
            }
        }
    }

    private func createSession(on node: String, options: String, then: @escaping (String) -> Void) {
        let body = #"{"Node":"\#(node)",\#(options)}"#
        caller.send("PUT", "catalog/register", body: registration(of: node)) { [self] _ in
            caller.send("PUT", "session/create", body: body) {
                then($0.text(after: #""ID":"#) ?? "")
            }
        }
    }

    private func registration(of node: String, status: String = "passing") -> String {
        let service = round.hasServiceCheck ? "worker" : ""
        return """
            {"Node":"\(node)","Address":"10.0.1.1","Service":{"Service":"worker"},\
            "Check":{"CheckID":"alive","ServiceID":"\(service)","Status":"\(status)"}}
            """
    }

    private func transaction(locking keys: [String], for session: String) -> String {
        let locks = keys.map { #"{"KV":{"Verb":"lock","Key":"\#($0)","Session":"\#(session)"}}"# }
        return "[\(locks.joined(separator: ","))]"
    }

    private func lockKeys() {
        let body = transaction(locking: [round.firstKey, round.secondKey], for: round.holder)
        caller.send("PUT", "txn", body: body) { [self] response in
            // The session may have expired during a fault.
            guard response.status == 200 else { return caller.pause(then: begin) }
            round.earliestEnd = caller.sentAt
            if letsExpire { return renew(count: run.dice.number(0...4)) }
            acquireForSuccessor { [self] isAcquired in
                if isAcquired { fail("loses its lock to another", breaking: .oneLockHolder) }
                invalidate()
            }
        }
    }

    private func acquireForSuccessor(then: @escaping (_ isAcquired: Bool) -> Void) {
        guard run.dice.chance(500) else {
            let body = transaction(locking: [round.firstKey], for: round.successor)
            return caller.send("PUT", "txn", body: body) { then($0.status == 200) }
        }
        caller.send("PUT", "kv/\(round.firstKey)?acquire=\(round.successor)") {
            then($0.body.hasPrefix("true"))
        }
    }

    // MARK: The session's end

    private func invalidate() {
        var causes = [
            ("session/destroy/\(round.holder)", ""),
            ("catalog/register", registration(of: round.name, status: "critical")),
            ("catalog/deregister", #"{"Node":"\#(round.name)","CheckID":"alive"}"#),
            ("catalog/deregister", #"{"Node":"\#(round.name)"}"#),
        ]
        if round.hasServiceCheck {
            causes += [("catalog/deregister", #"{"Node":"\#(round.name)","ServiceID":"worker"}"#)]
        }
        let (target, body) = run.dice.pick(causes)
        round.earliestEnd = run.now
        caller.send("PUT", target, body: body) { [self] _ in
            readKeys { [self] isHeld in
                if isHeld { fail("outlasts \(target) \(body)", breaking: .sessionInvalidation) }
                succeedHolder()
            }
        }
    }

    private func renew(count: Int) {
        guard count > 0, run.recoveredAt == nil else { return awaitExpiry(since: run.now) }
        let (method, verb) = run.mutant == .dropsRenewals ? ("GET", "info") : ("PUT", "renew")
        caller.pause(microseconds: Self.ttl * 6 / 10) { [self] in
            caller.send(method, "session/\(verb)/\(round.holder)") { [self] response in
                guard response.status == 200 else { return awaitExpiry(since: run.now) }
                round.renewed = caller.sentAt
                renew(count: count - 1)
            }
        }
    }

    private func awaitExpiry(since abandoned: Int64) {
        readKeys { [self] isHeld in
            guard isHeld else {
                if isEarly(for: Self.ttl, since: round.renewed) {
                    fail("expires before its TTL has passed", breaking: .fullSessionTimeout)
                }
                return succeedHolder()
            }
            // A fault may put off an expiry, or hold up its entry while the lock-delay runs.
            if let recovered = run.recoveredAt {
                let age = caller.sentAt - max(abandoned, recovered, run.lastElection)
                if age > Self.expirySlack { round.earliestEnd = caller.sentAt - Self.second }
                if age > 2 * Self.ttl + Self.expirySlack {
                    fail("outlives twice its TTL", breaking: .fullSessionTimeout)
                }
            }
            caller.pause { self.awaitExpiry(since: abandoned) }
        }
    }

    /// Both keys must be held, or both must be as the session's behaviour leaves them.
    private func readKeys(then: @escaping (_ isHeld: Bool) -> Void) {
        caller.send("GET", "kv/\(round.name)/?recurse&consistent") { [self] response in
            let fields = response.body.split(separator: "\"" as Character)
            let heldCount = fields.count { $0 == round.holder }
            let isDeleted = !fields.contains { $0 == round.secondKey }
            if heldCount == 1 || isDeleted != (heldCount == 0 && round.deletesKeys) {
                let duty = round.deletesKeys ? "delete" : "release"
                fail("does not \(duty) its keys: \(response.body)", breaking: .sessionInvalidation)
            }
            then(heldCount > 0)
        }
    }

    // MARK: The successor

    private func succeedHolder() {
        acquireForSuccessor { [self] isAcquired in
            guard isAcquired else { return caller.pause(then: succeedHolder) }
            // Below level 13, a new leader whose clock is ahead may end the delay early.
            let faults: [FaultKind] = [.clockDrift, .clockJump, .wallJump, .frozenMachine]
            let clocksDiffer = faults.contains { run.tally[$0] > 0 }
            let isExcused = clocksDiffer && run.lastElectionAtOldLevel >= round.began
            if !isExcused, isEarly(for: Self.lockDelay, since: round.earliestEnd) {
                fail("has a successor within its lock-delay", breaking: .lockDelay)
            }
            checkLockIndex()
        }
    }

    private func checkLockIndex() {
        caller.send("GET", "kv/\(round.firstKey)?consistent") { [self] response in
            if response.number(after: #""LockIndex":"#) != (round.deletesKeys ? 1 : 2) {
                fail("is followed by \(response.body)", breaking: .fencing)
            }
            // An expiry takes long, so its round may have begun during the faults.
            if let recovered = run.recoveredAt, letsExpire || round.began >= recovered {
                run.clients.fulfil(letsExpire ? .expiry : .invalidation)
            }
            caller.pause(then: begin)
        }
    }

    /// Whether no server's clock can have measured the duration yet. A clock may be a tenth fast,
    /// and an entry is dated a moment before it is appended.
    private func isEarly(for duration: Int64, since start: Int64) -> Bool {
        run.lastClockJump < round.began && run.now - start < duration * 10 / 11 - Self.second / 10
    }

    private func fail(_ text: String, breaking promise: Promise) {
        run.invariants.fail("the session of \(round.name) \(text)", breaking: promise)
    }
}
