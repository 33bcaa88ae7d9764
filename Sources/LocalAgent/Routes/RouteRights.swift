import Bytes
import Commands
import ConsulACL
import ConsulProtocol

/// What a client whose token has no rights is told. The servers' words name the token, and the
/// right that `TokenRights` asked about; the route's own right takes its place.
enum RouteRights {
    static func refusal(
        of request: AgentRequest,
        _ serversText: String,
        _ state: LocalState
    ) -> AgentResponse {
        guard let accessor = ErrorTexts.deniedAccessor(in: serversText) else {
            return .text(403, serversText)
        }
        guard request.route == .services || request.route == .checks else {
            let text = ErrorTexts.denied(accessor, lacks: right(for: request, state))
            return .text(403, text)
        }
        var response = AgentResponse.json(Array("{}".utf8))
        // As in Consul, a client without a token does not learn that there is more.
        let isEmpty =
            request.route == .services ? state.services.all.isEmpty : state.checks.all.isEmpty
        response.head.isFiltered = !isEmpty && accessor != TokenDefinition.anonymous
        return response
    }

    private static func right(for request: AgentRequest, _ state: LocalState) -> AccessRight {
        func service(_ id: ByteString) -> ByteString { state.services[id]?.definition.name ?? id }
        func check(of id: ByteString) -> AccessRight {
            id.bytes.isEmpty
                ? AccessRight(.node, .write, on: state.node)
                : AccessRight(.service, .write, on: service(id))
        }
        switch request.route {
        case .serviceRegister:
            let body = try? ServiceBody(json: request.json(state.limits.http), form: .agent)
            return AccessRight(.service, .write, on: body?.name ?? "")
        case .checkRegister:
            let body = try? CheckBody(json: request.json(state.limits.http), form: .agent)
            return check(of: body?.serviceID ?? "")
        case .serviceDeregister, .serviceMaintenance:
            return AccessRight(.service, .write, on: service(request.name))
        case .checkDeregister, .checkPass, .checkWarn, .checkFail, .checkUpdate:
            return check(of: state.checks[request.name]?.definition.serviceID ?? "")
        case .service, .healthByID: return AccessRight(.service, .read, on: service(request.name))
        case .healthByName: return AccessRight(.service, .read, on: request.name)
        case .maintenance: return AccessRight(.node, .write, on: state.node)
        case .reload, .leave, .join, .token: return AccessRight(.agent, .write, on: state.node)
        case .host: return AccessRight(.operator, .read)
        case .identity, .version, .metrics, .members, .forceLeave, .services, .checks:
            return AccessRight(.agent, .read, on: state.node)
        }
    }
}
