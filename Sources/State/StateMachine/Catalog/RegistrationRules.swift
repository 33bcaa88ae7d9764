internal import Bytes
internal import LogCommands

/// catalog/register and catalog/deregister: several rows in one entry, all or nothing.
extension ApplyTransaction {
    mutating func apply(_ command: Register) throws(StateError) -> ConsulOutcome {
        if summary.level >= .six, command.checks.count > 1 {
            if try view.isExcessive(CatalogWork(of: command)) { return .failed(.excessive) }
            entry.touchedNodes = []
        }
        let savepoint = beginOperations()
        if let error = try register(command) {
            try rollBack(to: savepoint)
            return .failed(error)
        }
        keepOperations()
        return .registered
    }

    /// With SkipNodeUpdate, the node is written only if it does not exist.
    private mutating func register(_ command: Register) throws(StateError) -> ConsulError? {
        let isThere = try view.node(command.node.name) != nil
        if !isThere || !command.skipNodeUpdate {
            if let error = try ensureNode(command.node) { return error }
        }
        if let service = command.service {
            let error = try ensureService(service, node: command.node.name)
            if let error { return error }
        }
        for given in command.checks {
            var check = given
            if check.node.bytes.isEmpty { check.node = command.node.name }
            if let error = try ensureCheck(check) { return error }
        }
        return nil
    }

    mutating func apply(_ command: Deregister) throws(StateError) -> ConsulOutcome {
        if !command.serviceID.bytes.isEmpty {
            try withdrawService(node: command.node, id: command.serviceID)
        } else if !command.checkID.bytes.isEmpty {
            try withdrawCheck(node: command.node, id: command.checkID)
        } else {
            try removeNode(command.node)
        }
        return .deregistered
    }
}
