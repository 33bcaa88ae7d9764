import Bytes
import Commands
import ConsulProtocol
import NIOCore
import ServerMetrics

/// A request that the agent answers itself.
struct AgentRequest {
    var route: AgentRoute
    var method = "GET"
    /// The path after the route: a name or an ID.
    var suffix: [UInt8] = []
    var parameters = QueryParameters()
    var accept = AcceptedFormats()
    var content = ByteBuffer()
    /// The secret that the client showed; "": none.
    var token: ByteString = ""

    var name: ByteString { ByteString(suffix) }

    /// Errors are worded as in Go.
    func json(_ limits: ConsulLimits) throws(DecodeError) -> JSONValue {
        guard content.readableBytes > 0 else { throw DecodeError("EOF") }
        return try JSONParser.parse(content.readableBytesSpan, depthMax: limits.jsonDepthMax)
    }
}

/// A complete response of the agent.
struct AgentResponse: Equatable {
    var head: ResponseHead
    var body: [UInt8] = []

    static func json(_ body: [UInt8], status: Int = 200) -> AgentResponse {
        AgentResponse(head: ResponseHead(status: status, content: .json), body: body)
    }

    /// Text whose type Go guesses.
    static func text(_ status: Int, _ text: String) -> AgentResponse {
        AgentResponse(
            head: ResponseHead(status: status, content: .guessedText),
            body: Array(text.utf8)
        )
    }

    static func empty(_ status: Int) -> AgentResponse {
        AgentResponse(head: ResponseHead(status: status))
    }

    /// A response of the router, which reaches no handler.
    static func unrouted(_ status: Int) -> AgentResponse {
        var response = empty(status)
        response.head.varies = false
        return response
    }
}

/// What a route decided, for the connection to perform.
enum AgentAction {
    case respond(AgentResponse)
    /// The state has changed: respond when the files are written.
    case store([FileChange], AgentResponse)
    /// Respond when the service's content differs from `hash`, or after this time.
    case wait(service: ByteString, hash: String, milliseconds: Int64)
    /// Use this server too.
    case join(HostPort)
    /// Remove the node from the catalog, and end.
    case leave
    /// Read the configuration again.
    case reload
    case setToken(ByteString, isAgents: Bool)
}

/// What the routes know beside the local state.
struct AgentFacts {
    /// This node's entry in the catalog.
    var node: NodeDefinition
    var limits: AgentLimits
    var now: Moment
    var httpPort = 8_500
    var enablesScripts = false
    /// For parsing addresses of servers.
    var serverPort = ServerAddresses.plainPort
    var servers: [HostPort] = []
    /// When the metrics began; milliseconds since 1970.
    var began: Int64 = 0
    /// Only for the route of metrics.
    var metrics: [Metric] = []

    static let version = ConsulVersion.reported
}
