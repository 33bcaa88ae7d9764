import Bytes
import Commands
import ConsulACL
import ConsulProtocol
import StateMachine

/// The rights that calls about the agent's services and checks need. IDs are looked up as the
/// handlers do it.
enum AgentRequirements {
    static func readService(
        _ request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> Requirement {
        let id = request.suffixName
        return try service(id, access: .read, for: request, on: loop) {
            AgentHandler.notFound(service: id)
        }
    }

    static func readHealth(
        _ request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> Requirement {
        let id = request.suffixName
        return try service(id, access: .read, for: request, on: loop) {
            AgentHealth.notFound(id, for: request)
        }
    }

    static func writeService(
        _ request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> Requirement {
        let id = request.suffixName
        return try service(id, access: .write, for: request, on: loop) {
            .text(404, ErrorTexts.unknownService(id))
        }
    }

    static func registerService(
        _ body: ServiceBody,
        for request: Request,
        on loop: ConsulLoop
    ) -> Requirement {
        .right(AccessRight(.service, .write, on: body.name))
    }

    static func registerCheck(
        _ body: CheckBody,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> Requirement {
        let id = body.serviceID
        if id.bytes.isEmpty { return .right(AccessRight(.node, .write, on: loop.place.node)) }
        return try service(id, access: .write, for: request, on: loop) {
            AgentRegistration.notFound(service: id)
        }
    }

    static func writeCheck(
        _ request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> Requirement {
        let id = request.suffixName
        guard let check = try AgentPlacement.check(id, for: request, on: loop)?.definition,
            check.id != AgentHandler.ownCheck
        else {
            let response = Response.text(404, ErrorTexts.unknownCheck(id))
            return .missing(AccessRight(.node, .write), otherwise: .respond(response))
        }
        return .right(AccessRight(.write, toCheck: check))
    }

    private static func service(
        _ id: ByteString,
        access: AccessRight.Access,
        for request: Request,
        on loop: ConsulLoop,
        notFound: () -> Response
    ) throws(StateError) -> Requirement {
        guard let service = try AgentPlacement.service(id, for: request, on: loop) else {
            return .missing(AccessRight(.service, access), otherwise: .respond(notFound()))
        }
        return .right(AccessRight(.service, access, on: service.definition.name))
    }
}
