import Bytes
import Commands
import ConsulProtocol
import StateMachine

/// Responses about the agent's services and checks to a client without rights. A service or check
/// that does not exist is reported before a missing right.
///
/// IDs are looked up as the handlers do it. Of a handler's response only the refusal of an invalid
/// request is passed on, so a lookup that finds nothing shows nothing.
enum AgentDenial {
    static func step(_ request: Request, _ loop: ConsulLoop) throws(StateError) -> HandlerAction {
        switch request.endpoint {
        case .agentServiceRegister: return try serviceRegistration(request, loop)
        case .agentCheckRegister: return try checkRegistration(request, loop)
        case .agentService, .agentHealthByID: return try read(request, loop)
        case .agentHealthByName:
            if request.suffix.isEmpty { return Dispatch.permitted(request, on: loop) }
            return refused(request, lacks: (.service, .read), on: request.suffixName)
        case .agentServiceDeregister, .agentServiceMaintenance:
            let step = Dispatch.permitted(request, on: loop)
            if step.isInvalid || request.suffix.isEmpty { return step }
            guard let name = try service(request.suffixName, request, loop) else {
                return .respond(.text(404, ErrorTexts.unknownService(request.suffixName)))
            }
            return refused(request, lacks: (.service, .write), on: name)
        default: return try check(request, loop)
        }
    }

    private static func refused(
        _ request: Request,
        lacks right: (AccessRight.Resource, AccessRight.Access),
        on resource: ByteString
    ) -> HandlerAction {
        TokenGate.refused(request, lacks: AccessRight(right.0, right.1, on: resource))
    }

    /// The name of the service that a call with this ID means.
    private static func service(
        _ id: ByteString,
        _ request: Request,
        _ loop: ConsulLoop
    ) throws(StateError) -> ByteString? {
        try AgentPlacement.service(id, request, loop)?.definition.name
    }

    private static func read(
        _ request: Request,
        _ loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        let id = request.suffixName
        if let name = try service(id, request, loop) {
            return refused(request, lacks: (.service, .read), on: name)
        }
        if request.endpoint == .agentHealthByID {
            return .respond(AgentHealth.notFound(id, request))
        }
        let step = Dispatch.permitted(request, on: loop)
        return step.isInvalid ? step : .respond(AgentHandler.notFound(service: id))
    }

    private static func serviceRegistration(
        _ request: Request,
        _ loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        let step = try AgentRegistration.service(request, loop)
        if step.isInvalid { return step }
        do throws(DecodeError) {
            let body = try ServiceBody(json: request.json(loop.limits), form: .agent)
            return refused(request, lacks: (.service, .write), on: body.name)
        } catch {
            return .respond(.text(400, error.text))
        }
    }

    private static func checkRegistration(
        _ request: Request,
        _ loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        let step = try AgentRegistration.check(request, loop)
        if step.isInvalid { return step }
        let id: ByteString
        do throws(DecodeError) {
            id = try CheckBody(json: request.json(loop.limits), form: .agent).serviceID
        } catch {
            return .respond(.text(400, error.text))
        }
        if id.bytes.isEmpty {
            return refused(request, lacks: (.node, .write), on: AgentHandler.nodeName(loop))
        }
        guard let name = try service(id, request, loop) else {
            return .respond(.text(404, "ServiceID \(Strconv.quoted(id.text)) does not exist"))
        }
        return refused(request, lacks: (.service, .write), on: name)
    }

    private static func check(_ request: Request, _ loop: ConsulLoop) throws(StateError)
        -> HandlerAction
    {
        let id = request.suffixName
        guard let check = try AgentPlacement.check(id, request, loop)?.definition,
            check.id != AgentHandler.ownCheck
        else { return .respond(.text(404, ErrorTexts.unknownCheck(id))) }
        if check.serviceID.bytes.isEmpty {
            return refused(request, lacks: (.node, .write), on: check.node)
        }
        return refused(request, lacks: (.service, .write), on: check.serviceName)
    }
}

extension HandlerAction {
    fileprivate var isInvalid: Bool {
        if case .respond(let response) = self { response.head.status == 400 } else { false }
    }
}
