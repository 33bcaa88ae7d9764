import Bytes
import Commands
import ConsulProtocol
import StateMachine

/// Reads of sessions, in the order of their identifiers.
enum SessionEvaluation {
    static func session(
        _ id: ByteString,
        in view: borrowing StateView
    ) throws(StateError) -> QueryResult {
        guard let record = try view.consulSession(id) else {
            return try evaluation([], in: view, isMissing: true)
        }
        return QueryResult(response: list([record]), index: record.modifyIndex)
    }

    static func sessions(
        ofNode node: ByteString,
        in view: borrowing StateView
    ) throws(StateError) -> QueryResult {
        try evaluation(try view.consulSessions(node: node), in: view, isMissing: false)
    }

    static func sessions(_ view: borrowing StateView) throws(StateError) -> QueryResult {
        try evaluation(try view.consulSessions(), in: view, isMissing: false)
    }

    private static func evaluation(
        _ records: [SessionRecord],
        in view: borrowing StateView,
        isMissing: Bool
    ) throws(StateError) -> QueryResult {
        let index = try view.summary.indexes.sessions
        return QueryResult(response: list(records), index: index, isMissing: isMissing)
    }

    private static func list(_ records: [SessionRecord]) -> Response {
        var json = JSONWriter()
        json.beginArray()
        for record in records { json.session(record) }
        json.endArray()
        return .json(json.bytes)
    }
}
