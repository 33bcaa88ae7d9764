import Bytes
import ConsulProtocol

/// Who answers a client's request.
enum Destination {
    case server
    case agent(AgentRequest)
    /// The router, for a path that is not complete.
    case router(AgentResponse)

    private static let word = Array("agent".utf8)
    private static let escape = Array("%".utf8)

    init(of request: ClientRequest) {
        let head = request.head
        // Most requests are for servers, and need no parsing here.
        guard
            head.target.rawSpan.contains(Self.word.rawSpan)
                || head.target.rawSpan.contains(Self.escape.rawSpan),
            case .path(let path, let query) = RequestTarget.parse(head.target.rawSpan),
            AgentRoute.isBelow(path)
        else {
            self = .server
            return
        }
        switch AgentRoute.match(path) {
        case .found(let route, _) where route.isPassedOn: self = .server
        case .found(let route, let suffix):
            var own = AgentRequest(route: route, method: head.method, suffix: suffix)
            own.parameters = QueryParameters(query.rawSpan)
            own.accept = head.accept
            own.content = request.content
            let named = own.parameters.first("token")
            own.token = ByteString(named.isEmpty ? head.token : named)
            self = .agent(own)
        case .needsSlash:
            let location = RequestTarget.location(path + [UInt8(ascii: "/")], query.rawSpan)
            self = .router(Self.moved(to: location, method: head.method))
        case .none:
            var response = AgentResponse.text(404, ErrorTexts.unknownPath(isOfAPI: true))
            response.head.varies = false
            self = .router(response)
        }
    }

    private static func moved(to location: String, method: String) -> AgentResponse {
        var response = AgentResponse.unrouted(301)
        response.head.extra = .location(location)
        if method == "GET" || method == "HEAD" { response.head.content = .html }
        if method == "GET" { response.body = Array(RequestTarget.movedBody(location).utf8) }
        return response
    }
}
