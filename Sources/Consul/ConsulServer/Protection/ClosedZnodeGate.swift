import ConsulProtocol
import HTTP
import LogCommands
import LongReads
import Replica
import StateMachine

/// Keeps remote clients from requests that bypass access lists, while any znode has a closed one.
/// The state is searched for each such request, and again after each of its waits.
enum ClosedZnodeGate {
    private static let monitor = Endpoint(.agent(.monitor))

    static func serve(_ request: Request, on loop: ConsulLoop) -> HandlerAction {
        guard concerns(request, under: loop.settings.tokens.mode) else {
            return Dispatch.route(request, on: loop)
        }
        let isClosed: Bool?
        do throws(StateError) {
            isClosed = try loop.evaluator.reads.attempt { view throws(StateError) in
                try view.hasClosedZnode()
            }
        } catch {
            return .respond(.text(500, "\(error)"))
        }
        if let isClosed { return decide(request, isClosed: isClosed, on: loop) }
        return .respondLater { search(for: request, then: $0, on: loop) }
    }

    private static func concerns(_ request: Request, under mode: ACLMode) -> Bool {
        let endpoint = request.endpoint
        let bypasses = PortRules.bypassesLists(endpoint, isChange: request.method != .get)
        switch mode {
        case .off: return bypasses || endpoint == PortRules.forceLeave || endpoint == monitor
        // The default policy grants neither snapshots nor the keyring.
        case .allow:
            return bypasses && endpoint.subject == .members || endpoint == PortRules.forceLeave
        case .deny: return false
        }
    }

    private static func decide(_ request: Request, isClosed: Bool, on loop: ConsulLoop)
        -> HandlerAction
    {
        var request = request
        let (endpoint, isChange) = (request.endpoint, request.method != .get)
        if isClosed {
            if !loop.settings.tokens.isEnabled,
                PortRules.bypassesLists(endpoint, isChange: isChange)
            {
                return .respond(PortRules.refusalForZnodes(of: endpoint))
            }
            request.isKeptFromZnodes = { true }
        } else if endpoint.subject == .snapshots, !isChange, !request.acceptsOwnState(on: loop),
            let wait = request.wait(for: .leader, on: loop)
        {
            // The snapshot will have entries that this server has not applied yet.
            return wait
        }
        return Dispatch.route(request, on: loop)
    }

    /// Searches a large tree on a worker. The read keeps itself alive, because
    /// `DeferredResponse.read` would replace the connection's upload.
    private static func search(
        for request: Request,
        then deferred: DeferredResponse,
        on loop: ConsulLoop
    ) {
        var read: LongRead<Bool>?
        read = LongRead(of: loop.evaluator.reads, for: deferred.share) { view throws(StateError) in
            try view.hasClosedZnode()
        } finish: { result, steps in
            guard read.take() != nil, deferred.isWanted else { return }
            deferred.charge(steps: steps)
            deferred.resume { loop in
                switch result {
                case .success(let isClosed): decide(request, isClosed: isClosed, on: loop)
                case .failure(let error): .respond(Response(error))
                }
            }
        }
    }
}
