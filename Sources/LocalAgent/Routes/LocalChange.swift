import Bytes
import Commands
import ConsulProtocol
import Disk

/// A valid change of the agent's state.
enum LocalChange {
    case registerService(ServiceBody, token: ByteString, replacesChecks: Bool)
    case registerCheck(CheckBody, token: ByteString)
    case deregisterService(ByteString)
    case deregisterCheck(ByteString)
    case updateCheck(ByteString, status: CheckStatus, output: ByteString)
    case beginMaintenance(service: ByteString?, reason: ByteString, token: ByteString)
    case endMaintenance(service: ByteString?)
    case setToken(AgentTokens.Kind, secret: ByteString)
}

enum ChangeFailure {
    case unknownService(ByteString)
    case unknownCheck(ByteString)
    case notTTL(ByteString)
    case invalid(String)
    case refused(status: Int, text: String)
    case notStored(String)
}

extension AgentTokens {
    enum Kind {
        case fallback
        case agent

        init?(route: String) {
            switch route {
            case "default", "acl_token": self = .fallback
            case "agent", "acl_agent_token": self = .agent
            default: return nil
            }
        }
    }
}

extension AgentLoop {
    /// - Parameter done: called when the files are written.
    func change(_ change: LocalChange, done: @escaping (ChangeFailure?) -> Void) {
        let changes = files(after: change)
        guard changes.contains(where: \.isDurable) else {
            apply(changes)
            return done(nil)
        }
        apply(changes) { done($0.map { .notStored("registered, but not stored: \($0)") }) }
    }

    private func files(after change: LocalChange) -> [FileChange] {
        let (limits, now) = (configuration.limits, now())
        switch change {
        case .registerService(let body, let token, let replacesChecks):
            let (service, checks) =
                DefinitionRules.definitions(of: body, token: token, isConfigured: false, limits)
            return state.register(service, checks, replacesChecks: replacesChecks, now: now)
        case .registerCheck(let body, let token):
            let check = DefinitionRules.check(body, token: token, isConfigured: false, limits)
            return state.register(check, now: now)
        case .deregisterService(let id): return state.deregisterService(id, now: now)
        case .deregisterCheck(let id): return state.deregisterCheck(id, now: now)
        case .updateCheck(let id, let status, let output):
            return state.renew(id, status, output, now: now) ?? []
        case .beginMaintenance(let service, let reason, let token):
            let definition = Maintenance.check(of: service, on: state.node, reason: reason)
            guard state.checks[definition.id] == nil else { return [] }
            var check = LocalCheck(definition: definition, probe: CheckProbe())
            check.token = token
            return state.register(check, now: now)
        case .endMaintenance(let service):
            return state.deregisterCheck(Maintenance.checkID(of: service), now: now)
        case .setToken(let kind, let secret):
            setToken(secret, isAgents: kind == .agent)
            return []
        }
    }
}
