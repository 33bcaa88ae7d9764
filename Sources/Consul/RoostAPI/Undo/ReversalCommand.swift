import Bytes
import ChangeRecords
import ConsulServer
import HTTP
import LogCommands
import Replica
import ZnodeAccess

/// A plan as one transaction or multi, and the meaning of its outcome.
struct ReversalCommand: Sendable {
    let payload: [UInt8]
    /// In the order of the operations.
    let names: [ByteString]

    init(_ plan: ReversalPlan, rights: ReversalRights, policy: WritePolicy) throws(Response) {
        if plan.kind == .key {
            let operations = plan.steps.flatMap(Self.operations)
            names = operations.map(\.key)
            let header = rights.header(forKeys: plan.steps.map(\.name))
            payload = Command.transaction(Transaction(operations.map { .key($0) })).encode(header)
        } else {
            let user = try rights.znodeUser()
            // Children go before their parents, and deletions make room in a quota.
            let deletions = plan.steps.filter { $0.action == .delete }
            let steps = Array(deletions.reversed()) + plan.steps.filter { $0.action != .delete }
            names = steps.map(\.name)
            let operations = steps.map { Self.operation(onZnode: $0, policy: policy) }
            payload = Command.multi(operations, user.identities).encode(rights.header(for: user))
        }
        if payload.count > ReplicaLimits.requestBytesMax { throw Response.tooLargeForReversal }
    }

    private static func operations(onKey step: ReversalPlan.Step) -> [KeyTransactionOperation] {
        var operation = KeyTransactionOperation(verb: .checkIndex, key: step.name)
        operation.index = step.modifyIndex
        // A conditional delete would succeed if somebody else has deleted the key.
        if step.action == .delete {
            return [operation, KeyTransactionOperation(verb: .delete, key: step.name)]
        }
        operation.verb = .setIfUnchanged
        operation.value = step.past.content?.value ?? []
        operation.flags = step.past.content?.flags ?? 0
        return [operation]
    }

    private static func operation(onZnode step: ReversalPlan.Step, policy: WritePolicy)
        -> MultiOperation
    {
        let (path, data) = (step.name, step.past.content?.value)
        var conditions = WriteConditions(modifyIndex: step.modifyIndex)
        switch step.action {
        case .delete: return .delete(DeleteOperation(path: path, conditions: conditions))
        case .set, .acl:
            conditions.enforcesQuota = policy.enforcesQuota
            return .setData(SetDataOperation(path: path, data: data, conditions: conditions))
        case .create:
            return .create(
                CreateOperation(
                    path: path,
                    data: data,
                    acl: step.past.accessList ?? [],
                    request: step.past.revival.map(CreateRequest.revival) ?? .plain,
                    options: policy.createOptions(flags: 0, at: .seven)
                )
            )
        }
    }

    /// Nil if it was applied.
    static func refusal(in outcome: Outcome, names: [ByteString]) -> Response? {
        let raced = "changed at the same moment, so nothing was changed; look at it again"
        switch outcome {
        case .consul(.transaction(let transaction)):
            if transaction.failures.isEmpty { return nil }
            return .refusal(409, raced, names: transaction.failures.map { names[$0.operation] })
        case .znode(.multi(let outcomes)):
            guard let place = outcomes.firstIndex(where: { $0.error != nil }),
                let error = outcomes[place].error
            else { return nil }
            let races: [ZnodeError] = [.badVersion, .nodeExists, .noNode, .notEmpty]
            if races.contains(error) { return .refusal(409, raced, names: [names[place]]) }
            return ZnodeResponses.failure(error, at: names[place])
        case .consul(.failed): return OutcomeResponse.respond(outcome, .keyWrite)
        default: return .text(500, "unexpected outcome")
        }
    }
}
