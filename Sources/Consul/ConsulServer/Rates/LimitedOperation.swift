import ConsulProtocol
import HTTP
import LogCommands
import Logging
import NIOCore
import Replica

/// A request that counts against a rate, by the name of the RPC that Consul makes for it.
struct LimitedOperation: Equatable {
    let name: String
    let isWrite: Bool
}

extension LimitedOperation {
    /// Fails if the request is exempt from rate limits.
    init?(_ request: Request, on loop: ConsulLoop) {
        isWrite =
            switch request.endpoint.row.rate {
            case .exempt, .read: false
            case .write, .named:
                request.method.isOne(of: [.put, .post, .delete])
                    && !Self.isReadingTransaction(request, on: loop)
            }
        switch request.endpoint.row.rate {
        case .exempt: return nil
        case .read(let only), .write(let only): name = only
        case .named(let read, let write, let delete):
            name = !isWrite ? read : request.method == .delete ? delete ?? write : write
        }
    }

    /// Whether the request is a read-only transaction. A long body is not decoded to find out,
    /// since no right has been checked yet.
    private static func isReadingTransaction(_ request: Request, on loop: ConsulLoop) -> Bool {
        guard request.endpoint.bodyKind == .transaction,
            request.body?.readableBytes ?? 0 <= ConsulLimits.bodyOnLoopBytesMax
        else { return false }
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
