import Bytes
import Commands
import ConsulProtocol

/// Results of checks, and what follows from the time alone.
extension LocalState {
    /// A heartbeat of a TTL check.
    /// - Returns: nil if there is no such check.
    mutating func renew(
        _ id: ByteString,
        _ status: CheckStatus,
        _ output: ByteString,
        now: Moment
    ) -> [FileChange]? {
        guard var check = checks[id], check.definition.ttlMilliseconds > 0 else { return nil }
        check.expiresAt = now.monotonic + check.definition.ttlMilliseconds
        checks[id] = check
        return update(id, status, output, now: now)
    }

    /// Records a result. A new status or a first output is due in the catalog at once, another
    /// output later.
    mutating func update(
        _ id: ByteString,
        _ status: CheckStatus,
        _ output: ByteString,
        now: Moment
    ) -> [FileChange] {
        let changes = record(id, status, output, now: now)
        return changes + refreshAliases(now: now)
    }

    private mutating func record(
        _ id: ByteString,
        _ status: CheckStatus,
        _ output: ByteString,
        now: Moment
    ) -> [FileChange] {
        guard var check = checks[id] else { return [] }
        let hadStatus = check.definition.status == status
        let hadOutput = check.definition.output == output
        let isFirstOutput = check.definition.output.bytes.isEmpty && !hadOutput
        if hadStatus, hadOutput {
            guard check.needsStoring(now: now) else { return [] }
        } else {
            check.revision = nextRevision()
            check.definition.status = status
            check.definition.output = output
        }
        if status != .critical { check.criticalSince = nil }
        if status == .critical, check.criticalSince == nil { check.criticalSince = now.monotonic }
        if !hadStatus || isFirstOutput || !hadOutput && limits.outputMilliseconds == 0 {
            check.isInSync = false
            check.outputDueAt = nil
        } else if !hadOutput, check.outputDueAt == nil {
            let spread = Int64(random() % UInt64(limits.outputMilliseconds))
            check.outputDueAt = now.monotonic + limits.outputMilliseconds / 2 + spread
        }
        // A new output of a probe is not worth a write: the next run finds it again.
        let isStored = !hadStatus || check.needsStoring(now: now)
        let memory = CheckMemory(check, boot: boot, now: now)
        if isStored { check.storedUntil = memory.expires }
        checks[id] = check
        return isStored ? [FileChange(memory)] : []
    }

    // MARK: Time

    /// What happened by the time alone.
    struct Advance: Equatable {
        var changes: [FileChange] = []
        /// Services that were critical for too long, with the check that said so.
        var reaped: [Reaped] = []

        struct Reaped: Equatable {
            var service: ByteString
            var check: ByteString
        }
    }

    /// `advance` has nothing to do before; monotonic, nil: never.
    var nextDeadline: Int64? { checks.deadline }

    /// Expires TTL checks, makes outputs due, and deregisters services that stay critical.
    mutating func advance(to now: Moment) -> Advance {
        var result = Advance()
        forgivePause(now)
        for check in checks.due(at: now.monotonic) {
            let id = check.definition.id
            if let time = check.outputDueAt, time <= now.monotonic {
                checks[id]?.outputDueAt = nil
                checks[id]?.isInSync = false
            }
            if let time = check.expiresAt, time <= now.monotonic {
                checks[id]?.expiresAt = nil
                let output = Self.expiryOutput(after: check.definition.output)
                result.changes += record(id, .critical, output, now: now)
            }
        }
        result.changes += refreshAliases(now: now)
        for check in checks.due(at: now.monotonic) {
            guard let time = check.reapingAt, time <= now.monotonic,
                services[check.definition.serviceID] != nil
            else { continue }
            let reaped = Advance.Reaped(
                service: check.definition.serviceID,
                check: check.definition.id
            )
            result.reaped.append(reaped)
            result.changes += deregisterService(reaped.service, now: now)
        }
        checks.renewDeadline()
        return result
    }

    /// An agent that was paused could not hear its clients, so their checks get the time back, up
    /// to a whole TTL.
    private mutating func forgivePause(_ now: Moment) {
        guard let first = checks.all.values.lazy.compactMap(\.expiresAt).min() else { return }
        let late = now.monotonic - first
        guard late > limits.pauseMilliseconds else { return }
        for (id, check) in checks.all {
            guard let time = check.expiresAt else { continue }
            let granted = min(late, check.definition.ttlMilliseconds)
            checks[id]?.expiresAt = max(time, now.monotonic + granted)
        }
    }

    /// The text of Consul's agent (checks/check.go).
    private static func expiryOutput(after last: ByteString) -> ByteString {
        let text = "TTL expired"
        if last.bytes.isEmpty { return ByteString(text) }
        return ByteString(Array("\(text) (last output before timeout follows): ".utf8) + last.bytes)
    }

    // MARK: Aliases

    /// Gives alias checks the status of what they stand for, if that is on this node. An alias of
    /// an alias follows in a second pass; longer chains are not followed.
    mutating func refreshAliases(now: Moment) -> [FileChange] {
        var changes: [FileChange] = []
        for _ in 0..<2 {
            for alias in checks.takeOutdatedAliases() {
                let service = alias.probe.aliasService
                let result = AliasedHealth(
                    of: service,
                    on: node,
                    exists: service.bytes.isEmpty || services[service] != nil,
                    checks.concerning(service: service).map(\.definition)
                        .filter { $0.id != alias.definition.id }
                )
                // Aliases of a node quote each other, and would grow with each pass.
                let output = Array(result.output.bytes.prefix(limits.http.checkOutputBytesMax))
                changes += record(alias.definition.id, result.status, ByteString(output), now: now)
            }
        }
        return changes
    }
}

/// The health of a service with its node, as an alias check reports it (checks/alias.go).
struct AliasedHealth: Equatable {
    var status = CheckStatus.passing
    var output: ByteString = "No checks found."

    /// - Parameter checks: those of the node.
    init(
        of service: ByteString,
        on node: ByteString,
        exists: Bool,
        _ checks: [CheckDefinition]
    ) {
        guard exists else {
            status = .critical
            output = ByteString("Service \(service) could not be found on node \(node)")
            return
        }
        for check in checks where check.serviceID.bytes.isEmpty || check.serviceID == service {
            guard check.status == .critical || check.status == .warning else {
                if status == .passing { output = "All checks passing." }
                continue
            }
            status = check.status
            let name = Strconv.quoted(check.name.text)
            output = ByteString("Aliased check \(name) failing: \(check.output)")
            if status == .critical { return }
        }
    }
}

extension LocalCheck {
    /// Whether it stands for something on this node.
    func isAlias(on node: ByteString) -> Bool {
        guard !probe.aliasService.bytes.isEmpty || !probe.aliasNode.bytes.isEmpty else {
            return false
        }
        return probe.type == "alias" && (probe.aliasNode.bytes.isEmpty || probe.aliasNode == node)
    }

    /// When `advance` has something to do for it.
    var deadline: Int64? {
        let first = min(expiresAt ?? .max, outputDueAt ?? .max, reapingAt ?? .max)
        return first == .max ? nil : first
    }

    /// When its service is deregistered, if it stays critical.
    var reapingAt: Int64? {
        let after = definition.deregisterAfterMilliseconds
        guard after > 0, !definition.serviceID.bytes.isEmpty else { return nil }
        return criticalSince.map { $0 + after }
    }

    /// Whether its stored state ends soon. It is written twice in the time of a TTL, not with each
    /// heartbeat.
    fileprivate func needsStoring(now: Moment) -> Bool {
        definition.ttlMilliseconds > 0 && storedUntil - now.wall < definition.ttlMilliseconds / 2
    }
}
