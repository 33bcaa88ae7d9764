import Bytes
import ChangeRecords
import ConsulServer
import HTTP
import LogCommands
import Replica
import ZooKeeperProtocol

/// A plan as one transaction or multi.
struct ReversalCommand: Sendable {
    /// What an operation is for.
    struct Target {
        let name: ByteString
        /// The change to report; nil for an operation that only supports others.
        var action: ChangeAction?
    }

    private(set) var payload: [UInt8] = []
    /// The target of each operation, in the operations' order.
    private(set) var targets: [Target] = []

    init(_ plan: ReversalPlan, rights: ReversalRights, policy: WritePolicy) throws(Response) {
        if let user = plan.versions.user {
            let operations = ZnodeSteps(plan: plan, policy: policy).all
            targets = operations.map(\.target)
            let command = Command.multi(operations.map(\.operation), user.identities)
            payload = command.encode(rights.header(for: user))
        } else {
            var operations: [TransactionOperation] = []
            for step in plan.steps {
                for operation in Self.operations(onKey: step, for: plan.request) {
                    operations.append(.key(operation))
                    targets.append(Target(name: step.name, action: step.action))
                }
            }
            let header = rights.header(forKeys: plan.steps.map(\.name))
            payload = Command.transaction(Transaction(operations)).encode(header)
        }
        if payload.count > ReplicaLimits.requestBytesMax { throw Response.tooLargeForReversal }
    }

    private static func operations(onKey step: ReversalPlan.Step, for request: ReversalRequest)
        -> [KeyTransactionOperation]
    {
        var operation = KeyTransactionOperation(verb: .checkIndex, key: step.name)
        operation.index = step.present?.modifyIndex ?? 0
        // The index is checked separately, because a conditional delete succeeds on a missing key.
        if step.action == .delete {
            return [operation, KeyTransactionOperation(verb: .delete, key: step.name)]
        }
        operation.verb = request.isOnlyMissing ? .setIfMissing : .setIfUnchanged
        operation.value = step.past.content?.value ?? []
        operation.flags = step.past.content?.flags ?? 0
        return [operation]
    }
}

/// The operations for a plan of znodes.
private struct ZnodeSteps {
    typealias Item = (target: ReversalCommand.Target, operation: MultiOperation)

    let plan: ReversalPlan
    let policy: WritePolicy

    var all: [Item] {
        let items: [Item] = plan.steps.map {
            (.init(name: $0.name, action: $0.action), operation(for: $0))
        }
        // Children go before their parents, and deletions make room in a quota.
        let deletions = Array(items.filter { $0.target.action == .delete }.reversed())
        let others = items.filter { $0.target.action != .delete }
        let returning = plan.steps.filter { $0.past.deletedAt != nil }.map(\.name)
        let writes = (others + parents).sorted { $0.target.name < $1.target.name }
        return deletions + writes + counters(above: returning)
    }

    private var parents: [Item] {
        plan.deletedParents.map { step in
            let restore = ReversalOperation.restore(
                creation(for: step),
                replacing: nil,
                tolerating: [.absence, .occupant]
            )
            return (.init(name: step.name), .reversal(restore))
        }
    }

    /// Raises the counters of existing parents, so that they do not reuse the numbers of restored
    /// children.
    private func counters(above returning: [ByteString]) -> [Item] {
        let numbered = returning.filter(plan.versions.hasReusableNumber)
        return Set(numbered.map(ZnodePaths.parent)).sorted().map {
            (
                .init(name: $0),
                .reversal(.raiseSequence(path: $0, to: plan.versions.sequence(at: $0)))
            )
        }
    }

    private func operation(for step: ReversalPlan.Step) -> MultiOperation {
        if step.action == .delete, plan.request.isUndo {
            // It fails unless the znode is still as the plan saw it.
            let conditions = WriteConditions(modifyIndex: step.present?.modifyIndex)
            return .delete(DeleteOperation(path: step.name, conditions: conditions))
        }
        let stamp = step.present?.stat?.stamp
        if step.action == .delete, let stamp { return .reversal(.retract(path: step.name, stamp)) }
        var tolerance: ReversalOperation.Tolerance = plan.request.isOnlyMissing ? .occupant : []
        if step.past.deletedAt != nil {
            if step.hasReusableNumber { tolerance.insert(.occupant) }
            // A backup's list was compared with those that the plan saw. A znode that has come or
            // gone since may have had a narrower one.
            if !plan.request.hasExcerpt || stamp == nil { tolerance.insert(.absence) }
            if !plan.request.hasExcerpt, !step.hasReusableNumber { tolerance.insert(.placeholder) }
        } else if step.aspects == .list, let stamp, let list = step.past.accessList {
            return .reversal(.restoreList(path: step.name, acl: list, of: stamp))
        }
        return .reversal(.restore(creation(for: step), replacing: stamp, tolerating: tolerance))
    }

    private func creation(for step: ReversalPlan.Step) -> CreateOperation {
        let past = step.past
        let revival = ZnodeRevival(
            owner: step.owner,
            version: past.version,
            sequence: past.sequence
        )
        return CreateOperation(
            path: step.name,
            data: past.content?.value,
            acl: past.accessList ?? [],
            request: .revival(revival),
            options: policy.createOptions(flags: 0)
        )
    }
}

extension Response {
    /// The error response for a planned transaction or multi; nil if it was applied.
    /// - Parameter name: returns the key or path of the operation at a position.
    static func refusal(in outcome: Outcome, name: (Int) -> ByteString) -> Response? {
        let raced =
            "changed at the same moment, so nothing was changed; "
            + "look at it again, or choose a narrower path"
        switch outcome {
        case .consul(.transaction(let transaction)):
            if transaction.failures.isEmpty { return nil }
            return .refusal(409, raced, names: transaction.failures.map { name($0.operation) })
        case .znode(.multi(let outcomes)):
            guard let place = outcomes.firstIndex(where: { $0.error != nil }),
                let error = outcomes[place].error
            else { return nil }
            let races: [ZnodeError] = [.badVersion, .nodeExists, .noNode, .notEmpty]
            if races.contains(error) { return .refusal(409, raced, names: [name(place)]) }
            return ZnodeResponses.failure(error, at: name(place))
        case .consul(.failed): return OutcomeResponse.respond(outcome, .keyWrite)
        default: return .text(500, "unexpected outcome")
        }
    }
}
