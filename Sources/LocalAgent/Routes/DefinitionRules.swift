import Bytes
import Commands
import ConsulProtocol

/// Definitions of requests and files, as the agent keeps them.
enum DefinitionRules {
    /// The service, and its checks with the names that they have by default.
    static func definitions(
        of body: ServiceBody,
        token: ByteString,
        isConfigured: Bool,
        _ limits: AgentLimits
    ) -> (service: LocalService, checks: [LocalCheck]) {
        let definition = body.definition().withTaggedAddresses
        let service = LocalService(
            definition: definition,
            token: token,
            isConfigured: isConfigured
        )
        let checks = body.namedChecks(of: definition.id).map {
            check($0, token: token, isConfigured: isConfigured, limits)
        }
        return (service, checks)
    }

    static func check(
        _ body: CheckBody,
        token: ByteString,
        isConfigured: Bool,
        _ limits: AgentLimits
    ) -> LocalCheck {
        let status = body.status.flatMap { $0.bytes.isEmpty ? nil : CheckStatus($0) }
        let definition = CheckDefinition(
            node: "",
            id: body.id.bytes.isEmpty ? body.name : body.id,
            name: body.name,
            status: status ?? .critical,
            notes: body.notes,
            serviceID: body.serviceID,
            type: ByteString(body.probe.type)
        )
        var check = LocalCheck(definition: definition, probe: body.probe)
        check.token = token
        check.isConfigured = isConfigured
        check.adoptTimes(limits)
        return check
    }
}
