import Bytes
import ConsulACL
import ConsulProtocol
import HTTP
import LogCommands
import Replica
import StateMachine
import TextFormats

/// Serves the policies below /v1/acl/.
enum PolicyHandler {
    struct Input {
        let body: PolicyBody
        /// The rules of a long body, parsed on the thread that decodes it. Those of a short body
        /// are parsed only after the client's right was checked.
        fileprivate var rules: Result<PolicyParser, PolicyError>?

        fileprivate var parsedRules: Result<PolicyParser, PolicyError> {
            rules ?? Result { () throws(PolicyError) in try PolicyParser(body.policy.text) }
        }
    }

    static func list(_ request: Request, on loop: ConsulLoop) throws(Response) -> QueryRequest {
        try .decode(request, on: loop, acl: .policies)
    }

    static func byName(_ request: Request, on loop: ConsulLoop) throws(Response) -> QueryRequest {
        if request.suffix.isEmpty { throw .badRequest("Missing policy Name") }
        return try .decode(request, on: loop, acl: .policy(.name(request.suffixName)))
    }

    static func decode(
        _ request: Request,
        on loop: ConsulLoop
    ) throws(Response) -> ACLObjectInput<Input> {
        let id = request.suffixName.lowercased
        guard request.method == .put else {
            if id.bytes.isEmpty { throw .badRequest("Missing policy ID") }
            guard request.method == .get else { return .delete(id: id) }
            return .get(id: id, try .decode(request, on: loop, acl: .policy(.id(id))))
        }
        let input = try request.decodeBody(
            on: loop,
            errorPrefix: "Bad request: Policy decoding failed"
        ) { [isLong = request.longBody != nil] json throws(DecodeError) in
            var input = Input(body: try PolicyBody(json: json))
            if isLong { input.rules = input.parsedRules }
            return input
        }
        let body = input.body
        try ACLWrite.checkLength(ofDescription: body.policy.description, on: loop)
        guard body.policy.id.bytes.isEmpty || body.policy.id.lowercased == id else {
            throw .badRequest(
                id.bytes.isEmpty
                    ? "Cannot specify the ID when creating a new policy"
                    : "Policy ID in URL and payload do not match"
            )
        }
        return .put(id: id, input)
    }

    static func handle(
        _ input: ACLObjectInput<Input>,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        switch input {
        case .get(let id, let query):
            ACLWrite.invalidID(id, of: "policy") ?? query.action(for: request)
        case .put(let id, let body): try set(id, to: body, for: request, on: loop)
        case .delete(let id): ACLWrite.delete(.policy, id: id, for: request, on: loop)
        }
    }

    private static func set(
        _ id: ByteString,
        to input: Input,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        var body = input.body
        let isNew = id.bytes.isEmpty
        body.policy.id = isNew ? loop.newIdentifier() : id
        if let error = body.nameError { return ACLWrite.failure(error) }
        var policy = body.policy
        guard UUIDText.parseError(policy.id.bytes) == nil else {
            return ACLWrite.failure("Policy ID invalid UUID")
        }
        do throws(PolicyError) {
            let parsed = try input.parsedRules.get()
            if let error = parsed.misplacement { throw error }
            let erasure = parsed.rules.isEmpty && !isNew ? "this erases all rules" : nil
            if request.parameters.has("unless-doubtful"), let doubt = parsed.warning ?? erasure {
                return .respond(.text(400, "Doubtful rules: \(doubt)"))
            }
            policy.rules = parsed.rules
            if let warning = parsed.warning { loop.warn(["policy \(policy.name): \(warning)"]) }
        } catch {
            // An unchanged text that an earlier version accepted stays valid, and keeps its rules.
            if !isNew, let wait = request.wait(for: .leader, on: loop) { return wait }
            guard !isNew, let old = try stored(id, on: loop), old.text == policy.text else {
                return ACLWrite.failure(error.description)
            }
            policy.rules = old.rules
        }
        return ACLWrite.propose(.setPolicy(policy, isNew: isNew), for: request, on: loop)
    }

    private static func stored(
        _ id: ByteString,
        on loop: ConsulLoop
    ) throws(StateError) -> PolicyDefinition? {
        try loop.replica.read { view throws(StateError) in
            try view.aclObject(PolicyDefinition.self, id: id)?.definition
        }
    }

    static func unsupported(_ request: Request, on loop: ConsulLoop) -> Response {
        .text(501, "Roost does not support this call; use policies, roles and tokens")
    }
}
