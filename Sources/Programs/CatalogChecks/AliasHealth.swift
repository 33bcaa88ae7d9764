import AgentState
import Bytes
import ConsulACL
import ConsulProtocol
import HealthChecks
import LogCommands
import StateMachine

extension CheckResult {
    /// The status of an alias check, by the rule of agents.
    /// - Parameters:
    ///   - id: the alias check, which does not count.
    ///   - node: where the service is.
    ///   - checks: of that node, with those of the service.
    ///   - rights: what it may not read does not exist for it. Nil: its token is gone.
    init(
        ofAlias id: ByteString,
        _ alias: CheckProbe,
        on node: ByteString,
        _ checks: NodeChecks,
        rights: Rights?,
        _ view: borrowing StateView
    ) throws(StateError) {
        guard let rows = rights.map(RowRights.init) else {
            self.init(AliasedHealth(failure: "ACL not found"))
            return
        }
        let isLocal = alias.aliasNode.bytes.isEmpty
        let service = alias.aliasService
        // An agent does not know the check of itself.
        let counted = checks.concerning(service: service).filter { rows.mayRead($0) }
            .map(\.definition)
            .filter { !isLocal || $0.id != id && $0.id != CheckDefinition.ofAgent }
        var exists = !counted.isEmpty
        if !service.bytes.isEmpty {
            exists = try view.service(node: node, id: service).map { rows.mayRead($0) } ?? false
        }
        self.init(
            AliasedHealth(
                of: service,
                on: alias.aliasNode,
                exists: exists,
                checks: counted,
                outputBytesMax: ConsulLimits().checkOutputBytesMax
            )
        )
    }

    private init(_ health: AliasedHealth) {
        self.init(status: health.status, output: health.output)
    }
}
