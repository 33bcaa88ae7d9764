/// The endpoints of the HTTP API.
enum Endpoint: UInt8, CaseIterable {
    /// Also every path that is none of the API.
    case root
    case key
    case transaction
    case sessionCreate, sessionDestroy, sessionRenew, sessionInfo, sessionNode, sessionList
    case catalogRegister, catalogDeregister, catalogDatacenters, catalogNodes, catalogServices
    case catalogService, catalogNode, catalogNodeServices
    case healthNode, healthChecks, healthService, healthState
    case agentSelf, agentVersion, agentHost, agentMetrics, agentMembers, agentServices
    case agentService, agentChecks, agentHealthByID, agentHealthByName
    case agentServiceRegister, agentServiceDeregister, agentServiceMaintenance
    case agentCheckRegister, agentCheckDeregister, agentCheckPass, agentCheckWarn
    case agentCheckFail, agentCheckUpdate, agentMaintenance, agentReload
    case agentLeave, agentForceLeave, agentJoin, agentAlive
    case statusLeader, statusPeers
    case coordinateDatacenters, coordinateNodes, eventList, preparedQueries
    case raftConfiguration, operatorUsage
    case operatorMembers, operatorRemove, operatorPromote, operatorDemote, operatorTransfer
    case operatorRefill, operatorRaiseLevel
    case livez, readyz
    case logLevel, znodes
    case snapshot
    case aclBootstrap, aclTokens, aclTokenCreate, aclTokenSelf, aclToken
    case aclPolicies, aclPolicy, aclPolicyByName, aclEmptyList, aclReplication
    /// The rest of /v1/acl, which is not supported, by allowed methods.
    case aclGet, aclPut, aclPost, aclGetPutDelete

    /// The path that names it in logs and traces.
    var path: String { RouteTable.path(of: self) }

    /// Whether the rest of the path may be a secret.
    var hasSecretSuffix: Bool { access == .tokens }

    var bodyKind: BodyLimit.Kind {
        self == .key ? .keyValue : self == .transaction ? .transaction : .other
    }

    /// Whether it reads the state; its read options are validated before anything else.
    var isRead: Bool {
        switch self {
        case .key, .sessionInfo, .sessionNode, .sessionList, .catalogNodes,
            .catalogServices, .catalogService, .catalogNode, .catalogNodeServices, .healthNode,
            .healthChecks, .healthService, .healthState, .statusLeader, .statusPeers,
            .operatorUsage:
            true
        default: false
        }
    }

    /// Whether it writes definitions, which have no optional fields at the cluster's first level.
    var takesDefinitions: Bool {
        switch self {
        case .agentServiceRegister, .agentCheckRegister, .agentForceLeave, .catalogRegister,
            .sessionCreate, .transaction:
            true
        default: false
        }
    }

    /// Lists that ignore `?filter=`, as in Consul.
    var listsUnfiltered: Bool {
        switch self {
        case .key, .sessionNode, .sessionList, .aclTokens, .aclPolicies: true
        default: false
        }
    }

    /// Reads that newer versions of Consul also serve for peered clusters.
    var isOfCatalog: Bool {
        switch self {
        case .catalogNodes, .catalogServices, .catalogService, .catalogNode, .catalogNodeServices,
            .healthNode, .healthChecks, .healthService, .healthState:
            true
        default: false
        }
    }

    /// Whether an error response has the index headers.
    var saysIndexOfFailures: Bool {
        switch self {
        case .key, .catalogDatacenters, .statusLeader, .statusPeers: false
        default: isRead
        }
    }

    /// Whether `?ns=` is ignored, as in Consul.
    var ignoresNamespaces: Bool {
        switch self {
        case .transaction, .catalogDatacenters, .catalogNodes, .statusLeader, .statusPeers,
            .agentSelf, .agentVersion, .agentHost, .agentMetrics, .agentMembers, .agentMaintenance,
            .agentReload, .agentLeave, .agentForceLeave, .agentJoin, .agentAlive:
            true
        default: false
        }
    }

    /// Whether `?dc=` is ignored: the agent answers for itself, and a catalog registration names
    /// its datacenter in the body.
    var ignoresDatacenters: Bool {
        switch self {
        case .catalogRegister, .catalogDeregister, .catalogDatacenters, .agentSelf, .agentVersion,
            .agentHost, .agentMetrics, .agentMembers, .agentServices, .agentService, .agentChecks,
            .agentHealthByID, .agentHealthByName, .agentServiceRegister, .agentServiceDeregister,
            .agentServiceMaintenance, .agentCheckRegister, .agentCheckDeregister, .agentCheckPass,
            .agentCheckWarn, .agentCheckFail, .agentCheckUpdate, .agentMaintenance, .agentReload,
            .agentLeave, .agentForceLeave, .agentJoin, .agentAlive:
            true
        default: false
        }
    }

    /// Whether it works without the replicated state, and so also on a node whose state is corrupt.
    var isAboutNode: Bool {
        switch self {
        case .root, .statusLeader, .statusPeers, .agentVersion, .agentHost, .agentMetrics,
            .operatorMembers, .operatorRemove, .operatorPromote, .operatorDemote,
            .operatorTransfer, .operatorRefill, .operatorRaiseLevel, .livez, .readyz, .logLevel:
            true
        default: false
        }
    }

    /// Allowed methods; nil: any.
    var methods: Methods? {
        switch self {
        case .root, .livez, .readyz: nil
        case .logLevel: [.get, .put]
        case .key: [.get, .put, .delete]
        case .transaction, .sessionCreate, .sessionDestroy, .sessionRenew, .catalogRegister,
            .catalogDeregister, .agentServiceRegister, .agentServiceDeregister,
            .agentServiceMaintenance, .agentCheckRegister, .agentCheckDeregister, .agentCheckPass,
            .agentCheckWarn, .agentCheckFail, .agentCheckUpdate, .agentMaintenance, .agentReload,
            .agentLeave, .agentForceLeave, .agentJoin, .agentAlive, .operatorRemove,
            .operatorPromote, .operatorDemote, .operatorTransfer, .operatorRefill,
            .operatorRaiseLevel:
            .put
        case .preparedQueries: [.get, .post]
        case .snapshot: [.get, .put]
        case .aclPut, .aclBootstrap, .aclTokenCreate: .put
        case .aclPost: .post
        case .aclGetPutDelete, .aclToken, .aclPolicy: [.get, .put, .delete]
        default: .get
        }
    }
}

/// A set of HTTP methods.
struct Methods: OptionSet {
    let rawValue: UInt8

    static let get = Methods(rawValue: 1)
    static let put = Methods(rawValue: 2)
    static let delete = Methods(rawValue: 4)
    static let post = Methods(rawValue: 8)

    /// The value of the Allow header. OPTIONS is always allowed.
    var allowed: String {
        let names: [(Methods, String)] = [
            (.get, "GET"), (.put, "PUT"), (.delete, "DELETE"), (.post, "POST"),
        ]
        return "OPTIONS," + names.filter { contains($0.0) }.map(\.1).joined(separator: ",")
    }
}
