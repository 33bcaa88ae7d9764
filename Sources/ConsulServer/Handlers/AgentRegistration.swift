import Bytes
import Commands
import ConsulProtocol
import Replica
import StateMachine

/// Registers and deregisters services and checks of the programs that ask this server.
enum AgentRegistration {
    static func service(_ request: Request, _ loop: ConsulLoop) throws(StateError) -> HandlerAction
    {
        let body: ServiceBody
        do throws(DecodeError) {
            body = try ServiceBody(json: request.json(loop.limits), form: .agent)
        } catch {
            return refused("Request decode failed: \(error.text)")
        }
        if let objection = body.objection { return refused(objection) }
        if let step = ReadStep.wait(request, loop, for: .leader) { return step }
        if let objection = AgentCheckDefinition.objection(to: body.checks, loop) {
            return objection
        }
        if try AgentPlacement.lacksServers(for: body.definition().id, loop), loop.mayAwaitStart() {
            return .wait(request, .consistent)
        }
        return .propose(try register(body, request, loop), .agentWrite)
    }

    private static func register(
        _ body: ServiceBody,
        _ request: Request,
        _ loop: ConsulLoop
    ) throws(StateError) -> [[UInt8]] {
        var service = body.definition().withTaggedAddresses
        let isBound = body.checks.contains { $0.probe.looksAtMachine }
        let target = try AgentPlacement.target(for: service, isBound: isBound, request, loop)
        let node = target.server.node
        service.machine = target.keptMachine
        var checks: [CheckDefinition] = []
        for check in body.namedChecks(of: service.id) {
            let old = try stored(check.id, on: target.oldNode, loop)
            var check = AgentCheckDefinition.make(check, on: node, old: old, loop.limits)
            check.machine = target.keptMachine
            checks.append(check)
        }
        if node == loop.place.node, checks.contains(where: { $0.probe != nil }) {
            loop.settings.runChecks()
        }
        var removed: [ByteString] = []
        if replacesChecks(request) {
            removed = try AgentHandler.checks(of: [service.id], on: target.oldNode, loop)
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
        var command = Register(node: try entry(of: node, loop), skipNodeUpdate: true)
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

    static func check(_ request: Request, _ loop: ConsulLoop) throws(StateError) -> HandlerAction {
        var body: CheckBody
        do throws(DecodeError) {
            body = try CheckBody(json: request.json(loop.limits), form: .agent)
        } catch {
            return refused("Request decode failed: \(error.text)")
        }
        if let objection = body.objection { return refused(objection) }
        if let step = ReadStep.wait(request, loop, for: .leader) { return step }
        if let objection = AgentCheckDefinition.objection(to: [body], loop) { return objection }
        if body.id.bytes.isEmpty { body.id = body.name }
        if !body.serviceID.bytes.isEmpty {
            guard let service = try AgentPlacement.service(body.serviceID, request, loop) else {
                let id = Strconv.quoted(body.serviceID.text)
                return .respond(.text(404, "ServiceID \(id) does not exist"))
            }
            guard
                body.probe.arguments.isEmpty
                    || AgentCheckDefinition.mayPlaceCommands(on: service.node, loop)
            else {
                let text =
                    "Until all servers are upgraded, register a command at its service's server"
                return .respond(.text(500, "\(text), \(service.node)"))
            }
            let old = try stored(body.id, on: service.node, loop)
            var check = AgentCheckDefinition.make(body, on: service.node, old: old, loop.limits)
            check.machine = service.definition.machine
            return .propose([registration(of: check, request, loop)], .agentWrite)
        }
        // Without a service it goes with the server that is asked.
        let node = loop.place.node
        let old = try AgentPlacement.check(body.id, request, loop)?.definition
        var check = AgentCheckDefinition.make(body, on: node, old: old, loop.limits)
        check.machine = loop.place.kept(loop.machine(of: request.client))
        var payloads = [registration(of: check, request, loop)]
        if let old, old.node != node {
            let removal = Deregister(node: old.node, checkID: old.id)
            payloads.insert(removal.encode(request.commandHeader), at: 0)
        }
        return .propose(payloads, .agentWrite)
    }

    private static func registration(
        of check: CheckDefinition,
        _ request: Request,
        _ loop: ConsulLoop
    ) -> [UInt8] {
        if check.probe != nil, check.node == loop.place.node { loop.settings.runChecks() }
        var command = Register(node: ConsulAgent.node(loop.settings), skipNodeUpdate: true)
        command.checks = [check]
        return command.encode(request.definitionHeader(loop))
    }

    static func deregisterService(
        _ request: Request,
        _ loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        if request.suffix.isEmpty { return .respond(.text(500, "ServiceID missing")) }
        if let step = ReadStep.wait(request, loop, for: .leader) { return step }
        guard let found = try AgentPlacement.service(request.suffixName, request, loop) else {
            return .respond(.empty(200))
        }
        let command = Deregister(node: found.node, serviceID: found.definition.id)
        return .propose([command.encode(request.commandHeader)], .agentWrite)
    }

    static func deregisterCheck(
        _ request: Request,
        _ loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        if request.suffix.isEmpty { return .respond(.text(500, "CheckID missing")) }
        let id = request.suffixName
        if id == AgentHandler.ownCheck { return .respond(.empty(200)) }
        if let step = ReadStep.wait(request, loop, for: .leader) { return step }
        guard let found = try AgentPlacement.check(id, request, loop) else {
            return .respond(.empty(200))
        }
        let command = Deregister(node: found.definition.node, checkID: id)
        return .propose([command.encode(request.commandHeader)], .agentWrite)
    }

    private static func refused(_ text: String) -> HandlerAction { .respond(.text(400, text)) }

    // MARK: What goes into the log

    /// A check of a server's node, from the newest state.
    private static func stored(
        _ check: ByteString,
        on node: ByteString,
        _ loop: ConsulLoop
    ) throws(StateError) -> CheckDefinition? {
        try loop.replica.read { view throws(StateError) in
            try view.check(node: node, id: check)?.definition
        }
    }

    /// The entry of a server's node, which identifies the node and is not updated.
    private static func entry(
        of node: ByteString,
        _ loop: ConsulLoop
    ) throws(StateError) -> NodeDefinition {
        if node == loop.place.node { return ConsulAgent.node(loop.settings) }
        let record = try loop.replica.read { view throws(StateError) in try view.node(node) }
        return record?.definition ?? NodeDefinition(name: node)
    }
}
