import Bytes
import Commands
import ConsulProtocol
import Replica
import StateMachine

/// Checks a client's rights before its request is handled.
///
/// As in Consul, an invalid request is refused as invalid before rights are checked, an unknown
/// token is always reported, and a client without rights gets empty lists.
enum TokenGate {
    static func step(_ request: Request, on loop: ConsulLoop) -> HandlerAction {
        var request = request
        let access = request.endpoint.access
        if access == .open { return Dispatch.permitted(request, on: loop) }
        do throws(StateError) {
            let authority = try ClientRole(of: request, on: loop)
            request.accessor = authority.accessor
            let isAllowed =
                authority.isManagement
                || (authority.isOrdinary && loop.settings.tokens.allowsByDefault)
            return switch access {
            case .open: Dispatch.permitted(request, on: loop)
            case .tokens: try TokenHandler.step(request, authority, loop)
            case .management:
                authority.isManagement
                    ? Dispatch.permitted(request, on: loop)
                    : refused(request, authority, lacks: RequiredRight.of(request, loop))
            case .shared, .agent:
                if isAllowed {
                    Dispatch.permitted(request, on: loop)
                } else if authority == .unknown {
                    unknown(request, loop)
                } else if access == .agent {
                    try AgentDenial.step(request, loop)
                } else {
                    try denied(request, loop)
                }
            }
        } catch {
            return .respond(.text(500, "\(error)"))
        }
    }

    static func refused(
        _ request: Request,
        _ authority: ClientRole,
        lacks right: AccessRight
    ) -> HandlerAction {
        authority == .unknown
            ? refused(request, ErrorTexts.unknownToken) : refused(request, lacks: right)
    }

    /// Refuses a request whose token exists.
    static func refused(_ request: Request, lacks right: AccessRight) -> HandlerAction {
        refused(request, ErrorTexts.denied(request.accessor, lacks: right))
    }

    private static func refused(_ request: Request, _ text: String) -> HandlerAction {
        var response = Response.text(403, text)
        if request.endpoint.saysIndexOfRefusals(request) {
            response.head.metadata = ResponseMetadata(index: 1, knowsLeader: false)
        }
        return .respond(response)
    }

    // MARK: Unknown tokens

    private static func unknown(_ request: Request, _ loop: ConsulLoop) -> HandlerAction {
        let refusal = refused(request, ErrorTexts.unknownToken)
        switch request.endpoint {
        // These would tell the leader something.
        case .sessionRenew, .agentCheckPass, .agentCheckWarn, .agentCheckFail, .agentCheckUpdate,
            .agentLeave, .agentForceLeave, .agentJoin, .agentAlive:
            return refusal
        default:
            guard case .respond(let response) = Dispatch.permitted(request, on: loop) else {
                return refusal
            }
            let isItsOwn = response.head.status == 400 || response.head.status == 413
            let comesFirst: [Endpoint] = [.key, .catalogDeregister, .catalogNodes]
            let isFirst = isItsOwn || comesFirst.contains(request.endpoint)
            return isFirst ? .respond(response) : refusal
        }
    }

    // MARK: Tokens without rights

    private static func denied(_ request: Request, _ loop: ConsulLoop) throws(StateError)
        -> HandlerAction
    {
        switch request.endpoint {
        case .transaction: return TransactionHandler.denied(request, loop)
        case .sessionRenew: return try renewal(request, loop)
        case .catalogDeregister: return try deregistration(request, loop)
        case .sessionDestroy: return try destruction(request, loop)
        case .agentMembers, .agentServices, .agentChecks:
            let step = Dispatch.permitted(request, on: loop)
            guard case .respond(var response) = step, response.head.status == 200 else {
                return step
            }
            let nothing = request.endpoint == .agentMembers ? "[]" : "{}"
            response.head.isFiltered =
                request.tellsHiding && !response.body.elementsEqual(nothing.utf8)
            response.body = Array(nothing.utf8)
            return .respond(response)
        // Always empty.
        case .coordinateNodes, .eventList, .preparedQueries:
            return Dispatch.permitted(request, on: loop)
        case .agentSelf, .agentVersion, .agentHost, .agentMetrics, .agentMaintenance, .agentReload,
            .agentLeave, .agentForceLeave, .agentJoin, .agentAlive, .raftConfiguration,
            .operatorUsage:
            return refused(request, lacks: RequiredRight.of(request, loop))
        default: return denied(Dispatch.permitted(request, on: loop), request, loop)
        }
    }

    private static func denied(
        _ step: HandlerAction,
        _ request: Request,
        _ loop: ConsulLoop
    ) -> HandlerAction {
        func refusal() -> HandlerAction {
            refused(request, lacks: RequiredRight.of(request, loop))
        }
        switch step {
        case .ask(var query, let options):
            if case .key = query.subject { return refusal() }
            query.isHidden = true
            // Whether rows are hidden does not depend on a filter (Consul 1.20).
            query.filter = ""
            query.tellsHiding = request.tellsHiding
            return .ask(query, options)
        case .respond(let response):
            // An invalid request is refused as such, except for the fields of a session.
            let isFirst = response.head.status == 400 || request.endpoint != .sessionCreate
            return isFirst && response.head.status != 200 ? step : refusal()
        case .wait: return step
        case .propose, .operate, .collect, .reload, .export: return refusal()
        }
    }

    private static func renewal(_ request: Request, _ loop: ConsulLoop) throws(StateError)
        -> HandlerAction
    {
        if let refusal = SessionHandler.identifierRefusal(request) { return .respond(refusal) }
        guard let node = try sessionNode(request.suffixName, loop) else {
            if let step = ReadStep.wait(request, loop, for: .leader) { return step }
            return .respond(.text(404, "Session id '\(request.suffixName)' not found"))
        }
        return refused(request, lacks: AccessRight(.session, .write, on: node))
    }

    private static func destruction(
        _ request: Request,
        _ loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        if let refusal = SessionHandler.identifierRefusal(request) { return .respond(refusal) }
        guard let node = try sessionNode(request.suffixName, loop) else {
            return ReadStep.wait(request, loop, for: .leader) ?? .respond(.yes)
        }
        return refused(request, lacks: AccessRight(.session, .write, on: node))
    }

    /// The node of a session; nil: there is no such session.
    private static func sessionNode(
        _ id: ByteString,
        _ loop: ConsulLoop
    ) throws(StateError) -> ByteString? {
        try loop.replica.read { view throws(StateError) in
            try view.consulSession(id)?.definition.node
        }
    }

    private static func deregistration(
        _ request: Request,
        _ loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        let step = Dispatch.permitted(request, on: loop)
        if case .respond = step { return step }
        let body: DeregisterBody
        do throws(DecodeError) {
            body = try DeregisterBody(json: request.json(loop.limits))
        } catch {
            return .respond(.text(400, error.text))
        }
        let (node, service, check) = (body.node, body.serviceID, body.checkID)
        if !service.bytes.isEmpty {
            let found = try loop.replica.read { view throws(StateError) in
                try view.service(node: node, id: service)
            }
            guard let found else {
                return .respond(.text(500, "Unknown service ID '\(service)'"))
            }
            return refused(request, lacks: AccessRight(.service, .write, on: found.definition.name))
        }
        if !check.bytes.isEmpty {
            let found = try loop.replica.read { view throws(StateError) in
                try view.check(node: node, id: check)
            }
            guard let found else { return .respond(.text(500, "Unknown check ID '\(check)'")) }
            let name = found.definition.serviceName
            if !name.bytes.isEmpty {
                return refused(request, lacks: AccessRight(.service, .write, on: name))
            }
        }
        return refused(request, lacks: AccessRight(.node, .write, on: node))
    }
}

extension Request {
    /// Whether its client is told that rows were hidden from it. One without a token is not, since
    /// it could tell that there are any (Server.maskResultsFilteredByACLs).
    fileprivate var tellsHiding: Bool {
        accessor != nil && accessor != TokenDefinition.anonymous
    }
}

extension Endpoint {
    /// Whether a 403 has the index headers.
    fileprivate func saysIndexOfRefusals(_ request: Request) -> Bool {
        switch self {
        case .coordinateNodes, .aclTokens, .aclPolicies, .aclPolicyByName, .aclEmptyList: true
        case .preparedQueries, .aclToken, .aclPolicy, .aclGet, .aclGetPutDelete:
            request.method == .get
        default: saysIndexOfFailures
        }
    }
}

/// Replaces results that a client may not read.
enum Hiding {
    /// Keeps the index of keys, sessions and tokens, so a blocked client learns that something has
    /// changed, but not what.
    static func hide(_ evaluation: inout QueryResult, _ query: StateQuery) {
        guard evaluation.response.head.status < 500 else { return }
        var nothing = nothing(for: query.subject)
        nothing.head.isFiltered =
            query.tellsHiding && !evaluation.isMissing
            && evaluation.response.body != nothing.body
        evaluation.isMissing = false
        evaluation.response = nothing
    }

    private static func nothing(for subject: StateQuery.Subject) -> Response {
        switch subject {
        case .key, .tree, .agentService, .token, .ownToken: .empty(404)
        case .keys(let prefix, _): prefix.bytes.isEmpty ? json("[]") : .empty(404)
        case .services, .usage: json("{}")
        case .node: json("null")
        case .nodeServices: json("{\"Node\":null,\"Services\":null}")
        case .session, .nodeSessions, .sessions, .nodes, .serviceInstances, .nodeHealth,
            .serviceChecks, .serviceHealth, .state, .tokens:
            json("[]")
        }
    }

    private static func json(_ text: String) -> Response { .json(Array(text.utf8)) }
}
