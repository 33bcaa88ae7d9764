import Bytes
import Commands
import ConsulProtocol
import ServerMetrics

/// Answers the agent's own routes from the local state, in the words of Consul.
enum AgentRoutes {
    static func perform(
        _ request: AgentRequest,
        _ state: inout LocalState,
        _ facts: AgentFacts
    ) -> AgentAction {
        if let refusal = refusal(request) { return .respond(refusal) }
        switch request.route {
        case .identity: return .respond(IdentityRoutes.identity(state, facts))
        case .version: return .respond(IdentityRoutes.version())
        case .host: return .respond(IdentityRoutes.host(facts))
        case .metrics: return .respond(IdentityRoutes.metrics(request, facts))
        case .services: return .respond(services(request, state, facts))
        case .checks: return .respond(checks(request, state, facts))
        case .service: return service(request, state, facts)
        case .healthByID: return .respond(HealthRoutes.byID(request, state, facts))
        case .healthByName: return .respond(HealthRoutes.byName(request, state, facts))
        case .serviceRegister: return RegistrationRoutes.service(request, &state, facts)
        case .checkRegister: return RegistrationRoutes.check(request, &state, facts)
        case .serviceDeregister: return RegistrationRoutes.deregisterService(request, &state, facts)
        case .checkDeregister: return RegistrationRoutes.deregisterCheck(request, &state, facts)
        case .serviceMaintenance: return MaintenanceRoutes.service(request, &state, facts)
        case .maintenance: return MaintenanceRoutes.node(request, &state, facts)
        case .checkPass: return renew(.passing, request, &state, facts)
        case .checkWarn: return renew(.warning, request, &state, facts)
        case .checkFail: return renew(.critical, request, &state, facts)
        case .checkUpdate: return update(request, &state, facts)
        case .reload: return .reload
        case .leave: return .leave
        case .join: return join(request, facts)
        case .token: return token(request, facts)
        case .members, .forceLeave: return .respond(.unrouted(404))
        }
    }

    /// Checks common to all routes.
    private static func refusal(_ request: AgentRequest) -> AgentResponse? {
        guard request.method == request.route.method else {
            var response =
                request.method == "OPTIONS"
                ? AgentResponse.empty(200)
                : .text(405, "method \(request.method) not allowed")
            response.head.extra = .allow("OPTIONS,\(request.route.method)")
            return response
        }
        if request.parameters.isMalformed { return .empty(500) }
        for (name, feature) in [("ns", "Namespaces"), ("partition", "Partitions")]
        where !request.parameters.first(name).isEmpty {
            return .text(
                400,
                "Bad request: Invalid query parameter: \"\(name)\" - "
                    + "\(feature) are a Consul Enterprise feature"
            )
        }
        return nil
    }

    // MARK: Lists

    private static func services(
        _ request: AgentRequest,
        _ state: LocalState,
        _ facts: AgentFacts
    ) -> AgentResponse {
        let elements = state.sortedServices.map { service in
            var json = JSONWriter()
            json.agentService(service.definition, datacenter: facts.node.datacenter)
            return ListElement(id: service.definition.id, json: json.bytes)
        }
        return list(elements, request, AgentSchemas.service, facts)
    }

    private static func checks(
        _ request: AgentRequest,
        _ state: LocalState,
        _ facts: AgentFacts
    ) -> AgentResponse {
        let elements = state.checks.sorted.map { check in
            var json = JSONWriter()
            json.localCheck(check)
            return ListElement(id: check.definition.id, json: json.bytes)
        }
        return list(elements, request, AgentSchemas.check, facts)
    }

    private struct ListElement {
        let id: ByteString
        let json: [UInt8]
    }

    /// An object of those elements that `?filter=` admits.
    private static func list(
        _ elements: [ListElement],
        _ request: AgentRequest,
        _ schema: FilterSchema,
        _ facts: AgentFacts
    ) -> AgentResponse {
        let text = request.parameters.first("filter")
        var filter: Filter?
        if !text.isEmpty {
            do throws(DecodeError) {
                filter = try Filter(text, schema: schema, limits: facts.limits.http)
            } catch { return .text(500, error.text) }
        }
        var json = JSONWriter()
        json.beginObject()
        for element in elements {
            if let filter {
                let depth = facts.limits.http.jsonDepthMax
                guard let value = try? JSONParser.parse(element.json.rawSpan, depthMax: depth),
                    filter.matches(value)
                else { continue }
            }
            json.name(escaping: element.id)
            json.raw(element.json)
        }
        json.endObject()
        return .json(json.bytes)
    }

    // MARK: One service

    private static func service(
        _ request: AgentRequest,
        _ state: LocalState,
        _ facts: AgentFacts
    ) -> AgentAction {
        let options: ReadOptions
        do throws(DecodeError) {
            options = try ReadOptions(waiting: request.parameters, limits: facts.limits.http)
        } catch { return .respond(.text(400, error.text)) }
        let hash = request.parameters.first("hash")
        let known = state.services[request.name]
        if !hash.isEmpty, known?.contentHash == hash {
            return .wait(service: request.name, hash: hash, milliseconds: options.waitMilliseconds)
        }
        return .respond(describe(request.name, state, facts))
    }

    /// The service with the hash to wait for its next change.
    static func describe(
        _ id: ByteString,
        _ state: LocalState,
        _ facts: AgentFacts
    ) -> AgentResponse {
        guard let service = state.services[id] else {
            return .text(404, "unknown service ID: \(id)")
        }
        let hash = service.contentHash
        var json = JSONWriter()
        json.agentService(
            service.definition,
            contentHash: hash,
            datacenter: facts.node.datacenter
        )
        var response = AgentResponse.json(json.bytes)
        response.head.extra = .contentHash(hash)
        return response
    }

    // MARK: TTL checks

    private static func renew(
        _ status: CheckStatus,
        _ request: AgentRequest,
        _ state: inout LocalState,
        _ facts: AgentFacts
    ) -> AgentAction {
        renew(status, request.parameters.first("note"), request, &state, facts)
    }

    private static func update(
        _ request: AgentRequest,
        _ state: inout LocalState,
        _ facts: AgentFacts
    ) -> AgentAction {
        let body: CheckUpdateBody
        do throws(DecodeError) {
            body = try CheckUpdateBody(json: request.json(facts.limits.http))
        } catch { return .respond(.text(400, "Request decode failed: \(error.text)")) }
        guard CheckStatus.isName(body.status) else {
            return .respond(.text(400, "Invalid check status: '\(body.status)'"))
        }
        return renew(CheckStatus(body.status), body.output.text, request, &state, facts)
    }

    private static func renew(
        _ status: CheckStatus,
        _ output: String,
        _ request: AgentRequest,
        _ state: inout LocalState,
        _ facts: AgentFacts
    ) -> AgentAction {
        let id = request.name
        let cut = DefinitionRules.cut(output, facts.limits.http.checkOutputBytesMax)
        guard state.checks[id] != nil else {
            return .respond(.text(404, ErrorTexts.unknownCheck(id)))
        }
        guard let changes = state.renew(id, status, cut, now: facts.now) else {
            return .respond(.text(500, ErrorTexts.text(.unknownCheck(id))))
        }
        return .store(changes, .empty(200))
    }

    // MARK: Servers and tokens

    private static func join(_ request: AgentRequest, _ facts: AgentFacts) -> AgentAction {
        let text = request.name.text
        guard let address = ServerAddresses.parse(text, port: facts.serverPort) else {
            return .respond(.text(500, "invalid address \(Strconv.quoted(text))"))
        }
        return .join(address)
    }

    /// The tokens of `consul acl set-agent-token` that an agent has a use for.
    private static func token(_ request: AgentRequest, _ facts: AgentFacts) -> AgentAction {
        let json: JSONValue
        do throws(DecodeError) { json = try request.json(facts.limits.http) } catch {
            return .respond(.text(400, "Request decode failed: \(error.text)"))
        }
        let secret = json["Token"]?.text ?? ""
        switch request.name.text {
        case "default", "acl_token": return .setToken(secret, isAgents: false)
        case "agent", "acl_agent_token": return .setToken(secret, isAgents: true)
        case let other: return .respond(.text(404, "Token \(Strconv.quoted(other)) is unknown"))
        }
    }
}

extension LocalService {
    /// Changes with each change of the service.
    var contentHash: String {
        var contents = JSONWriter()
        contents.agentService(definition)
        return Hexadecimal.text(XXH64.hash(contents.bytes))
    }
}

extension JSONWriter {
    /// A check in /v1/agent/checks, with how it is run.
    fileprivate mutating func localCheck(_ local: LocalCheck) {
        let check = local.definition
        let probe = local.probe.withoutSecrets
        guard probe.type != "ttl", !probe.type.isEmpty else {
            return agentCheck(CheckRecord(definition: check, createIndex: 0, modifyIndex: 0))
        }
        beginObject()
        for (name, text) in [
            ("Node", check.node), ("CheckID", check.id), ("Name", check.name),
            ("Status", check.status.text), ("Notes", check.notes), ("Output", check.output),
            ("ServiceID", check.serviceID), ("ServiceName", check.serviceName),
        ] {
            member(name, text)
        }
        name("ServiceTags")
        texts(check.serviceTags ?? [])
        member("Type", check.type)
        for (name, duration) in [("Interval", probe.interval), ("Timeout", probe.timeout)] {
            member(name, duration.nanoseconds == 0 ? "" : ByteString(duration.description))
        }
        member("ExposedPort", 0)
        name("Definition")
        let definition = probe.definitionJSON()
        raw(definition.isEmpty ? Array("{}".utf8) : definition)
        member("CreateIndex", 0)
        member("ModifyIndex", 0)
        endObject()
    }
}

/// Fields that a filter may use, as named in the responses.
enum AgentSchemas {
    static let service = FilterSchema.record([
        "Kind": .text, "ID": .text, "Service": .text, "Tags": .list(.text), "Address": .text,
        "TaggedAddresses": .map(.record(["Address": .text, "Port": .integer])),
        "Meta": .map(.text), "Port": .integer, "SocketPath": .text,
        "Ports": .list(.record(["Name": .text, "Port": .integer, "Default": .bool])),
        "Weights": .record(["Passing": .integer, "Warning": .integer]),
        "EnableTagOverride": .bool, "Connect": .record(["Native": .bool]),
    ])
    static let check = FilterSchema.record([
        "Node": .text, "CheckID": .text, "Name": .text, "Status": .text, "Notes": .text,
        "Output": .text, "ServiceID": .text, "ServiceName": .text, "ServiceTags": .list(.text),
        "Type": .text, "Interval": .text, "Timeout": .text, "ExposedPort": .integer,
    ])
}
