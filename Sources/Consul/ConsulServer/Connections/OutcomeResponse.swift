import Bytes
import ConsulProtocol
package import HTTP
package import LogCommands
package import Replica
import TextFormats

/// Turns results of the replica into responses. Chooses the HTTP status of every state error.
package enum OutcomeResponse {
    package static func respond(_ outcome: Outcome, _ kind: ResponseKind) -> Response {
        if case .znode(let found) = outcome, case .znode(let respond) = kind {
            return respond(found)
        }
        guard case .consul(let consul) = outcome else { return .text(500, "unexpected outcome") }
        switch (consul, kind) {
        case (.failed(let error), _): return .text(status(error), ErrorTexts.text(error))
        case (.key(let isDone), _): return isDone ? .yes : .no
        case (.transaction(let transaction), .transaction(let operations, let places, let delay)):
            return TransactionHandler.respond(
                transaction,
                operations,
                places,
                readOnly: nil,
                delay: delay
            )
        case (.object(.refused(let refusal)), _): return ObjectWrite.response(to: refusal)
        case (.object(let outcome), .object(let respond)): return respond(outcome == .done)
        case (_, .sessionCreate(let id)):
            var json = JSONWriter(reserving: 64)
            json.beginObject()
            json.member("ID", id)
            json.endObject()
            return .json(json.bytes)
        case (.token(let token), .bootstrapToken):
            return ACLResponses.token(token, names: .management, hasID: true)
        case (.linkedToken(let token, let names), _): return ACLResponses.token(token, names: names)
        case (.aclObject(let record, let names), _):
            return ACLResponses.object(record, names: names)
        case (.transaction(let transaction), .agentWrite),
            (.transaction(let transaction), .agentChange):
            guard let failure = transaction.failures.first else { return .empty(200) }
            return .text(500, ErrorTexts.text(failure.error))
        case (_, .agentWrite), (_, .agentChange): return .empty(200)
        default: return .yes
        }
    }

    private static func status(_ error: ConsulError) -> Int {
        switch error {
        case .token(.bootstrapped), .token(.otherBootstrap), .token(.revoked), .token(.denied): 403
        case .token(.secretDeleted), .token(.modified): 409
        default: 500
        }
    }

    package static func respond(_ refusal: Refusal) -> Response {
        switch refusal {
        case .noLeader: .unavailable("No cluster leader")
        case .diskFull(let detail): .text(500, "disk full: \(detail)")
        case .overloaded:
            .text(429, "rate limit exceeded, try again later or against a different server")
        case .tooLarge(let bytes, let bound):
            .text(413, "Request of \(bytes) bytes too large, max size: \(bound) bytes")
        case .timedOut: .unavailable("timed out enqueuing operation")
        case .stopping: .text(500, "agent is shutting down")
        case .unknownCommand:
            .text(500, "rpc error: the leader runs an older version that does not support this")
        }
    }
}

extension Response {
    /// The error of a server that is out of touch with its cluster. It closes an HTTP/1 connection,
    /// so that a TCP balancer can lead the client to another server. An HTTP/2 connection stays
    /// open, because agents choose their servers themselves.
    static func unavailable(_ reason: String) -> Response {
        var response = Response.text(500, reason)
        response.head.connection = .close
        return response
    }
}
