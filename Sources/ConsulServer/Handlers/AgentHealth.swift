import Bytes
import Commands
import ConsulProtocol
import Replica
import StateMachine

/// /v1/agent/health/service/: the worst status of a service's and its node's checks, also as the
/// HTTP status.
enum AgentHealth {
    /// Ordered by severity.
    private enum Status: Int, Comparable {
        case passing
        case warning
        case critical
        case maintenance

        static func < (left: Status, right: Status) -> Bool { left.rawValue < right.rawValue }

        var name: String { "\(self)" }

        var code: Int {
            switch self {
            case .passing: 200
            case .warning: 429
            case .critical, .maintenance: 503
            }
        }
    }

    static func byID(_ request: Request, on loop: ConsulLoop) throws(StateError) -> Response {
        let id = request.suffixName
        guard let found = try AgentPlacement.service(id, for: request, on: loop) else {
            return notFound(id, for: request)
        }
        var json = JSONWriter()
        let checks = try AgentHandler.nodeChecks(of: [id], node: found.node, on: loop)
        let status = write(found, checks: checks, on: loop, to: &json)
        return response(json.bytes, status: status.code, reason: status.name, for: request)
    }

    /// In text format the reason is a JSON string, as in Consul.
    static func notFound(_ id: ByteString, for request: Request) -> Response {
        if id.bytes.isEmpty { return .text(500, "Bad request: Missing serviceID") }
        let reason = "ServiceId \(id) not found"
        var json = JSONWriter()
        if request.accept.wantsText(request.parameters) {
            json.string(reason)
        } else {
            json.beginObject()
            json.member("AggregatedStatus", "critical" as ByteString)
            json.name("Service")
            json.null()
            json.name("Checks")
            json.null()
            json.endObject()
        }
        var response = Response.json(json.bytes)
        response.head.status = 404
        response.head.extra = .reason(reason)
        return response
    }

    static func decodeName(_ request: Request, on loop: ConsulLoop) throws(Response) -> ByteString {
        if request.suffix.isEmpty { throw Response.text(500, "Bad request: Missing service Name") }
        return request.suffixName
    }

    static func byName(
        _ name: ByteString,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        let services = try AgentHandler.localServices(loop).filter { $0.definition.name == name }
        let ids = services.map(\.definition.id)
        let checks = try AgentHandler.nodeChecks(of: ids, node: loop.place.node, on: loop)
        var worst = Status.passing
        var json = JSONWriter()
        json.beginArray()
        for service in services {
            worst = max(worst, write(service, checks: checks, on: loop, to: &json))
            guard json.bytes.count <= loop.limits.responseBytesMax else {
                return .respond(.text(500, ErrorTexts.tooLarge(json.bytes.count, loop.limits)))
            }
        }
        json.endArray()
        if services.isEmpty {
            let reason = "ServiceName \(name) Not Found"
            return .respond(response(json.bytes, status: 404, reason: reason, for: request))
        }
        return .respond(response(json.bytes, status: worst.code, reason: worst.name, for: request))
    }

    private static func response(
        _ json: [UInt8],
        status code: Int,
        reason: String,
        for request: Request
    ) -> Response {
        var response: Response
        if request.accept.wantsText(request.parameters) {
            response = Response(
                head: ResponseHead(status: code, content: .text),
                body: Array(reason.utf8)
            )
        } else {
            response = .json(json)
            response.head.status = code
        }
        response.head.extra = .reason(reason)
        return response
    }

    private static func write(
        _ service: ServiceRecord,
        checks all: NodeChecks,
        on loop: ConsulLoop,
        to json: inout JSONWriter
    ) -> Status {
        let id = service.definition.id
        // The catalog compares IDs without regard to case, the agent does not.
        let checks = all.concerning(service: id).filter { record in
            let check = record.definition
            return check.id != AgentHandler.ownCheck
                && (check.serviceID.bytes.isEmpty || check.serviceID == id)
        }
        let status = checks.map { self.status($0.definition) }.max() ?? .passing
        json.beginObject()
        json.member("AggregatedStatus", ByteString(status.name))
        json.name("Service")
        json.agentService(
            service.definition,
            datacenter: ByteString(loop.settings.datacenter)
        )
        json.name("Checks")
        json.beginArray()
        for check in checks { json.aggregatedCheck(check) }
        json.endArray()
        json.endObject()
        return status
    }

    private static func status(_ check: CheckDefinition) -> Status {
        if check.id == AgentMaintenance.nodeCheck { return .maintenance }
        if check.id.text.hasPrefix(AgentMaintenance.servicePrefix) { return .maintenance }
        switch check.status {
        case .passing: return .passing
        case .warning: return .warning
        default: return .critical
        }
    }
}
