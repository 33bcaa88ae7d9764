import Bytes
import ConsulACL

/// How a client's rights bear on a query.
extension StateQuery {
    /// Clients that may read all rows get equal queries, whatever else their rights are.
    mutating func restrict(to authorizer: Authorizer) {
        let showsAll = subject.isWhollyReadable(by: authorizer.rights)
        rights = showsAll ? nil : authorizer.rights
        reportsFiltering = !showsAll && authorizer.reportsFiltering
    }
}

extension StateQuery.Subject {
    fileprivate func isWhollyReadable(by rights: Rights) -> Bool {
        func covers(_ resource: AccessRight.Resource) -> Bool {
            rights.coverage(.read, resource) == .all
        }
        switch self {
        case .tree(let prefix), .keys(let prefix, _):
            return rights.allows(AccessRight(.key, .read, below: prefix))
        case .session, .nodeSessions, .sessions: return covers(.session)
        case .nodes: return covers(.node)
        case .services, .serviceInstances, .node, .nodeServices, .address, .nodeHealth,
            .serviceChecks, .serviceHealth, .state:
            return covers(.node) && covers(.service)
        case .agentService: return covers(.service)
        // These are shown whole or refused.
        case .key, .usage, .acl: return true
        }
    }
}
