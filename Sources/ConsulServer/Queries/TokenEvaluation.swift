import Bytes
import Commands
import ConsulProtocol
import StateMachine

/// Reads of ACL tokens. Their index is that of the last change to any token.
enum TokenEvaluation {
    static func tokens(
        _ selection: StateQuery.TokenSelection,
        in view: borrowing StateView
    ) throws(StateError) -> QueryResult {
        var tokens: [TokenRecord] = []
        switch selection {
        case .none: break
        case .all: tokens = try view.tokens
        case .ofPolicy(let policy):
            tokens = try view.tokens.filter { $0.definition.policies.contains(policy) }
        }
        let index = try view.tokenTable.modifyIndex
        return QueryResult(response: TokenResponses.list(tokens), index: index)
    }

    static func token(
        accessor: ByteString,
        in view: borrowing StateView
    ) throws(StateError) -> QueryResult {
        try evaluation(try view.token(accessor: accessor), in: view)
    }

    static func token(
        secret: ByteString,
        in view: borrowing StateView
    ) throws(StateError) -> QueryResult {
        try evaluation(try view.token(secret: secret), in: view)
    }

    private static func evaluation(
        _ token: TokenRecord?,
        in view: borrowing StateView
    ) throws(StateError) -> QueryResult {
        let response = token.map { TokenResponses.one($0) } ?? .text(403, ErrorTexts.missingToken)
        return QueryResult(response: response, index: try view.tokenTable.modifyIndex)
    }
}
