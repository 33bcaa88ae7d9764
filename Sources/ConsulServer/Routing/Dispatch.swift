import ConsulProtocol
import Replica

/// Passes a request to the handler of its endpoint.
enum Dispatch {
    static func step(_ request: Request, on loop: ConsulLoop) -> HandlerAction {
        if let refusal = refusal(request, loop) { return .respond(refusal) }
        if let reason = loop.status.notServingReason, !request.endpoint.isAboutNode {
            return .respond(.text(500, reason))
        }
        if loop.status.isLevelDue, request.endpoint.takesDefinitions, loop.mayAwaitStart() {
            return .wait(request, .consistent)
        }
        return loop.settings.tokens.isEnabled
            ? TokenGate.step(request, on: loop) : permitted(request, on: loop)
    }

    /// Handles a request whose client has the right to it.
    static func permitted(_ request: Request, on loop: ConsulLoop) -> HandlerAction {
        switch request.endpoint {
        case .root: .respond(StatusHandler.root(request))
        case .key: KeyHandler.step(request, loop)
        case .transaction: TransactionHandler.step(request, loop)
        case .sessionCreate: SessionHandler.create(request, loop)
        case .sessionDestroy: SessionHandler.destroy(request, loop)
        case .sessionRenew: SessionHandler.renew(request, loop)
        case .sessionInfo: SessionHandler.info(request, loop)
        case .sessionNode: SessionHandler.node(request, loop)
        case .sessionList: SessionHandler.list(request, loop)
        case .catalogRegister: CatalogHandler.register(request, loop)
        case .catalogDeregister: CatalogHandler.deregister(request, loop)
        case .catalogDatacenters: .respond(CatalogHandler.datacenters(request, loop))
        case .catalogNodes: CatalogHandler.nodes(request, loop)
        case .catalogServices: CatalogHandler.services(request, loop)
        case .catalogService: CatalogHandler.service(request, loop)
        case .catalogNode: CatalogHandler.node(request, loop)
        case .catalogNodeServices: CatalogHandler.nodeServices(request, loop)
        case .healthNode: HealthHandler.node(request, loop)
        case .healthChecks: HealthHandler.checks(request, loop)
        case .healthService: HealthHandler.service(request, loop)
        case .healthState: HealthHandler.state(request, loop)
        case .statusLeader: .respond(StatusHandler.leader(request, loop))
        case .statusPeers: .respond(StatusHandler.peers(request, loop))
        case .coordinateDatacenters, .coordinateNodes, .eventList, .preparedQueries:
            .respond(StatusHandler.standIn(request, loop))
        case .raftConfiguration: .respond(StatusHandler.raftConfiguration(loop))
        case .operatorUsage: StatusHandler.usage(request, loop)
        case .agentLeave, .agentForceLeave, .agentJoin, .agentAlive:
            AgentMembership.step(request, loop)
        case .operatorMembers, .operatorRemove, .operatorPromote, .operatorDemote,
            .operatorTransfer, .operatorRefill, .operatorRaiseLevel:
            OperatorHandler.step(request)
        case .livez, .readyz, .logLevel: .respond(NodeHandler.respond(request, loop))
        case .znodes: .respond(ZnodeHandler.respond(request, loop))
        case .snapshot: SnapshotHandler.step(request)
        case .aclBootstrap, .aclTokens, .aclTokenCreate, .aclTokenSelf, .aclToken, .aclPolicies,
            .aclPolicy, .aclPolicyByName, .aclEmptyList, .aclReplication, .aclGet, .aclPut,
            .aclPost, .aclGetPutDelete:
            .respond(.text(401, "ACL support disabled"))
        default: AgentHandler.step(request, loop)
        }
    }

    /// Checks common to all endpoints: method, malformed query, namespaces and datacenters.
    private static func refusal(_ request: Request, _ loop: ConsulLoop) -> Response? {
        if request.endpoint == .root { return nil }
        if let methods = request.endpoint.methods {
            if request.method == .options {
                var response = Response.empty(200)
                response.head.extra = .allow(methods.allowed)
                return response
            }
            if !request.method.isOne(of: methods) {
                var response = Response.text(405, "method \(request.method.name) not allowed")
                response.head.extra = .allow(methods.allowed)
                return response
            }
        }
        if request.parameters.isMalformed { return .empty(500) }
        if request.parameters.isEmpty { return nil }
        let refusal =
            otherNamespace(request) ?? unservedParameter(request)
            ?? otherDatacenter(request, loop.settings)
        guard let refusal else { return nil }
        // Errors in the request itself take precedence.
        if request.endpoint.isRead, case .failure(let error) = ReadStep.options(request, loop) {
            return .text(400, error.text)
        }
        return refusal
    }

    private static func otherNamespace(_ request: Request) -> Response? {
        for name in ["ns", "partition"] where !request.parameters.first(name).isEmpty {
            if name == "ns" && request.endpoint.ignoresNamespaces { continue }
            let feature = name == "ns" ? "Namespaces are" : "Partitions are"
            return .text(
                400,
                "Bad request: Invalid query parameter: \"\(name)\" - "
                    + "\(feature) a Consul Enterprise feature"
            )
        }
        return nil
    }

    /// Refuses a parameter that would restrict the result and is not supported: the client would
    /// take the whole for a part.
    private static func unservedParameter(_ request: Request) -> Response? {
        for (name, reason) in [
            ("peer", "There are no peered clusters"), ("sg", "There are no sameness groups"),
            ("filter", "This endpoint cannot filter"),
        ] where !request.parameters.first(name).isEmpty {
            let isServed =
                name == "filter" ? !request.endpoint.listsUnfiltered : !request.endpoint.isOfCatalog
            if isServed { continue }
            return .text(400, "Bad request: Invalid query parameter: \"\(name)\" - \(reason)")
        }
        return nil
    }

    private static func otherDatacenter(
        _ request: Request,
        _ settings: ConsulSettings
    ) -> Response? {
        let short = request.parameters.first("dc")
        let datacenter = short.isEmpty ? request.parameters.first("datacenter") : short
        guard !datacenter.isEmpty, datacenter != settings.datacenter,
            !request.endpoint.ignoresDatacenters
        else { return nil }
        var response = Response.text(500, "No path to datacenter")
        if request.endpoint.saysIndexOfFailures {
            response.head.metadata = ResponseMetadata(index: 1, knowsLeader: false)
        }
        return response
    }
}
