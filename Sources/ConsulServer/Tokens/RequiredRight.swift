import Bytes
import Commands
import ConsulProtocol

/// The right that a request needs in Consul, which its refusal names. Roost itself knows only the
/// management policy and the default policy.
enum RequiredRight {
    static func of(_ request: Request, _ loop: ConsulLoop) -> AccessRight {
        let node = AgentHandler.nodeName(loop)
        let reads = request.method == .get
        switch request.endpoint {
        case .key: return AccessRight(.key, reads ? .read : .write, on: request.suffixName)
        case .sessionCreate:
            let body = try? SessionBody(json: request.json(loop.limits))
            return AccessRight(.session, .write, on: body?.node ?? node)
        case .catalogRegister:
            let body = try? RegisterBody(json: request.json(loop.limits))
            if let name = body?.service?.name { return AccessRight(.service, .write, on: name) }
            return AccessRight(.node, .write, on: body?.node.name ?? node)
        case .agentSelf, .agentVersion, .agentMetrics: return AccessRight(.agent, .read, on: node)
        case .agentReload, .agentLeave, .agentJoin: return AccessRight(.agent, .write, on: node)
        case .agentMaintenance, .agentAlive: return AccessRight(.node, .write, on: node)
        case .agentHost, .raftConfiguration, .operatorUsage, .operatorMembers, .znodes:
            return AccessRight(.operator, .read)
        case .agentForceLeave, .operatorRemove, .operatorPromote, .operatorDemote,
            .operatorTransfer, .operatorRefill, .operatorRaiseLevel:
            return AccessRight(.operator, .write)
        case .logLevel: return AccessRight(.operator, reads ? .read : .write)
        // A snapshot contains the tokens.
        case .snapshot: return AccessRight(.acl, .write)
        default: return AccessRight(.acl, reads ? .read : .write)
        }
    }
}
