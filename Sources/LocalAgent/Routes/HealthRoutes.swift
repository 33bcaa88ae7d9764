import Bytes
import Commands
import ConsulProtocol

/// /v1/agent/health/service/: the worst status of a service's and its node's checks, also as the
/// HTTP status.
enum HealthRoutes {
    /// Ordered by severity.
    private enum Status: Int, Comparable {
        case passing
        case warning
        case critical
        case maintenance

        static func < (left: Status, right: Status) -> Bool { left.rawValue < right.rawValue }

        init(_ check: CheckDefinition) {
            let isMaintenance =
                check.id == MaintenanceRoutes.nodeCheck
                || check.id.text.hasPrefix(MaintenanceRoutes.servicePrefix)
            switch check.status {
            case _ where isMaintenance: self = .maintenance
            case .passing: self = .passing
            case .warning: self = .warning
            default: self = .critical
            }
        }

        var code: Int {
            switch self {
            case .passing: 200
            case .warning: 429
            case .critical, .maintenance: 503
            }
        }
    }

    static func byID(
        _ request: AgentRequest,
        _ state: LocalState,
        _ facts: AgentFacts
    ) -> AgentResponse {
        if request.suffix.isEmpty { return .text(500, "Bad request: Missing serviceID") }
        guard let service = state.services[request.name] else { return notFound(request) }
        var json = JSONWriter()
        let status = write(service.definition, state, facts, &json)
        return respond(json.bytes, status.code, "\(status)", request)
    }

    /// In text format the reason is a JSON string, as in Consul.
    private static func notFound(_ request: AgentRequest) -> AgentResponse {
        let reason = "ServiceId \(request.name) not found"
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
        var response = AgentResponse.json(json.bytes, status: 404)
        response.head.extra = .reason(reason)
        return response
    }

    static func byName(
        _ request: AgentRequest,
        _ state: LocalState,
        _ facts: AgentFacts
    ) -> AgentResponse {
        if request.suffix.isEmpty { return .text(500, "Bad request: Missing service Name") }
        let services = state.sortedServices.filter { $0.definition.name == request.name }
        var worst = Status.passing
        var json = JSONWriter()
        json.beginArray()
        for service in services {
            worst = max(worst, write(service.definition, state, facts, &json))
            // Each service repeats the node's checks.
            guard json.bytes.count <= facts.limits.http.responseBytesMax else {
                return .text(500, ErrorTexts.tooLarge(json.bytes.count, facts.limits.http))
            }
        }
        json.endArray()
        if services.isEmpty {
            return respond(json.bytes, 404, "ServiceName \(request.name) Not Found", request)
        }
        return respond(json.bytes, worst.code, "\(worst)", request)
    }

    private static func respond(
        _ json: [UInt8],
        _ code: Int,
        _ reason: String,
        _ request: AgentRequest
    ) -> AgentResponse {
        var response = AgentResponse.json(json, status: code)
        if request.accept.wantsText(request.parameters) {
            response.head.content = .text
            response.body = Array(reason.utf8)
        }
        response.head.extra = .reason(reason)
        return response
    }

    private static func write(
        _ service: ServiceDefinition,
        _ state: LocalState,
        _ facts: AgentFacts,
        _ json: inout JSONWriter
    ) -> Status {
        let checks = state.checks.concerning(service: service.id).map(\.definition)
        let status = checks.map { Status($0) }.max() ?? .passing
        json.beginObject()
        json.member("AggregatedStatus", ByteString("\(status)"))
        json.name("Service")
        json.agentService(service, datacenter: facts.node.datacenter)
        json.name("Checks")
        json.beginArray()
        for check in checks {
            json.aggregatedCheck(
                CheckRecord(definition: check, createIndex: 0, modifyIndex: 0)
            )
        }
        json.endArray()
        json.endObject()
        return status
    }
}
