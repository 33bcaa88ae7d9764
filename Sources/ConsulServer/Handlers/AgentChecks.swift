import Bytes
import Commands
import ConsulProtocol
import Replica
import StateMachine

/// Updates of TTL checks. One that changes nothing is a heartbeat to the leader and no log entry.
enum AgentChecks {
    static func pass(_ request: Request, on loop: ConsulLoop) throws(StateError) -> HandlerAction {
        try set(.passing, output: request.parameters.first("note"), for: request, on: loop)
    }

    static func warn(_ request: Request, on loop: ConsulLoop) throws(StateError) -> HandlerAction {
        try set(.warning, output: request.parameters.first("note"), for: request, on: loop)
    }

    static func fail(_ request: Request, on loop: ConsulLoop) throws(StateError) -> HandlerAction {
        try set(.critical, output: request.parameters.first("note"), for: request, on: loop)
    }

    static func decodeUpdate(
        _ request: Request,
        on loop: ConsulLoop
    ) throws(Response) -> CheckUpdateBody {
        let body = try request.decodeBody(on: loop, with: CheckUpdateBody.init(json:))
        guard CheckStatus.isName(body.status) else {
            throw Response.text(400, "Invalid check status: '\(body.status)'")
        }
        return body
    }

    static func update(
        _ body: CheckUpdateBody,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        try set(CheckStatus(body.status), output: body.output.text, for: request, on: loop)
    }

    private static func set(
        _ status: CheckStatus,
        output: String,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        // Compares with the newest state, not a follower's: a check that the leader has just made
        // critical must become passing again by an entry.
        if let wait = request.wait(for: .leader, on: loop) { return wait }
        let id = request.suffixName
        let found = try AgentPlacement.check(id, for: request, on: loop)?.definition
        guard var check = found else {
            return .respond(.text(404, ErrorTexts.unknownCheck(id)))
        }
        guard check.ttlMilliseconds > 0 else {
            return .respond(.text(500, ErrorTexts.text(.unknownCheck(id))))
        }
        loop.replica.touch(check: CheckKey(node: check.node, check: check.id))
        let output = truncated(output, limits: loop.limits)
        let isSame = check.status == status && check.output == output
        if check.node != loop.place.node {
            (check.status, check.output) = (status, output)
            if let move = try AgentPlacement.rescue(check, on: loop) {
                if ServiceMove.haveProbes(move.operations) { loop.settings.runChecks() }
                return .propose([move.encode(request.definitionHeader(loop))], .agentWrite)
            }
        }
        if isSame { return .respond(.empty(200)) }
        let command = UpdateCheck(
            node: check.node,
            checkID: check.id,
            status: status,
            output: output
        )
        return .propose([command.encode(request.commandHeader)], .agentWrite)
    }

    private static func truncated(_ output: String, limits: ConsulLimits) -> ByteString {
        let bytes = Array(output.utf8)
        let max = limits.checkOutputBytesMax
        guard bytes.count > max else { return ByteString(bytes) }
        let note = " ... (captured \(max) of \(bytes.count) bytes)"
        return ByteString(Array(bytes.prefix(max)) + Array(note.utf8))
    }
}
