import Bytes
import Commands
import ConsulProtocol
import NIOCore
import Replica
import StateMachine

/// /v1/acl/: tokens, and the one policy that exists. All of it requires the management policy,
/// except the bootstrap, a client's own token, and constant responses.
enum TokenHandler {
    static func step(
        _ request: Request,
        _ authority: ClientRole,
        _ loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        switch request.endpoint {
        case .aclBootstrap: return try bootstrap(request, loop)
        case .aclReplication: return .respond(TokenResponses.replication)
        case .aclTokenSelf:
            let secret = request.secret(loop.settings.tokens)
            return read(request, loop, .ownToken(secret: secret))
        case .aclTokenCreate: return create(request, authority, loop)
        case .aclToken: return try one(request, authority, loop)
        default: break
        }
        guard authority.isManagement else { return refused(request, authority, loop) }
        switch request.endpoint {
        case .aclTokens: return read(request, loop, .tokens(selection(request)))
        case .aclPolicies: return try policies(loop)
        case .aclPolicy where request.method == .get:
            if request.suffix.isEmpty { return badRequest("Missing policy ID") }
            if let error = invalidID(request.suffixName, of: "policy") { return error }
            return try policy(request.suffixName == TokenDefinition.management, loop)
        case .aclPolicyByName: return try policy(request.suffixName == BuiltinPolicy.name, loop)
        case .aclEmptyList:
            return .respond(.json(Array("[]".utf8), metadata: loop.metadata(index: 1)))
        default:
            let text = "Roost does not support custom ACL policies, roles or auth methods; use "
            return .respond(.text(501, text + "the policy \(BuiltinPolicy.name)"))
        }
    }

    private static func refused(
        _ request: Request,
        _ authority: ClientRole,
        _ loop: ConsulLoop
    ) -> HandlerAction {
        TokenGate.refused(request, authority, lacks: RequiredRight.of(request, loop))
    }

    // MARK: Reading

    private static func read(
        _ request: Request,
        _ loop: ConsulLoop,
        _ subject: StateQuery.Subject
    ) -> HandlerAction {
        ReadStep.make(request, loop, subject, saysConsistency: false)
    }

    private static func selection(_ request: Request) -> StateQuery.TokenSelection {
        let parameters = request.parameters
        for name in ["role", "authmethod"] where !parameters.first(name).isEmpty { return .none }
        let policy = parameters.first("policy")
        return policy.isEmpty ? .all : .ofPolicy(ByteString(policy))
    }

    private static func policies(_ loop: ConsulLoop) throws(StateError) -> HandlerAction {
        let index = try firstIndex(loop)
        var json = JSONWriter()
        json.beginArray()
        TokenResponses.policy(createIndex: index, withRules: false, &json)
        json.endArray()
        return .respond(.json(json.bytes, metadata: loop.metadata(index: index)))
    }

    private static func policy(_ isThere: Bool, _ loop: ConsulLoop) throws(StateError)
        -> HandlerAction
    {
        let index = try firstIndex(loop)
        guard isThere else {
            var response = Response.text(404, ErrorTexts.missingPolicy)
            response.head.metadata = loop.metadata(index: index)
            return .respond(response)
        }
        var json = JSONWriter()
        TokenResponses.policy(createIndex: index, withRules: true, &json)
        return .respond(.json(json.bytes, metadata: loop.metadata(index: index)))
    }

    private static func firstIndex(_ loop: ConsulLoop) throws(StateError) -> UInt64 {
        try table(loop).firstIndex
    }

    private static func table(_ loop: ConsulLoop) throws(StateError) -> TokenTable {
        try loop.replica.read { view throws(StateError) in try view.tokenTable }
    }

    // MARK: The first token

    /// Creates the first management token. No rights are needed, so a request that would fail is
    /// refused before it becomes a log entry. An initial management token of the configuration
    /// counts as the first, even before it is created.
    private static func bootstrap(
        _ request: Request,
        _ loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        let settings = loop.settings.tokens
        let last = try table(loop).bootstrapIndex
        let resetIndex = last > 0 ? settings.bootstrapReset() : 0
        if last > 0, resetIndex != last {
            let error: TokenError =
                resetIndex == 0
                ? .bootstrapped(index: last) : .otherBootstrap(named: resetIndex, index: last)
            return .respond(.text(403, ErrorTexts.text(error)))
        }
        if last == 0, !settings.initialManagement.isEmpty {
            return failure("initial management token is not created yet; retry")
        }
        var secret = loop.newIdentifier()
        if let body = request.body, body.readableBytes > 0 {
            do throws(DecodeError) {
                secret = try BootstrapBody(json: request.json(loop.limits)).secret ?? secret
            } catch {
                return .respond(.text(400, "Request decode failed: \(error.text)"))
            }
            if let reason = UUIDText.parseError(secret.bytes) {
                return .respond(.text(400, "Request decode failed: BootstrapSecret: \(reason)"))
            }
        }
        let token = TokenDefinition(
            accessor: loop.newIdentifier(),
            secret: secret,
            description: "Bootstrap Token (Global Management)",
            policies: [TokenDefinition.management]
        )
        let command = BootstrapTokens(
            token: token,
            resetIndex: resetIndex
        )
        return .propose([command.encode(request.commandHeader)], .token(hasID: true))
    }

    // MARK: One token

    private static let reserved = Array("00000000-0000-0000-0000-0000000000".utf8)

    private static func badRequest(_ text: String) -> HandlerAction {
        .respond(.text(400, "Bad request: \(text)"))
    }

    private static func failure(_ text: String) -> HandlerAction { .respond(.text(500, text)) }

    private static func body(_ request: Request, _ loop: ConsulLoop) throws(DecodeError)
        -> TokenBody
    {
        let body: TokenBody
        do throws(DecodeError) {
            body = try TokenBody(json: request.json(loop.limits))
        } catch {
            throw DecodeError("Token decoding failed: \(error.text)")
        }
        let bytes = body.description?.bytes.count ?? 0
        guard bytes <= loop.limits.tokenDescriptionBytesMax else {
            throw DecodeError("Description of \(bytes) bytes too large")
        }
        return body
    }

    private static func one(
        _ request: Request,
        _ authority: ClientRole,
        _ loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        if request.suffix.isEmpty {
            return request.method == .put
                ? create(request, authority, loop) : badRequest("Missing token ID")
        }
        let clone = Array("/clone".utf8)
        guard request.method == .put, request.suffix.count > clone.count,
            request.suffix.suffix(clone.count).elementsEqual(clone)
        else {
            let accessor = request.suffixName.lowercased
            return switch request.method {
            case .get: self.get(accessor, request, authority, loop)
            case .put: update(accessor, request, authority, loop)
            default: delete(accessor, request, authority, loop)
            }
        }
        let accessor = ByteString(Array(request.suffix.dropLast(clone.count))).lowercased
        return try self.clone(accessor, request, authority, loop)
    }

    private static func get(
        _ accessor: ByteString,
        _ request: Request,
        _ authority: ClientRole,
        _ loop: ConsulLoop
    ) -> HandlerAction {
        guard authority.isManagement else { return refused(request, authority, loop) }
        return invalidID(accessor, of: "token") ?? read(request, loop, .token(accessor: accessor))
    }

    /// The error of a read by an ID that is no UUID.
    private static func invalidID(_ id: ByteString, of resource: String) -> HandlerAction? {
        guard let reason = UUIDText.lookupError(id.bytes) else { return nil }
        var response = Response.text(500, lookupFailed(reason, of: resource))
        response.head.metadata = ResponseMetadata(index: 1, knowsLeader: false)
        return .respond(response)
    }

    private static func lookupFailed(_ reason: String, of resource: String = "token") -> String {
        "failed acl \(resource) lookup: index error: \(reason)"
    }

    private static func create(
        _ request: Request,
        _ authority: ClientRole,
        _ loop: ConsulLoop
    ) -> HandlerAction {
        let body: TokenBody
        do throws(DecodeError) { body = try self.body(request, loop) } catch {
            return badRequest(error.text)
        }
        guard authority.isManagement else { return refused(request, authority, loop) }
        // Secrets are compared as sent, so the case is kept.
        let (accessor, secret) = (body.accessor.lowercased, body.secret)
        if let problem = identifierProblem(accessor, secret) { return failure(problem) }
        return set(
            TokenDefinition(
                accessor: accessor.bytes.isEmpty ? loop.newIdentifier() : accessor,
                secret: secret.bytes.isEmpty ? loop.newIdentifier() : secret,
                description: body.description ?? "",
                isLocal: body.isLocal
            ),
            isNew: true,
            body,
            request
        )
    }

    /// Validates the IDs that a client has chosen.
    private static func identifierProblem(_ accessor: ByteString, _ secret: ByteString) -> String? {
        if !accessor.bytes.isEmpty {
            if let reason = UUIDText.lookupError(accessor.bytes) {
                return "Failed acl token lookup by accessor: \(lookupFailed(reason))"
            }
            if UUIDText.parseError(accessor.bytes) != nil {
                return "Invalid Token: AccessorID is not a valid UUID"
            }
        }
        if !secret.bytes.isEmpty, UUIDText.parseError(secret.bytes) != nil {
            return "Invalid Token: SecretID is not a valid UUID"
        }
        for chosen in [accessor, secret] where chosen.bytes.starts(with: reserved) {
            return "Invalid Token: UUIDs with the prefix \"\(ByteString(reserved))\" are reserved"
        }
        return nil
    }

    private static func update(
        _ accessor: ByteString,
        _ request: Request,
        _ authority: ClientRole,
        _ loop: ConsulLoop
    ) -> HandlerAction {
        let body: TokenBody
        do throws(DecodeError) { body = try self.body(request, loop) } catch {
            return badRequest(error.text)
        }
        guard body.accessor.bytes.isEmpty || body.accessor.lowercased == accessor else {
            return badRequest("Token Accessor ID in URL and payload do not match")
        }
        guard authority.isManagement else { return refused(request, authority, loop) }
        if let reason = UUIDText.lookupError(accessor.bytes) {
            return failure("Failed acl token lookup by accessor: \(lookupFailed(reason))")
        }
        let token = TokenDefinition(
            accessor: accessor,
            secret: body.secret,
            description: body.description ?? "",
            isLocal: body.isLocal
        )
        return set(token, isNew: false, body, request)
    }

    private static func set(
        _ token: TokenDefinition,
        isNew: Bool,
        _ body: TokenBody,
        _ request: Request
    ) -> HandlerAction {
        if let problem = body.problem() { return failure(problem) }
        var token = token
        do throws(DecodeError) { token.policies = try body.policyIDs() } catch {
            return failure(error.text)
        }
        let command = SetToken(token, isNew: isNew)
        return .propose([command.encode(request.commandHeader)], .token(hasID: false))
    }

    /// Creates another token with the same rights.
    private static func clone(
        _ accessor: ByteString,
        _ request: Request,
        _ authority: ClientRole,
        _ loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        let body: TokenBody
        do throws(DecodeError) { body = try self.body(request, loop) } catch {
            return badRequest(error.text)
        }
        guard authority.isManagement else { return refused(request, authority, loop) }
        let found = try loop.replica.read { view throws(StateError) in
            try view.token(accessor: accessor)
        }
        guard let found else { return .respond(.text(403, ErrorTexts.unknownToken)) }
        var token = found.definition
        token.accessor = loop.newIdentifier()
        token.secret = loop.newIdentifier()
        if let description = body.description, !description.bytes.isEmpty {
            token.description = description
        }
        let command = SetToken(token, isNew: true)
        return .propose([command.encode(request.commandHeader)], .token(hasID: false))
    }

    private static func delete(
        _ accessor: ByteString,
        _ request: Request,
        _ authority: ClientRole,
        _ loop: ConsulLoop
    ) -> HandlerAction {
        guard case .management(let own) = authority else {
            return refused(request, authority, loop)
        }
        if UUIDText.lookupError(accessor.bytes) != nil {
            return failure("Accessor ID is missing or an invalid UUID")
        }
        if accessor == TokenDefinition.anonymous {
            return failure("Delete operation not permitted on the anonymous token")
        }
        if accessor == own {
            return failure("Deletion of the request's authorization token is not permitted")
        }
        let command = DeleteToken(accessor: accessor)
        return .propose([command.encode(request.commandHeader)], .catalogWrite)
    }
}
