import Bytes
import Commands
import ConsulProtocol
import NIOCore
import Testing

@testable import LocalAgent

@Suite struct RouteTests {
    private var state = LocalState.sample()
    private let facts = AgentFacts(node: .own, limits: AgentLimits(), now: .after(0))

    private mutating func ask(
        _ method: String,
        _ target: String,
        _ body: String = ""
    ) throws -> AgentAction {
        let parts = target.split(separator: "?", maxSplits: 1).map { Array($0.utf8) }
        guard case .found(let route, let suffix) = AgentRoute.match(parts[0]) else {
            return .respond(.unrouted(404))
        }
        var request = AgentRequest(route: route, method: method, suffix: suffix)
        if parts.count > 1 {
            let query = parts[1]
            request.parameters = QueryParameters(query.rawSpan)
        }
        request.content = ByteBuffer(string: body)
        return AgentRoutes.perform(request, &state, facts)
    }

    private mutating func response(
        _ method: String,
        _ target: String,
        _ body: String = ""
    ) throws -> AgentResponse {
        switch try ask(method, target, body) {
        case .respond(let response), .store(_, let response): return response
        default:
            Issue.record("\(method) \(target) has no response yet")
            return .unrouted(404)
        }
    }

    private mutating func json(_ target: String) throws -> JSONValue {
        let response = try response("GET", target)
        return try JSONParser.parse(response.body.rawSpan, depthMax: 64)
    }

    @Test mutating func `a service is registered with its checks, found, and deregistered`() throws
    {
        let body = """
            {"name":"web","port":80,"address":"10.0.0.9","meta":{"a":"b"},
            "check":{"ttl":"10s"}}
            """
        let action = try ask("PUT", "/v1/agent/service/register", body)
        guard case .store(let changes, let registered) = action else {
            Issue.record("nothing was stored")
            return
        }
        #expect(registered.head.status == 200 && registered.body.isEmpty)
        #expect(changes.contains { $0.path == "services/web.json" && $0.isDurable })
        let service = try #require(try json("/v1/agent/services")["web"])
        #expect(service["TaggedAddresses"]?["lan_ipv4"]?["Port"]?.integer == 80)
        #expect(try json("/v1/agent/checks")["service:web"]?["Status"]?.text == "critical")
        #expect(try response("PUT", "/v1/agent/check/pass/service:web").head.status == 200)
        #expect(try response("GET", "/v1/agent/health/service/name/web").head.status == 200)
        #expect(try response("PUT", "/v1/agent/service/deregister/web").head.status == 200)
        #expect(try json("/v1/agent/services") == .object([]))
        #expect(try response("GET", "/v1/agent/health/service/name/web").head.status == 404)
    }

    @Test mutating func `a read waits while its hash is that of the service`() throws {
        _ = state.register(.named("web"), now: .after(0))
        let first = try response("GET", "/v1/agent/service/web")
        let hash = try #require(first.head.contentHash)
        let target = "/v1/agent/service/web?hash=\(hash)&wait=2s"
        guard case .wait("web", hash, 2_000) = try ask("GET", target) else {
            Issue.record("it does not wait")
            return
        }
        _ = state.register(.named("web", port: 81), now: .after(0))
        #expect(try response("GET", target).head.contentHash != hash)
    }

    @Test mutating func `maintenance is a critical check`() throws {
        _ = state.register(.named("web"), now: .after(0))
        let target = "/v1/agent/service/maintenance/web?enable=true&reason=moving"
        #expect(try response("PUT", target).head.status == 200)
        #expect(state.checks["_service_maintenance:web"]?.definition.notes == "moving")
        #expect(try response("GET", "/v1/agent/health/service/id/web").head.status == 503)
        #expect(try response("PUT", "/v1/agent/maintenance").head.status == 400)
        #expect(try response("PUT", "/v1/agent/maintenance?enable=x").head.status == 400)
    }

    @Test(arguments: [
        ("/v1/agent/service/register", "{", 400), ("/v1/agent/service/register", "{}", 400),
        ("/v1/agent/service/register", #"{"Name":"a","Check":{"TTL":"0s"}}"#, 400),
        ("/v1/agent/check/register", #"{"Name":"a","TTL":"1s","ServiceID":"none"}"#, 404),
        ("/v1/agent/check/register", #"{"Name":"a","Args":["sh"],"Interval":"1s"}"#, 500),
        ("/v1/agent/check/pass/none", "", 404), ("/v1/agent/service/deregister/", "", 500),
        ("/v1/agent/service/maintenance/none?enable=true", "", 404),
        ("/v1/agent/services", "", 405), ("/v1/agent/token/other", "{}", 404),
        ("/v1/agent/check/pass/c?ns=x", "", 400),
    ])
    func `invalid requests are refused`(_ target: String, _ body: String, _ status: Int) throws {
        var tests = RouteTests()
        #expect(try tests.response("PUT", target, body).head.status == status)
        #expect(tests.state.services.all.isEmpty && tests.state.checks.all.isEmpty)
    }

    @Test func `paths are matched as by a server`() {
        func match(_ path: String) -> AgentRoute.Match { AgentRoute.match(Array(path.utf8)) }
        #expect(match("/v1/agent/service/register") == .found(.serviceRegister, []))
        #expect(match("/v1/agent/service/a/b") == .found(.service, Array("a/b".utf8)))
        #expect(match("/v1/agent/service/deregister/x") == .found(.serviceDeregister, [120]))
        #expect(match("/v1/agent/service") == .needsSlash)
        #expect(match("/v1/agent/connect/ca/roots") == .none)
    }

    @Test mutating func `lists can be filtered`() throws {
        _ = state.register(.named("web"), now: .after(0))
        _ = state.register(.named("api", port: 81), now: .after(0))
        let found = try json("/v1/agent/services?filter=Port==81")
        #expect(found["api"] != nil && found["web"] == nil)
        #expect(try response("GET", "/v1/agent/services?filter=None==1").head.status == 500)
    }
}
