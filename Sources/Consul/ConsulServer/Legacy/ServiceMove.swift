import Bytes
package import LogCommands
package import StateMachine

/// Moves services between the catalog nodes of servers in a cluster below level 13, by conditional
/// transactions.
package enum ServiceMove {
    /// Moves a service with all of its checks. Fails as a whole if the service or one of these
    /// checks changed since it was read, or if an ID is taken at the new place. For a check that
    /// was added meanwhile, see `rewriting`. The whole transaction has to pass through `fitted`.
    static func operations(
        _ service: ServiceRecord,
        from old: ServicePlace,
        to new: ServicePlace,
        in view: borrowing StateView
    ) throws(StateError) -> [TransactionOperation] {
        operations(service, checks: try view.checks(of: service), from: old, to: new)
    }

    private static func operations(
        _ service: ServiceRecord,
        checks: [CheckRecord],
        from old: ServicePlace,
        to new: ServicePlace
    ) -> [TransactionOperation] {
        let moved = service.definition.moved(from: old, to: new)
        var operations = checks.map { check -> TransactionOperation in
            var stored = CheckDefinition(node: old.node, id: check.definition.id)
            // A heartbeat that changes only the timers leaves the index alone.
            stored.timers = check.definition.timers
            return .check(.deleteIfUnchanged, stored, index: check.modifyIndex)
        }
        operations += [
            .service(
                .deleteIfUnchanged,
                node: old.node,
                service.definition,
                index: service.modifyIndex
            ),
            .service(.setIfUnchanged, node: new.node, moved, index: 0),
        ]
        for check in checks.map(\.definition) {
            operations.append(.check(.setIfUnchanged, check.moved(from: old, to: new), index: 0))
        }
        return operations
    }

    /// Whether one transaction may have these operations. Conditions add weight, so a change that
    /// does not fit with them is made without them.
    static func fits(_ operations: [TransactionOperation], in view: borrowing StateView)
        throws(StateError) -> Bool
    {
        try !view.isExcessive(CatalogWork(of: operations))
    }

    /// The operations of a transaction with a move, without the checks' conditions unless they fit.
    static func fitted(_ operations: [TransactionOperation], in view: borrowing StateView)
        throws(StateError) -> [TransactionOperation]
    {
        if try fits(operations, in: view) { return operations }
        return operations.filter {
            if case .check(.deleteIfUnchanged, _, _) = $0 { false } else { true }
        }
    }

    /// Writes a service and raises its ModifyIndex even if it is unchanged, so that a move which
    /// was planned before fails. No condition can say that a service has no further check, so such
    /// a move would drop a new one.
    /// - Parameter index: the ModifyIndex that the service must have, if any.
    static func rewriting(
        _ service: ServiceDefinition,
        on node: ByteString,
        ifAt index: UInt64? = nil
    ) -> [TransactionOperation] {
        // Only a change raises the index. Nobody sees this port, since the entry is atomic.
        var other = service
        other.port ^= 1
        return [
            .service(index == nil ? .set : .setIfUnchanged, node: node, other, index: index ?? 0),
            .service(.set, node: node, service, index: 0),
        ]
    }

    /// Whether a move could have the service's current ModifyIndex, and yet lack this check.
    /// - Parameter stored: what the service's node has under the check's ID.
    static func mayLack(_ stored: CheckRecord?, of service: ServiceRecord) -> Bool {
        guard let stored, stored.definition.serviceID.equalsIgnoringCase(service.definition.id)
        else { return true }
        return stored.createIndex > service.modifyIndex
    }

    /// Whether a command failed because a service or check changed or moved after it was read, so
    /// that a command planned from a new read may succeed.
    package static func isOutdated(_ outcome: Outcome) -> Bool {
        switch outcome {
        case .consul(.failed(let error)): isOutdated(by: error)
        case .consul(.transaction(let result)):
            result.failures.contains { isOutdated(by: $0.error) }
        default: false
        }
    }

    /// A check's ID that is taken at the new place does not count: a new plan has the same place.
    private static func isOutdated(by error: ConsulError) -> Bool {
        switch error {
        case .missingNode, .missingService, .unknownCheck, .transaction(.serviceMissing),
            .transaction(.serviceStale), .transaction(.checkMissing),
            .transaction(.checkStale(_, _, deleting: true)):
            true
        default: false
        }
    }

    /// - Returns: a transaction for each service of a dead server.
    package static func rescue(
        _ services: [MovableService],
        from dead: ServicePlace,
        _ view: borrowing StateView
    ) throws(StateError) -> [[TransactionOperation]] {
        var moves: [[TransactionOperation]] = []
        for found in services {
            let move = operations(found.service, checks: found.checks, from: dead, to: found.refuge)
            moves.append(try fitted(move, in: view))
        }
        return moves
    }
}
