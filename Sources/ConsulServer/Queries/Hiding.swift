import Bytes
import ConsulProtocol

/// Replaces results that a client may not read.
enum Hiding {
    /// Keeps the index of keys, sessions and tokens, so a blocked client learns that something has
    /// changed, but not what.
    static func hide(_ evaluation: inout QueryResult, for query: StateQuery) {
        guard evaluation.response.head.status < 500 else { return }
        var nothing = nothing(for: query.subject)
        nothing.head.isFiltered =
            query.reportsFiltering && !evaluation.isMissing
            && evaluation.response.body != nothing.body
        evaluation.isMissing = false
        evaluation.response = nothing
    }

    private static func nothing(for subject: StateQuery.Subject) -> Response {
        switch subject {
        case .key, .tree, .agentService, .token, .ownToken: .empty(404)
        case .keys(let prefix, _): prefix.bytes.isEmpty ? json("[]") : .empty(404)
        case .services, .usage: json("{}")
        case .node: json("null")
        case .nodeServices: json("{\"Node\":null,\"Services\":null}")
        case .session, .nodeSessions, .sessions, .nodes, .serviceInstances, .nodeHealth,
            .serviceChecks, .serviceHealth, .state, .tokens:
            json("[]")
        }
    }

    private static func json(_ text: String) -> Response { .json(Array(text.utf8)) }
}
