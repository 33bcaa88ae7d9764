import Bytes
import Commands
import ConsulACL
import ConsulProtocol
import Replica
import StateMachine

/// /v1/catalog/
enum CatalogHandler {
    // MARK: Writes

    static func decodeRegistration(
        _ request: Request,
        on loop: ConsulLoop
    ) throws(Response) -> RegisterBody {
        let body = try request.decodeBody(on: loop, with: RegisterBody.init(json:))
        try requireOwnDatacenter(body.datacenter, on: loop)
        if let error = body.validationError { throw Response.text(500, error) }
        return body
    }

    /// The right to each part: the service and the one that it replaces, the node if it changes,
    /// and each check's service or node.
    static func registrationRequirement(
        _ body: RegisterBody,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> Requirement {
        let node = body.node.name
        let nodeRight = AccessRight(.node, .write, on: node)
        let rights = try loop.replica.read { view throws(StateError) -> [AccessRight] in
            var rights: [AccessRight] = []
            let service = body.service?.definition()
            if let service {
                let old = try view.service(node: node, id: service.id)?.definition ?? service
                rights = [service, old].map { AccessRight(.service, .write, on: $0.name) }
            }
            let stored = try view.node(node)?.definition
            var given = body.node
            given.datacenter = ByteString(loop.settings.datacenter)
            if stored == nil || !body.skipNodeUpdate && stored != given { rights.append(nodeRight) }
            for check in body.checks where check.serviceID != service?.id {
                let owner = try view.service(node: node, id: check.serviceID)?.definition.name
                rights.append(owner.map { AccessRight(.service, .write, on: $0) } ?? nodeRight)
            }
            return rights
        }
        return .right(rights.first { !request.allows($0) } ?? rights.first ?? nodeRight)
    }

    static func register(
        _ body: RegisterBody,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        var node = body.node
        node.datacenter = ByteString(loop.settings.datacenter)
        let command = Register(
            node: node,
            skipNodeUpdate: body.skipNodeUpdate,
            service: body.service?.definition(),
            checks: body.checks.map { check in
                var check = check.catalogCheck()
                check.node = node.name
                return check
            }
        )
        if let claim = NodeClaim(of: request, to: node.name) {
            guard claim.id == node.id else {
                return .respond(.text(400, "?node-id= differs from the body's ID"))
            }
            return try claim.register(command, for: request, on: loop)
        }
        return .propose([command.encode(request.definitionHeader(loop))], .catalogWrite)
    }

    static func decodeDeregistration(
        _ request: Request,
        on loop: ConsulLoop
    ) throws(Response) -> DeregisterBody {
        let body = try request.decodeBody(on: loop, with: DeregisterBody.init(json:))
        try requireOwnDatacenter(body.datacenter, on: loop)
        if body.node.bytes.isEmpty { throw Response.text(500, "Must provide node") }
        return body
    }

    static func deregistrationRequirement(
        _ body: DeregisterBody,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> Requirement {
        let nodeRight = AccessRight(.node, .write, on: body.node)
        return try loop.replica.read { view throws(StateError) -> Requirement in
            if !body.serviceID.bytes.isEmpty {
                guard let service = try view.service(node: body.node, id: body.serviceID) else {
                    let response = Response.text(500, "Unknown service ID '\(body.serviceID)'")
                    return .missing(nodeRight, otherwise: .respond(response))
                }
                return .right(AccessRight(.service, .write, on: service.definition.name))
            }
            if body.checkID.bytes.isEmpty { return .right(nodeRight) }
            guard let check = try view.check(node: body.node, id: body.checkID)?.definition else {
                let response = Response.text(500, "Unknown check ID '\(body.checkID)'")
                return .missing(nodeRight, otherwise: .respond(response))
            }
            let isOfNode = check.serviceID.bytes.isEmpty
            return .right(isOfNode ? nodeRight : AccessRight(.write, toCheck: check))
        }
    }

    static func deregister(
        _ body: DeregisterBody,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        let command = Deregister(
            node: body.node,
            serviceID: body.serviceID,
            checkID: body.checkID
        )
        if let claim = NodeClaim(of: request, to: body.node) {
            return try claim.deregister(command, for: request, on: loop)
        }
        return .propose([command.encode(request.commandHeader)], .catalogWrite)
    }

    private static func requireOwnDatacenter(
        _ name: ByteString,
        on loop: ConsulLoop
    ) throws(Response) {
        if name.bytes.isEmpty || name == ByteString(loop.settings.datacenter) { return }
        throw Response.text(500, "No path to datacenter")
    }

    // MARK: Reads

    static func datacenters(_ request: Request, on loop: ConsulLoop) -> Response {
        let options: ReadOptions
        do throws(DecodeError) {
            options = try ReadOptions(now: request.parameters, cacheControl: request.cacheControl)
        } catch {
            return .text(400, error.text)
        }
        var json = JSONWriter()
        json.beginArray()
        json.string(loop.settings.datacenter)
        json.endArray()
        var response = Response.json(json.bytes)
        response.head.isCacheMiss = options.isCached
        return response
    }

    static func nodes(_ request: Request, on loop: ConsulLoop) throws(Response) -> QueryRequest {
        let subject = StateQuery.Subject.nodes(QueryRequest.selection(request))
        return try .decode(request, on: loop, subject: subject, filter: Schemas.node)
    }

    /// As in Consul since 1.14, instances that the filter excludes add no tags.
    static func services(_ request: Request, on loop: ConsulLoop) throws(Response) -> QueryRequest {
        let subject = StateQuery.Subject.services(QueryRequest.selection(request))
        return try .decode(request, on: loop, subject: subject, filter: Schemas.catalogService)
    }

    static func service(_ request: Request, on loop: ConsulLoop) throws(Response) -> QueryRequest {
        let name = try request.requiredSuffix("service name")
        let subject = StateQuery.Subject.serviceInstances(name, QueryRequest.selection(request))
        return try .decode(request, on: loop, subject: subject, filter: Schemas.catalogService)
    }

    static func node(_ request: Request, on loop: ConsulLoop) throws(Response) -> QueryRequest {
        let name = try request.requiredSuffix("node name")
        return try .decode(request, on: loop, subject: .node(name), filter: Schemas.service)
    }

    static func nodeServices(
        _ request: Request,
        on loop: ConsulLoop
    ) throws(Response) -> QueryRequest {
        let name = try request.requiredSuffix("node name")
        return try .decode(request, on: loop, subject: .nodeServices(name), filter: Schemas.service)
    }
}
