import ConsulProtocol
import HTTP
import LogCommands
import Logging
import Replica

/// A request that counts against a rate, by the name of the RPC that Consul makes for it.
///
/// As in Consul, those of status, operators, snapshots and /v1/agent/ do not count. Nor do probes,
/// and what keeps an agent working: its heartbeats, and its queries for servers and rights.
struct LimitedOperation: Equatable {
    let name: String
    let isWrite: Bool
}

extension LimitedOperation {
    typealias Names = (prefix: String, read: String, write: String?, delete: String?)

    // swift-format-ignore
    /// The first row whose prefix fits counts. Without a name for writes all methods read.
    private static let rows: [Names] = [
        ("/v1/kv/", "KVS.Get", "KVS.Apply", nil),
        ("/v1/roost/keys", "KVS.ListKeys", nil, nil),
        ("/v1/roost/sessions", "Session.List", nil, nil),
        ("/v1/roost/locks", "Session.List", nil, nil),
        ("/v1/roost/znode", "Znode.Get", "Znode.Apply", nil),
        ("/v1/txn", "Txn.Read", "Txn.Apply", nil),
        ("/v1/session/renew/", "Session.Get", "Session.Renew", nil),
        ("/v1/session/list", "Session.List", nil, nil),
        ("/v1/session/node/", "Session.NodeSessions", nil, nil),
        ("/v1/session/", "Session.Get", "Session.Apply", nil),
        ("/v1/catalog/register", "Catalog.Register", "Catalog.Register", nil),
        ("/v1/catalog/deregister", "Catalog.Deregister", "Catalog.Deregister", nil),
        ("/v1/catalog/datacenters", "Catalog.ListDatacenters", nil, nil),
        ("/v1/catalog/services", "Catalog.ListServices", nil, nil),
        ("/v1/catalog/service/", "Catalog.ServiceNodes", nil, nil),
        ("/v1/catalog/node/", "Catalog.NodeServices", nil, nil),
        ("/v1/catalog/node-services/", "Catalog.NodeServiceList", nil, nil),
        ("/v1/catalog/", "Catalog.ListNodes", nil, nil),
        ("/v1/internal/address/", "Catalog.ListNodes", nil, nil),
        ("/v1/internal/ui/services", "Internal.ServiceDump", nil, nil),
        ("/v1/internal/ui/nodes", "Internal.NodeDump", nil, nil),
        ("/v1/internal/ui/node/", "Internal.NodeInfo", nil, nil),
        ("/v1/internal/ui/", "Internal.CatalogOverview", nil, nil),
        ("/v1/roost/services", "Internal.ServiceDump", nil, nil),
        ("/v1/roost/nodes", "Internal.NodeDump", nil, nil),
        ("/v1/roost/instances", "Health.ServiceNodes", nil, nil),
        ("/v1/roost/checks", "Health.ChecksInState", nil, nil),
        ("/v1/health/node/", "Health.NodeChecks", nil, nil),
        ("/v1/health/checks/", "Health.ServiceChecks", nil, nil),
        ("/v1/health/state/", "Health.ChecksInState", nil, nil),
        ("/v1/health/", "Health.ServiceNodes", nil, nil),
        ("/v1/coordinate/datacenters", "Coordinate.ListDatacenters", nil, nil),
        ("/v1/coordinate/", "Coordinate.ListNodes", "Coordinate.Update", nil),
        ("/v1/config", "ConfigEntry.Get", "ConfigEntry.Apply", "ConfigEntry.Delete"),
        ("/v1/query/", "PreparedQuery.Execute", "PreparedQuery.Apply", nil),
        ("/v1/query", "PreparedQuery.List", "PreparedQuery.Apply", nil),
        ("/v1/event/fire/", "Internal.EventFire", "Internal.EventFire", nil),
        ("/v1/roost/changes", "History.Follow", nil, nil),
        ("/v1/roost/history", "History.List", nil, nil),
        ("/v1/internal/acl/authorize", "ACL.Authorize", nil, nil),
        ("/v1/internal/acl/explain", "ACL.Authorize", nil, nil),
        ("/v1/acl/bootstrap", "ACL.BootstrapTokens", nil, nil),
        ("/v1/acl/replication", "ACL.ReplicationStatus", nil, nil),
        ("/v1/acl/login", "ACL.Login", "ACL.Login", nil),
        ("/v1/acl/logout", "ACL.Logout", "ACL.Logout", nil),
        ("/v1/acl/tokens", "ACL.TokenList", nil, nil),
        ("/v1/acl/policies", "ACL.PolicyList", nil, nil),
        ("/v1/acl/policy", "ACL.PolicyRead", "ACL.PolicySet", "ACL.PolicyDelete"),
        ("/v1/acl/templated-", "ACL.PolicyRead", nil, nil),
        ("/v1/acl/roles", "ACL.RoleList", nil, nil),
        ("/v1/acl/role", "ACL.RoleRead", "ACL.RoleSet", "ACL.RoleDelete"),
        ("/v1/acl/auth-methods", "ACL.AuthMethodList", nil, nil),
        ("/v1/acl/auth-method", "ACL.AuthMethodRead", "ACL.AuthMethodSet", "ACL.AuthMethodDelete"),
        ("/v1/acl/binding-rules", "ACL.BindingRuleList", nil, nil),
        ("/v1/acl/binding-rule", "ACL.BindingRuleRead", "ACL.BindingRuleSet",
            "ACL.BindingRuleDelete"),
        ("/v1/acl/", "ACL.TokenRead", "ACL.TokenSet", "ACL.TokenDelete"),
    ]

    /// Nil if the route is exempt.
    static func names(of route: Route) -> Names? {
        let path = route.name
        // `roost tree` reads its pages without a pause.
        if path == "/v1/roost/znodes" { return nil }
        return rows.first { path.hasPrefix($0.prefix) }
    }

    /// Nil if the request is exempt.
    init?(_ request: Request, on loop: ConsulLoop) {
        guard let names = loop.routes.limitedNames[request.endpoint.index] else { return nil }
        guard let write = names.write, request.method.isOne(of: [.put, .post, .delete]),
            !Self.isReadingTransaction(request, on: loop)
        else {
            (name, isWrite) = (names.read, false)
            return
        }
        name = request.method == .delete ? names.delete ?? write : write
        isWrite = true
    }

    private static func isReadingTransaction(_ request: Request, on loop: ConsulLoop) -> Bool {
        guard case .transaction = request.endpoint.bodyKind else { return false }
        let body = try? request.decodeBody(on: loop, with: TransactionBody.init(json:))
        return body?.isReadOnly ?? false
    }
}

extension RequestRateLimiter {
    /// Counts a request, before its token is looked at.
    /// - Returns: nil if it is served.
    func refusal(of request: Request, on loop: ConsulLoop) -> Response? {
        guard isOn, let operation = LimitedOperation(request, on: loop),
            let excess = excess(of: operation, now: loop.replica.clock.microseconds())
        else { return nil }
        let isEnforced = excess.mode == .enforcing
        loop.logger.debug(
            "RPC exceeded allowed rate limit",
            metadata: [
                "rpc": "\(excess.operation)", "source_addr": "\(request.client.endpoint)",
                "limit_type": "\(excess.limitType)", "limit_enforced": "\(isEnforced)",
            ]
        )
        return isEnforced ? OutcomeResponse.respond(Refusal.overloaded) : nil
    }
}
