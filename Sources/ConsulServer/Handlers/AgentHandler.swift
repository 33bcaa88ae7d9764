import Bytes
import Commands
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
    static func step(_ request: Request, _ loop: ConsulLoop) -> HandlerAction {
        do throws(StateError) {
            return switch request.endpoint {
            case .agentSelf: .respond(try AgentIdentity.own(request, loop))
            case .agentVersion: .respond(AgentIdentity.version(request, loop))
            case .agentHost: .respond(AgentIdentity.host(request, loop))
            case .agentMembers: .respond(try AgentMembers.list(request, loop))
            // As in Consul's agent, any other format means JSON.
            case .agentMetrics:
                .collect(request.accept.wantsPrometheus(request.parameters) ? .prometheus : .json)
            case .agentReload: .reload
            case .agentServices: .respond(try services(request, loop))
            case .agentService: try service(request, loop)
            case .agentChecks: .respond(try checks(request, loop))
            case .agentHealthByID: .respond(try AgentHealth.byID(request, loop))
            case .agentHealthByName: .respond(try AgentHealth.byName(request, loop))
            case .agentServiceRegister: try AgentRegistration.service(request, loop)
            case .agentCheckRegister: try AgentRegistration.check(request, loop)
            case .agentServiceDeregister: try AgentRegistration.deregisterService(request, loop)
            case .agentCheckDeregister: try AgentRegistration.deregisterCheck(request, loop)
            case .agentServiceMaintenance: try AgentMaintenance.service(request, loop)
            case .agentMaintenance: try AgentMaintenance.node(request, loop)
            case .agentCheckPass: try AgentChecks.set(.passing, request, loop)
            case .agentCheckWarn: try AgentChecks.set(.warning, request, loop)
            case .agentCheckFail: try AgentChecks.set(.critical, request, loop)
            case .agentCheckUpdate: try AgentChecks.update(request, loop)
            default: .respond(.empty(404))
            }
        } catch {
            return .respond(.text(500, "\(error)"))
        }
    }

    /// The server's own service and check in the catalog.
    static let ownService: ByteString = "consul"
    static let ownCheck: ByteString = "serfHealth"

    static func nodeName(_ loop: ConsulLoop) -> ByteString { loop.place.node }

    static func localServices(_ loop: ConsulLoop) throws(StateError) -> [ServiceRecord] {
        let node = nodeName(loop)
        let all = try loop.replica.read { view throws(StateError) in try view.services(node: node) }
        return all.filter { $0.definition.id != ownService }
    }

    /// The checks of this server's node, without that of the server itself.
    static func localChecks(_ loop: ConsulLoop) throws(StateError) -> [CheckRecord] {
        let node = nodeName(loop)
        let all = try loop.replica.read { view throws(StateError) in try view.checks(node: node) }
        return all.filter { $0.definition.id != ownCheck }
    }

    static func checks(
        of services: [ByteString],
        on node: ByteString,
        _ loop: ConsulLoop
    ) throws(StateError) -> NodeChecks {
        try loop.replica.read { view throws(StateError) in
            try view.checks(node: node, services: services)
        }
    }

    static func filter(
        _ request: Request,
        _ schema: FilterSchema,
        _ loop: ConsulLoop
    ) throws(DecodeError) -> Filter? {
        let text = request.parameters.first("filter")
        return text.isEmpty ? nil : try Filter(text, schema: schema, limits: loop.limits)
    }

    private static func services(
        _ request: Request,
        _ loop: ConsulLoop
    ) throws(StateError) -> Response {
        let filter: Filter?
        do throws(DecodeError) {
            filter = try self.filter(request, Schemas.agentService, loop)
        } catch {
            return .text(500, error.text)
        }
        var json = JSONWriter()
        json.beginObject()
        for service in try localServices(loop) {
            var element = JSONWriter()
            element.agentService(
                service.definition,
                datacenter: ByteString(loop.settings.datacenter)
            )
            guard admits(filter, element.bytes) else { continue }
            json.name(escaping: service.definition.id)
            json.raw(element.bytes)
        }
        json.endObject()
        return .json(json.bytes)
    }

    private static func checks(
        _ request: Request,
        _ loop: ConsulLoop
    ) throws(StateError) -> Response {
        let filter: Filter?
        do throws(DecodeError) {
            filter = try self.filter(request, Schemas.check, loop)
        } catch {
            return .text(500, error.text)
        }
        var json = JSONWriter()
        json.beginObject()
        for check in try localChecks(loop) {
            var element = JSONWriter()
            element.localCheck(check)
            guard admits(filter, element.bytes) else { continue }
            json.name(escaping: check.definition.id)
            json.raw(element.bytes)
        }
        json.endObject()
        return .json(json.bytes)
    }

    static func admits(_ filter: Filter?, _ json: [UInt8]) -> Bool {
        guard let filter else { return true }
        guard let value = try? JSONParser.parse(json.rawSpan, depthMax: 64) else { return false }
        return filter.matches(value)
    }

    static func notFound(service id: ByteString) -> Response {
        .text(404, "unknown service ID: \(id)")
    }

    /// One service. `?hash=` waits until its contents change.
    private static func service(
        _ request: Request,
        _ loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        var options: ReadOptions
        do throws(DecodeError) {
            options = try ReadOptions(waiting: request.parameters, limits: loop.limits)
        } catch {
            return .respond(.text(400, error.text))
        }
        let id = request.suffixName
        let node = try AgentPlacement.service(id, request, loop)?.node ?? nodeName(loop)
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
