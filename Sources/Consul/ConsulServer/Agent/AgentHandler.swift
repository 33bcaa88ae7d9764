import AdminProtocol
import AgentAPI
import Bytes
import Clocks
import ConsulACL
import ConsulProtocol
import Fairness
import HTTP
import LogCommands
import NIOCore
import Replica
import StateMachine

/// Serves /v1/agent/ at a server, with `AgentCatalog` as the store of `AgentAPI`.
enum AgentHandler {
    /// The server's own service and check in the catalog.
    static let ownService = ServiceDefinition.ofServers
    static let ownCheck = CheckDefinition.ofAgent

    private typealias Input = (request: AgentRequest, call: AgentCall)

    static func route(for route: AgentEndpoint) -> Route {
        Route(
            needs: route.isPublic ? Need<Input>.nothing : Need<Input>.decoded(requirement),
            decode: { (request: Request, loop: ConsulLoop) throws(Response) -> Input in
                try decode(request, of: route, on: loop)
            },
            handler: { input, request, loop throws(StateError) in
                try handle(input, for: request, on: loop, renewed: nil)
            }
        )
    }

    private static func decode(
        _ request: Request,
        of route: AgentEndpoint,
        on loop: ConsulLoop
    ) throws(Response) -> Input {
        let own = AgentRequest(
            route: route,
            suffix: request.suffixName,
            parameters: request.parameters,
            accept: request.accept
        )
        let (node, limits) = (loop.place.node, loop.limits)
        let call = try request.decodeBytes { body throws(Response) in
            let body = body ?? ByteBuffer()
            return try own.decode(body: body.readableBytesSpan, at: node, limits: limits)
        }
        return (own, call)
    }

    private static func requirement(
        of input: Input,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> Requirement {
        switch try store(for: request, on: loop).requirement(of: input.call, for: input.request) {
        case .rights(let rights):
            return .rights(rights.map(WriteRight.fixed))
        case .metrics(let right):
            let rights = request.authorizer?.rights
            return rights.map(AgentRequirement.grantsMetrics) == true ? .nothing : .right(right)
        case .missing(let right, var response):
            switch input.call {
            case .deregisterService, .deregisterCheck:
                // The request was allowed, and another one has done its work.
                if request.repeatCount > 0 { response = .empty(200) }
            default: break
            }
            // A follower may not yet have applied what another server has just registered.
            let wait = input.call.isChange ? request.wait(for: .leader, on: loop) : nil
            return .missing(right, otherwise: wait ?? .respond(response))
        }
    }

    /// - Parameter renewed: see `AgentChanges.action`.
    private static func handle(
        _ input: Input,
        for request: Request,
        on loop: ConsulLoop,
        renewed: CheckKey?
    ) throws(StateError) -> HandlerAction {
        guard input.call.isChange else { return try serve(input, for: request, on: loop) }
        if !loop.status.knowsLeader,
            loop.status.lastContactMilliseconds > ConsulLimits.pendingAfterMilliseconds,
            let action = try keep(input, for: request, on: loop)
        {
            return action
        }
        let next = request.then { (refusal: Refusal, request, loop) throws(StateError) in
            guard refusal == .noLeader || !loop.status.knowsLeader,
                let action = try keep(input, for: request, on: loop)
            else { return .respond(OutcomeResponse.respond(refusal)) }
            return action
        }
        // A change must see the leader's state. With a stale one, a check that has just become
        // critical would look unchanged, and no log entry would make it pass again.
        if let wait = request.wait(for: .leader, on: loop) {
            return .attempt(try renew(input, for: request, on: loop) ?? wait, otherwise: next)
        }
        let action = try serve(input, for: request, on: loop, renewed: renewed)
        guard case .attempt(let inner, let other) = action else {
            return .attempt(action, otherwise: next)
        }
        return .attempt(inner) { $0 == .noLeader ? next($0) : other($0) }
    }

    /// Sends a heartbeat to the leader ahead of the request's barrier, which then confirms it.
    /// - Returns: the wait for that barrier; nil if the call is no heartbeat of a known check.
    private static func renew(
        _ input: Input,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction? {
        guard case .updateCheck(let id, _, _) = input.call,
            let check = try store(for: request, on: loop).check(id)
        else { return nil }
        let heartbeat = AgentChange.updateCheck(check, status: check.status, output: check.output)
        if try AgentPlacement.isStray(heartbeat, client: request.client, on: loop) { return nil }
        let key = CheckKey(node: check.node, check: check.id)
        loop.replica.touch(check: key)
        var request = request
        request.next = { request, loop throws(StateError) in
            try handle(input, for: request, on: loop, renewed: key)
        }
        return .wait(request, .leader)
    }

    /// Keeps a change until there is a leader, as Consul's agent does. Returns nil unless it
    /// concerns a program on this server's machine: others can move to a server that has a leader.
    private static func keep(
        _ input: Input,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction? {
        let outcome = try store(for: request, on: loop).outcome(of: input.call, for: request.caller)
        guard case .change(let change) = outcome, !loop.isRetiring,
            try AgentPlacement.isOfOwnMachine(change, client: request.client, on: loop),
            try !AgentPlacement.isStray(change, client: request.client, on: loop)
        else { return nil }
        return try keep(change, for: request, on: loop)
    }

    private static func serve(
        _ input: Input,
        for request: Request,
        on loop: ConsulLoop,
        renewed: CheckKey? = nil
    ) throws(StateError) -> HandlerAction {
        let catalog = store(for: request, on: loop)
        if let list = try catalog.list(of: input.call, for: request.caller) {
            return respond(with: list)
        }
        switch try catalog.outcome(of: input.call, for: request.caller) {
        case .respond(let response): return .respond(response)
        case .wait(let service, _, let options)
        where catalog.entry(ofService: service.definition.id) != nil:
            let response = ServiceDescription.response(
                service.definition,
                datacenter: catalog.datacenter
            )
            return respond(response, after: options.pendingWait, on: loop)
        case .wait(let service, _, var options):
            let subject = StateQuery.Subject.agentService(
                node: service.node,
                id: service.definition.id
            )
            options.index = try loop.replica.read { view throws(StateError) in
                max(try view.nodeIndex(service.node), loop.replica.restores.queryIndexMin)
            }
            return QueryRequest(query: StateQuery(subject: subject), options: options)
                .action(for: request)
        case .change(let change):
            return try perform(change, for: request, on: loop, renewed: renewed)
        case .operate(let operation): return try perform(operation, for: request, on: loop)
        }
    }

    private static func store(for request: Request, on loop: ConsulLoop) -> PendingStore<
        AgentCatalog
    > {
        let catalog = AgentCatalog(client: request.client, loop: loop, owner: request.owner)
        return PendingStore(lower: catalog, entries: loop.services.pending.entries)
    }

    private static func respond(with list: AgentList) -> HandlerAction {
        guard list.isLong else { return .respond(list.response()) }
        return .respondLater { deferred in
            deferred.read { _ throws(StateError) -> Response in
                list.response()
            } then: { response, _ in
                .respond(response)
            }
        }
    }

    private static func respond(_ response: Response, after pause: TimeAmount, on loop: ConsulLoop)
        -> HandlerAction
    {
        .respondLater { deferred in
            loop.eventLoop.assumeIsolated().scheduleTask(in: pause) {
                if deferred.isWanted { deferred.send(response) }
            }
        }
    }

    /// A repeated deregistration succeeds. Other calls learn that they have to register again.
    private static func response(toStray change: AgentChange) -> Response {
        switch change {
        case .updateCheck(let check, _, _): .unknownCheck(check.id)
        case .maintenance(let check, _): .unknownService(check.serviceID)
        case .registerCheck(_, let service?, _): .unknownService(service.definition.id)
        case .deregisterService, .deregisterCheck, .registerService, .registerCheck: .empty(200)
        }
    }

    private static func perform(
        _ change: AgentChange,
        for request: Request,
        on loop: ConsulLoop,
        renewed: CheckKey?
    ) throws(StateError) -> HandlerAction {
        if let name = change.serviceName { loop.notes.subject = (.service, name) }
        if try AgentPlacement.isStray(change, client: request.client, on: loop) {
            return .respond(response(toStray: change))
        }
        guard loop.services.pending.concern(change), change.isOf(node: loop.place.node) else {
            return try AgentChanges(request: request, loop: loop).action(
                for: change,
                renewed: renewed
            )
        }
        return try keep(change, for: request, on: loop)
    }

    private static func keep(
        _ change: AgentChange,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        let pending = loop.services.pending
        let author = PendingEntries.Author(
            secret: loop.secret(sent: request.sentSecret),
            machine: loop.place.storedMachine(loop.machine(of: request.client))
        )
        // Refuse other machines' services: only the catalog can keep their equal IDs apart.
        if case .registerService = change, !loop.place.isOwn(author.machine) {
            return .respond(OutcomeResponse.respond(Refusal.noLeader))
        }
        // The leader may be back, or never have gone, while the catalog refuses the hand-over.
        if case .updateCheck(let check, _, _) = change {
            loop.replica.touch(check: CheckKey(node: check.node, check: check.id))
        }
        let catalog = AgentCatalog(client: request.client, loop: loop)
        return try pending.take(change, by: author, over: catalog).map(HandlerAction.respond)
            ?? .savePending
    }

    private static func perform(
        _ operation: AgentOperation,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        switch operation {
        case .metrics(let asPrometheus): .collect(asPrometheus ? .prometheus : .json)
        case .stream(let kind): .stream(ProcessStream(kind, for: request))
        case .events(let name, let options):
            EventRoutes.list(named: name, options: options, for: request)
        case .reload: .reload
        case .leave: request.waitForRevocations(on: loop) ?? .operate(.leave)
        case .join(let address): AgentMembership.join(address, on: loop)
        case .forceLeave: try AgentMembership.forceLeave(request, on: loop)
        case .members(let isWAN, let filter):
            try AgentMembers.list(isWAN: isWAN, filter: filter, for: request, on: loop)
        case .setToken(let kind, let secret):
            loop.settings.tokens.isEnabled
                ? .setToken(kind: kind, secret: secret)
                : .respond(.text(401, "ACL support disabled"))
        }
    }
}

extension ReadOptions {
    /// The short wait for a service that is not in the catalog yet. No change would wake such a
    /// query, so the client has to poll.
    var pendingWait: TimeAmount {
        .milliseconds(min(waitMilliseconds, ConsulLimits.pendingWaitMilliseconds))
    }
}

extension Request {
    var caller: AgentCaller {
        authorizer.map { AgentCaller(accessor: $0.accessor, rights: $0.rights) } ?? .unrestricted
    }
}

extension AgentChange {
    fileprivate var serviceName: ByteString? {
        switch self {
        case .registerService(let body, _, _): body.name
        case .registerCheck(_, let service, _): service?.definition.name
        case .deregisterService(let service): service.definition.name
        case .deregisterCheck, .updateCheck, .maintenance: nil
        }
    }
}
