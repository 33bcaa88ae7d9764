import Bytes
import Commands
import ConsulACL
import ConsulProtocol
import Replica
import StateMachine

/// /v1/agent/: services and checks of this node's programs.
///
/// Consul's agent keeps them in files and copies them to the catalog. Here the catalog's entries of
/// this node are the only copy, so nothing has to be synchronized. The server's own service and
/// check are not listed. A call for one ID can also mean what another server's node has, see
/// `AgentPlacement`.
enum AgentHandler {
    /// The server's own service and check in the catalog.
    static let ownService: ByteString = "consul"
    static let ownCheck: ByteString = "serfHealth"

    static func metrics(_ request: Request, on loop: ConsulLoop) -> HandlerAction {
        .collect(request.accept.wantsPrometheus(request.parameters) ? .prometheus : .json)
    }

    static func reload(_ request: Request, on loop: ConsulLoop) -> HandlerAction { .reload }

    static func localServices(_ loop: ConsulLoop) throws(StateError) -> [ServiceRecord] {
        let node = loop.place.node
        let all = try loop.replica.read { view throws(StateError) in try view.services(node: node) }
        return all.filter { $0.definition.id != ownService }
    }

    /// The checks of this server's node, without that of the server itself.
    static func localChecks(_ loop: ConsulLoop) throws(StateError) -> [CheckRecord] {
        let node = loop.place.node
        let all = try loop.replica.read { view throws(StateError) in try view.checks(node: node) }
        return all.filter { $0.definition.id != ownCheck }
    }

    static func nodeChecks(
        of services: [ByteString],
        node: ByteString,
        on loop: ConsulLoop
    ) throws(StateError) -> NodeChecks {
        try loop.replica.read { view throws(StateError) in
            try view.checks(node: node, services: services)
        }
    }

    static func decodeFilter(
        _ request: Request,
        schema: FilterSchema,
        on loop: ConsulLoop
    ) throws(Response) -> Filter? {
        let text = request.parameters.first("filter")
        if text.isEmpty { return nil }
        do throws(DecodeError) {
            return try Filter(text, schema: schema, limits: loop.limits)
        } catch {
            throw Response.text(500, error.text)
        }
    }

    static func decodeServiceFilter(
        _ request: Request,
        on loop: ConsulLoop
    ) throws(Response) -> Filter? {
        try decodeFilter(request, schema: Schemas.agentService, on: loop)
    }

    static func services(
        _ filter: Filter?,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        var json = JSONWriter()
        var hasHidden = false
        json.beginObject()
        for service in try localServices(loop).map(\.definition) {
            var element = JSONWriter()
            element.agentService(service, datacenter: ByteString(loop.settings.datacenter))
            guard admits(filter, json: element.bytes) else { continue }
            guard request.allows(AccessRight(.service, .read, on: service.name)) else {
                hasHidden = true
                continue
            }
            json.name(escaping: service.id)
            json.raw(element.bytes)
        }
        json.endObject()
        return list(json.bytes, hasHidden: hasHidden, for: request)
    }

    static func decodeCheckFilter(
        _ request: Request,
        on loop: ConsulLoop
    ) throws(Response) -> Filter? {
        try decodeFilter(request, schema: Schemas.check, on: loop)
    }

    static func checks(
        _ filter: Filter?,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        var json = JSONWriter()
        var hasHidden = false
        json.beginObject()
        for check in try localChecks(loop) {
            var element = JSONWriter()
            element.localCheck(check)
            guard admits(filter, json: element.bytes) else { continue }
            guard request.allows(AccessRight(.read, toCheck: check.definition)) else {
                hasHidden = true
                continue
            }
            json.name(escaping: check.definition.id)
            json.raw(element.bytes)
        }
        json.endObject()
        return list(json.bytes, hasHidden: hasHidden, for: request)
    }

    /// - Parameter hasHidden: whether rows that the client may not read were left out.
    static func list(_ json: [UInt8], hasHidden: Bool, for request: Request) -> HandlerAction {
        var response = Response.json(json)
        response.head.isFiltered = hasHidden && request.reportsFiltering
        return .respond(response)
    }

    static func admits(_ filter: Filter?, json: [UInt8]) -> Bool {
        guard let filter else { return true }
        guard let value = try? JSONParser.parse(json.rawSpan, depthMax: 64) else { return false }
        return filter.matches(value)
    }

    static func notFound(service id: ByteString) -> Response {
        .text(404, "unknown service ID: \(id)")
    }

    static func decodeWait(
        _ request: Request,
        on loop: ConsulLoop
    ) throws(Response) -> ReadOptions {
        do throws(DecodeError) {
            return try ReadOptions(waiting: request.parameters, limits: loop.limits)
        } catch {
            throw Response.text(400, error.text)
        }
    }

    /// One service. `?hash=` waits until its contents change.
    static func service(
        _ options: ReadOptions,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        var options = options
        let id = request.suffixName
        let node = try AgentPlacement.service(id, for: request, on: loop)?.node ?? loop.place.node
        let query = StateQuery(subject: .agentService(node: node, id: id))
        options.index = 0
        let wanted = request.parameters.isEmpty ? "" : request.parameters.first("hash")
        if !wanted.isEmpty {
            let evaluation = Evaluator.evaluate(query, on: loop)
            if evaluation.response.head.contentHash == wanted { options.index = evaluation.index }
        }
        return .ask(query, options)
    }
}
