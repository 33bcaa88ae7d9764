import Bytes
import Commands
import ConsulProtocol

/// Registers and deregisters services and checks of this machine.
enum RegistrationRoutes {
    static func service(
        _ request: AgentRequest,
        _ state: inout LocalState,
        _ facts: AgentFacts
    ) -> AgentAction {
        let body: ServiceBody
        let token: ByteString
        do throws(DecodeError) {
            let json = try request.json(facts.limits.http)
            body = try ServiceBody(json: json, form: .agent)
            token = Self.token(of: json, request)
        } catch { return refused("Request decode failed: \(error.text)") }
        if let error = body.validationError { return refused(error) }
        for check in body.checks {
            if let refusal = refusal(of: check.probe, facts) { return refusal }
        }
        let (service, checks) = DefinitionRules.definitions(
            of: body,
            token: token,
            isConfigured: false,
            facts.limits
        )
        if service.definition.id == LocalState.serverService {
            return refused("service ID \"consul\" is that of the servers")
        }
        let changes = state.register(
            service,
            checks,
            replacesChecks: replacesChecks(request),
            now: facts.now
        )
        return .store(changes, .empty(200))
    }

    private static func replacesChecks(_ request: AgentRequest) -> Bool {
        guard request.parameters.has("replace-existing-checks") else { return false }
        let value = request.parameters.first("replace-existing-checks")
        return value.isEmpty || value == "true"
    }

    static func check(
        _ request: AgentRequest,
        _ state: inout LocalState,
        _ facts: AgentFacts
    ) -> AgentAction {
        let body: CheckBody
        let token: ByteString
        do throws(DecodeError) {
            let json = try request.json(facts.limits.http)
            body = try CheckBody(json: json, form: .agent)
            token = Self.token(of: json, request)
        } catch { return refused("Request decode failed: \(error.text)") }
        if let error = body.validationError { return refused(error) }
        if let refusal = refusal(of: body.probe, facts) { return refusal }
        guard body.serviceID.bytes.isEmpty || state.services[body.serviceID] != nil else {
            let id = Strconv.quoted(body.serviceID.text)
            return .respond(.text(404, "ServiceID \(id) does not exist"))
        }
        let check = DefinitionRules.check(
            body,
            token: token,
            isConfigured: false,
            facts.limits
        )
        if check.definition.id == CheckDefinition.ofAgent {
            return refused("check ID \"serfHealth\" is the agent's own")
        }
        return .store(state.register(check, now: facts.now), .empty(200))
    }

    static func deregisterService(
        _ request: AgentRequest,
        _ state: inout LocalState,
        _ facts: AgentFacts
    ) -> AgentAction {
        if request.suffix.isEmpty { return .respond(.text(500, "ServiceID missing")) }
        return .store(state.deregisterService(request.name, now: facts.now), .empty(200))
    }

    static func deregisterCheck(
        _ request: AgentRequest,
        _ state: inout LocalState,
        _ facts: AgentFacts
    ) -> AgentAction {
        if request.suffix.isEmpty { return .respond(.text(500, "CheckID missing")) }
        return .store(state.deregisterCheck(request.name, now: facts.now), .empty(200))
    }

    private static func refused(_ text: String) -> AgentAction { .respond(.text(400, text)) }

    /// The body's token, else the request's.
    private static func token(of json: JSONValue, _ request: AgentRequest) -> ByteString {
        let named = (json["Token"] ?? json["token"])?.text ?? ""
        return named.bytes.isEmpty ? request.token : named
    }

    private static func refusal(of probe: CheckProbe, _ facts: AgentFacts) -> AgentAction? {
        probe.refusal(allowsScripts: facts.enablesScripts)
            .map { .respond(.text(500, $0)) }
    }
}
