import Bytes
import ConsulProtocol
import HTTP
import NIOCore
import Replica
import StateMachine

/// Evaluates queries on the current state.
enum Evaluator {
    /// A snapshot must be open (`ConsulLoop.beginReading`).
    static func evaluate(_ query: StateQuery, on loop: ConsulLoop) -> QueryResult {
        if let reason = loop.status.notServingReason {
            return QueryResult(response: .text(500, reason), index: 0)
        }
        var query = query
        do throws(Response) {
            query = try query.authorized(on: loop)
        } catch {
            return QueryResult(refusal: error)
        }
        query.bytesMax = loop.limits.responseBytesMax
        do throws(StateError) {
            var evaluation = try loop.replica.read { view throws(StateError) in
                try evaluate(query, in: view, on: loop)
            }
            finish(&evaluation, for: query, on: loop)
            return evaluation
        } catch {
            return QueryResult(response: .text(500, "\(error)"), index: 0)
        }
    }

    private static func evaluate(
        _ query: StateQuery,
        in view: borrowing StateView,
        on loop: ConsulLoop
    ) throws(StateError) -> QueryResult {
        switch query.subject {
        case .key(let key, let raw): try KeyEvaluation.key(key, raw: raw, in: view)
        case .tree(let prefix): try KeyEvaluation.tree(prefix, for: query, in: view)
        case .keys(let prefix, let separator):
            try KeyEvaluation.keys(prefix, separator: separator, for: query, in: view)
        case .keyPage(_, let page): try page.result(for: query, in: view)
        case .session(let id): try SessionEvaluation.session(id, for: query, in: view)
        case .nodeSessions(let node):
            try SessionEvaluation.sessions(ofNode: node, for: query, in: view)
        case .sessions: try SessionEvaluation.sessions(ofNode: nil, for: query, in: view)
        case .nodes(let selection): try CatalogEvaluation.nodes(selection, for: query, in: view)
        case .services(let selection):
            try CatalogEvaluation.services(selection, for: query, in: view)
        case .serviceInstances(let name, let selection):
            try CatalogEvaluation.instances(name, selection: selection, for: query, in: view)
        case .node(let name): try CatalogEvaluation.node(name, for: query, in: view)
        case .nodeServices(let name): try CatalogEvaluation.nodeServices(name, for: query, in: view)
        case .address(let address): try CatalogEvaluation.owner(of: address, for: query, in: view)
        case .nodeHealth(let name): try HealthEvaluation.node(name, for: query, in: view)
        case .serviceChecks(let name, let selection):
            try HealthEvaluation.checks(name, selection: selection, for: query, in: view)
        case .serviceHealth(let name, let selection, let passingOnly):
            try HealthEvaluation.service(
                name,
                selection: selection,
                passingOnly: passingOnly,
                for: query,
                in: view
            )
        case .state(let state, let selection):
            try HealthEvaluation.state(state, selection: selection, for: query, in: view)
        case .agentService(let node, let id):
            try CatalogEvaluation.agentService(id, on: node, for: query, in: view)
        case .usage(let datacenter): try CatalogEvaluation.usage(datacenter, in: view)
        case .events(let events): try events.evaluate(for: query, in: view, on: loop)
        case .acl(let query): try TokenEvaluation.evaluate(query, in: view, on: loop)
        case .discovery(let own): try own.evaluate(for: query, in: view, on: loop)
        }
    }

    private static func finish(
        _ evaluation: inout QueryResult,
        for query: StateQuery,
        on loop: ConsulLoop
    ) {
        evaluation.index = max(1, evaluation.index, loop.replica.restores.index)
        evaluation.isComparedByBody = query.subject.isComparedByBody
        evaluation.response.head.isFiltered = evaluation.hasHiddenRows && query.reportsFiltering
        let bytes = evaluation.response.body.count
        if bytes > query.bytesMax {
            evaluation.response = .text(500, ErrorTexts.tooLarge(bytes, loop.limits))
        }
        // The agent's own endpoints block by hash and send no index.
        if case .agentService = query.subject { return }
        // A refusal has its own headers.
        if case .discovery = query.subject, evaluation.index == .max { return }
        if case .events = query.subject { return }
        evaluation.response.head.metadata = loop.metadata(
            index: evaluation.index,
            effective: query.effective
        )
        evaluation.response.head.isCacheMiss = query.isCached
        if case .usage = query.subject { evaluation.response.repeatMetadata() }
    }
}
