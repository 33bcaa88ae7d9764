import Bytes
import Commands
import ConsulProtocol
import Replica
import StateMachine

/// Maintenance mode, which is a critical check with a reserved ID.
enum AgentMaintenance {
    static let nodeCheck: ByteString = "_node_maintenance"
    static let servicePrefix = "_service_maintenance:"

    /// - Returns: whether to enable it.
    static func decodeService(_ request: Request, on loop: ConsulLoop) throws(Response) -> Bool {
        _ = try request.requiredSuffix("service ID")
        return try decodeEnable(request, on: loop)
    }

    static func decodeEnable(_ request: Request, on loop: ConsulLoop) throws(Response) -> Bool {
        guard request.parameters.has("enable") else {
            throw Response.text(400, "Missing value for enable")
        }
        let text = request.parameters.first("enable")
        do throws(DecodeError) {
            return try Strconv.parseBool(text)
        } catch {
            throw Response.text(400, "Invalid value for enable: \(Strconv.quoted(text))")
        }
    }

    static func service(
        _ enable: Bool,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        if let wait = request.wait(for: .leader, on: loop) { return wait }
        let id = request.suffixName
        guard let service = try AgentPlacement.service(id, for: request, on: loop) else {
            let quoted = Strconv.quoted(id.text)
            return .respond(.text(404, "No service registered with ID \(quoted)"))
        }
        let check = CheckDefinition(
            node: service.node,
            id: ByteString(servicePrefix + id.text),
            name: "Service Maintenance Mode",
            notes: reason(request, subject: "service"),
            serviceID: id,
            type: "maintenance"
        )
        return try set(check, enable: enable, for: request, on: loop)
    }

    static func node(
        _ enable: Bool,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        if let wait = request.wait(for: .leader, on: loop) { return wait }
        let check = CheckDefinition(
            node: loop.place.node,
            id: nodeCheck,
            name: "Node Maintenance Mode",
            notes: reason(request, subject: "node"),
            type: "maintenance"
        )
        return try set(check, enable: enable, for: request, on: loop)
    }

    private static func set(
        _ check: CheckDefinition,
        enable: Bool,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        let exists = try loop.replica.read { view throws(StateError) in
            try view.check(node: check.node, id: check.id) != nil
        }
        guard enable != exists else { return .respond(.empty(200)) }
        guard enable else {
            let command = Deregister(node: check.node, checkID: check.id)
            return .propose([command.encode(request.commandHeader)], .agentWrite)
        }
        var command = Register(node: ConsulAgent.node(loop.settings), skipNodeUpdate: true)
        command.checks = [check]
        return .propose([command.encode(request.definitionHeader(loop))], .agentWrite)
    }

    private static func reason(_ request: Request, subject: String) -> ByteString {
        let given = request.parameters.first("reason")
        if !given.isEmpty { return ByteString(given) }
        return ByteString(
            "Maintenance mode is enabled for this \(subject), but no reason was provided. "
                + "This is a default message."
        )
    }
}
