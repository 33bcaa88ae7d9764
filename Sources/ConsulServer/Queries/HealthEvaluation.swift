import Bytes
import Commands
import ConsulProtocol
import Replica
import StateMachine

/// Reads of /v1/health.
enum HealthEvaluation {
    static func node(
        _ name: ByteString,
        for query: StateQuery,
        in view: borrowing StateView
    ) throws(StateError) -> QueryResult {
        let checks = try view.checks(node: name)
        let index = try view.summary.indexes.checks
        return QueryResult(response: list(checks, for: query), index: index)
    }

    static func checks(
        _ service: ByteString,
        selection: StateQuery.Selection,
        for query: StateQuery,
        in view: borrowing StateView
    ) throws(StateError) -> QueryResult {
        let checks = try admitted(try view.checks(service: service), selection: selection, in: view)
        let index = try view.serviceIndex(service, withChecks: true)
        return QueryResult(response: list(checks, for: query), index: index)
    }

    static func state(
        _ state: ByteString,
        selection: StateQuery.Selection,
        for query: StateQuery,
        in view: borrowing StateView
    ) throws(StateError) -> QueryResult {
        let all = try state == "any" ? view.allChecks() : view.allChecks(status: CheckStatus(state))
        let checks = try admitted(all, selection: selection, in: view)
        let index = try selection.index(view.summary.indexes.checks, in: view)
        return QueryResult(response: list(checks, for: query), index: index)
    }

    /// Instances of a service, each with its node, the node's checks and its own.
    static func service(
        _ name: ByteString,
        selection: StateQuery.Selection,
        passingOnly: Bool,
        for query: StateQuery,
        in view: borrowing StateView
    ) throws(StateError) -> QueryResult {
        var list = FilteredList(query, Schemas.serviceHealth)
        var index = try view.serviceIndex(name, withChecks: true)
        let services = try view.services(named: name)
        let checksByNode = try view.checks(concerning: services.filter(selection.admits))
        for service in query.sorted(services, by: { $0.node }) {
            guard let node = try view.node(service.node) else { continue }
            index = max(index, node.modifyIndex)
            guard selection.admits(service), selection.admits(node),
                let all = checksByNode[service.node]
            else { continue }
            var checks = all.ofNode
            for check in checks { index = max(index, check.modifyIndex) }
            let id = service.definition.id
            if !id.bytes.isEmpty { checks += all.of(service: id) }
            if passingOnly, checks.contains(where: { $0.definition.status != .passing }) {
                continue
            }
            list.append { write(node, service: service, checks: checks, to: &$0) }
        }
        return QueryResult(
            response: .json(list.finished()),
            index: index,
            isMissing: services.isEmpty
        )
    }

    private static func write(
        _ node: NodeRecord,
        service: ServiceRecord,
        checks: [CheckRecord],
        to json: inout JSONWriter
    ) {
        json.beginObject()
        json.name("Node")
        json.node(node)
        json.name("Service")
        json.service(service)
        json.name("Checks")
        json.beginArray()
        for check in checks { json.check(check) }
        json.endArray()
        json.endObject()
    }

    private static func admitted(
        _ checks: [CheckRecord],
        selection: StateQuery.Selection,
        in view: borrowing StateView
    ) throws(StateError) -> [CheckRecord] {
        if selection.nodeMetadata.isEmpty { return checks }
        var result: [CheckRecord] = []
        for check in checks {
            guard let node = try view.node(check.definition.node), selection.admits(node) else {
                continue
            }
            result.append(check)
        }
        return result
    }

    private static func list(_ checks: [CheckRecord], for query: StateQuery) -> Response {
        var list = FilteredList(query, Schemas.check)
        for check in query.sorted(checks, by: { $0.definition.node }) {
            list.append { $0.check(check) }
        }
        return .json(list.finished())
    }
}
