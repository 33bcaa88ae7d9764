import Bytes
import Commands
import ConsulProtocol
import HealthChecks
import StateMachine

extension CheckResult {
    /// The status of an alias check: the worst of the checks of the service that it stands for, and
    /// of that service's node (Consul's checks/alias.go).
    /// - Parameters:
    ///   - id: the alias check, which does not count.
    ///   - node: where the service is.
    ///   - checks: of that node, with those of the service.
    init(
        ofAlias id: ByteString,
        _ alias: CheckProbe,
        on node: ByteString,
        _ checks: NodeChecks,
        _ view: borrowing StateView
    ) throws(StateError) {
        let isLocal = alias.aliasNode.bytes.isEmpty
        let service = alias.aliasService
        if !service.bytes.isEmpty, try view.service(node: node, id: service) == nil {
            let text = "Service \(service) could not be found on node \(alias.aliasNode)"
            self.init(status: .critical, output: ByteString(text))
            return
        }
        var status = CheckStatus.passing
        var output: ByteString = "No checks found."
        for check in checks.concerning(service: service).map(\.definition) {
            let concerns = check.serviceID.bytes.isEmpty || check.serviceID == service
            // An agent does not know the check of itself.
            let isLeftOut = isLocal && (check.id == id || check.id == CheckDefinition.ofAgent)
            guard concerns, !isLeftOut else { continue }
            guard check.status == .critical || check.status == .warning else {
                if status == .passing { output = "All checks passing." }
                continue
            }
            let name = Strconv.quoted(check.name.text)
            status = check.status
            output = ByteString("Aliased check \(name) failing: \(check.output)")
            if status == .critical { break }
        }
        // Aliases of a node quote each other, and would grow with each write.
        let cut = output.bytes.prefix(ConsulLimits().checkOutputBytesMax)
        self.init(status: status, output: ByteString(Array(cut)))
    }
}
