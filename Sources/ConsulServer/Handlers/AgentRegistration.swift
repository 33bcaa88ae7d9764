import Bytes
import Commands
import ConsulProtocol
import Replica
import StateMachine

/// Registers and deregisters services and checks of the programs that ask this server.
enum AgentRegistration {
    static func decodeService(
        _ request: Request,
        on loop: ConsulLoop
    ) throws(Response) -> ServiceBody {
        let body = try request.decodeBody(on: loop) { json throws(DecodeError) in
            try ServiceBody(json: json, form: .agent)
        }
        if let error = body.validationError { throw Response.text(400, error) }
        return body
    }

    static func service(
        _ body: ServiceBody,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        if let wait = request.wait(for: .leader, on: loop) { return wait }
        if let refusal = AgentCheckDefinition.refusal(of: body.checks, on: loop) { return refusal }
        if try AgentPlacement.lacksServers(for: body.definition().id, on: loop),
            loop.mayAwaitStart()
        {
            return .wait(request, .consistent)
        }
        return .propose(try register(body, for: request, on: loop), .agentWrite)
    }

    private static func register(
        _ body: ServiceBody,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> [[UInt8]] {
        var service = body.definition().withTaggedAddresses
        let isMachineLocal = body.checks.contains { $0.probe.looksAtMachine }
        let target = try AgentPlacement.target(
            for: service,
            isMachineLocal: isMachineLocal,
            request: request,
            on: loop
        )
        let node = target.server.node
        service.machine = target.storedMachine
        var checks: [CheckDefinition] = []
        for check in body.namedChecks(of: service.id) {
            let old = try storedCheck(check.id, node: target.oldNode, on: loop)
            var check = AgentCheckDefinition.make(check, on: node, old: old, limits: loop.limits)
            check.machine = target.storedMachine
            checks.append(check)
        }
        if node == loop.place.node, checks.contains(where: { $0.probe != nil }) {
            loop.settings.runChecks()
        }
        var removed: [ByteString] = []
        if replacesChecks(request) {
            removed = try AgentHandler.nodeChecks(of: [service.id], node: target.oldNode, on: loop)
                .of(service: service.id).map(\.definition)
                .filter { old in
                    old.serviceID == service.id && !checks.contains { $0.id == old.id }
                }
                .map(\.id)
        }
        guard target.moves.isEmpty else {
            var operations = target.moves
            operations.append(.service(.set, node: node, service, index: 0))
            for id in removed {
                operations.append(.check(.delete, CheckDefinition(node: node, id: id), index: 0))
            }
            for check in checks { operations.append(.check(.set, check, index: 0)) }
            return [Transaction(operations).encode(request.definitionHeader(loop))]
        }
        var command = Register(node: try entry(of: node, on: loop), skipNodeUpdate: true)
        command.service = service
        command.checks = checks
        var payloads = removed.map {
            Deregister(node: node, checkID: $0).encode(request.commandHeader)
        }
        payloads.append(command.encode(request.definitionHeader(loop)))
        return payloads
    }

    private static func replacesChecks(_ request: Request) -> Bool {
        guard request.parameters.has("replace-existing-checks") else { return false }
        let value = request.parameters.first("replace-existing-checks")
        return value.isEmpty || value == "true"
    }

    static func decodeCheck(_ request: Request, on loop: ConsulLoop) throws(Response) -> CheckBody {
        let body = try request.decodeBody(on: loop) { json throws(DecodeError) in
            try CheckBody(json: json, form: .agent)
        }
        if let error = body.validationError { throw Response.text(400, error) }
        return body
    }

    static func check(
        _ body: CheckBody,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        var body = body
        if let wait = request.wait(for: .leader, on: loop) { return wait }
        if let refusal = AgentCheckDefinition.refusal(of: [body], on: loop) { return refusal }
        if body.id.bytes.isEmpty { body.id = body.name }
        if !body.serviceID.bytes.isEmpty {
            guard let service = try AgentPlacement.service(body.serviceID, for: request, on: loop)
            else {
                return .respond(notFound(service: body.serviceID))
            }
            guard
                body.probe.arguments.isEmpty
                    || AgentCheckDefinition.mayPlaceCommands(onNode: service.node, on: loop)
            else {
                let text =
                    "Until all servers are upgraded, register a command at its service's server"
                return .respond(.text(500, "\(text), \(service.node)"))
            }
            let old = try storedCheck(body.id, node: service.node, on: loop)
            var check = AgentCheckDefinition.make(
                body,
                on: service.node,
                old: old,
                limits: loop.limits
            )
            check.machine = service.definition.machine
            return .propose([registration(of: check, for: request, on: loop)], .agentWrite)
        }
        // Without a service it goes with the server that is asked.
        let node = loop.place.node
        let old = try AgentPlacement.check(body.id, for: request, on: loop)?.definition
        var check = AgentCheckDefinition.make(body, on: node, old: old, limits: loop.limits)
        check.machine = loop.place.storedMachine(loop.machine(of: request.client))
        var payloads = [registration(of: check, for: request, on: loop)]
        if let old, old.node != node {
            let removal = Deregister(node: old.node, checkID: old.id)
            payloads.insert(removal.encode(request.commandHeader), at: 0)
        }
        return .propose(payloads, .agentWrite)
    }

    private static func registration(
        of check: CheckDefinition,
        for request: Request,
        on loop: ConsulLoop
    ) -> [UInt8] {
        if check.probe != nil, check.node == loop.place.node { loop.settings.runChecks() }
        var command = Register(node: ConsulAgent.node(loop.settings), skipNodeUpdate: true)
        command.checks = [check]
        return command.encode(request.definitionHeader(loop))
    }

    /// The service that a check names.
    static func notFound(service id: ByteString) -> Response {
        .text(404, "ServiceID \(Strconv.quoted(id.text)) does not exist")
    }

    static func decodeServiceID(
        _ request: Request,
        on loop: ConsulLoop
    ) throws(Response) -> ByteString {
        if request.suffix.isEmpty { throw Response.text(500, "ServiceID missing") }
        return request.suffixName
    }

    static func deregisterService(
        _ id: ByteString,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        if let wait = request.wait(for: .leader, on: loop) { return wait }
        guard let found = try AgentPlacement.service(id, for: request, on: loop) else {
            return .respond(.empty(200))
        }
        let command = Deregister(node: found.node, serviceID: found.definition.id)
        return .propose([command.encode(request.commandHeader)], .agentWrite)
    }

    static func deregisterCheck(
        _ request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        if request.suffix.isEmpty { return .respond(.text(500, "CheckID missing")) }
        let id = request.suffixName
        if id == AgentHandler.ownCheck { return .respond(.empty(200)) }
        if let wait = request.wait(for: .leader, on: loop) { return wait }
        guard let found = try AgentPlacement.check(id, for: request, on: loop) else {
            return .respond(.empty(200))
        }
        let command = Deregister(node: found.definition.node, checkID: id)
        return .propose([command.encode(request.commandHeader)], .agentWrite)
    }

    // MARK: What goes into the log

    /// A check of a server's node, from the newest state.
    private static func storedCheck(
        _ check: ByteString,
        node: ByteString,
        on loop: ConsulLoop
    ) throws(StateError) -> CheckDefinition? {
        try loop.replica.read { view throws(StateError) in
            try view.check(node: node, id: check)?.definition
        }
    }

    /// The entry of a server's node, which identifies the node and is not updated.
    private static func entry(
        of node: ByteString,
        on loop: ConsulLoop
    ) throws(StateError) -> NodeDefinition {
        if node == loop.place.node { return ConsulAgent.node(loop.settings) }
        let record = try loop.replica.read { view throws(StateError) in try view.node(node) }
        return record?.definition ?? NodeDefinition(name: node)
    }
}
