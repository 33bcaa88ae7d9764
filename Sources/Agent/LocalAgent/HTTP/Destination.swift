import AgentAPI
import Bytes
import ConsulProtocol
import HTTP

/// Who answers a client's request.
enum Destination {
    case server
    /// - Parameter token: the secret that the client showed; "": none.
    case agent(AgentRequest, token: ByteString)
    /// The router, for a request that reaches no route.
    case router(Response)

    private static let word = Array("agent".utf8)
    /// Servers answer for the mesh that is off.
    private static let meshPath = Array("/v1/agent/connect/".utf8)
    private static let eventWord = Array("event".utf8)
    private static let escape = Array("%".utf8)

    /// - Parameter isUnanswered: whether the servers have failed to answer it.
    init(of request: ClientRequest, isUnanswered: Bool = false) {
        let head = request.head
        // Most requests are for servers, and need no parsing here.
        guard
            head.target.rawSpan.contains(Self.word.rawSpan)
                || head.target.rawSpan.contains(Self.eventWord.rawSpan)
                || head.target.rawSpan.contains(Self.escape.rawSpan),
            case .path(let path, let query) = RequestTarget.parse(head.target.rawSpan),
            AgentRoute.covers(path), !path.starts(with: Self.meshPath)
        else {
            self = .server
            return
        }
        switch AgentRoute.match(path) {
        case .found(let route, _)
        where !route.isServedByAgents && !(isUnanswered && route == .members):
            self = .server
        case .found(let route, let suffix):
            let own = AgentRequest(
                route: route,
                suffix: ByteString(suffix),
                parameters: QueryParameters(query.rawSpan),
                accept: head.accept
            )
            let named = own.parameters.first("token")
            let token = ByteString(named.isEmpty ? head.token : named)
            self = own.refusal(method: head.method).map { .router($0) } ?? .agent(own, token: token)
        case .needsSlash:
            let location = RequestTarget.location(path + [UInt8(ascii: "/")], query.rawSpan)
            self = .router(Self.moved(to: location, method: head.method))
        case .none:
            var response = Response.text(404, ErrorTexts.unknownPath(isOfAPI: true))
            response.head.varies = false
            self = .router(response)
        }
    }

    private static func moved(to location: String, method: String) -> Response {
        var response = Response.unrouted(301)
        response.head.extra = .location(location)
        if method == "GET" || method == "HEAD" { response.head.content = .html }
        if method == "GET" { response.body = Array(RequestTarget.movedBody(location).utf8) }
        return response
    }
}
