import ConsulProtocol
import HTTP

/// How long a request's body may be.
package struct BodyLimit {
    /// Which limit an endpoint has.
    package enum Kind {
        case keyValue
        case transaction
        case znode
        case other
    }

    private var kind = Kind.other
    private var bytesMax = 0

    /// Allows no body.
    init() {}

    /// - Parameter endpoint: nil for a request that reaches none.
    init(of endpoint: Endpoint?, limits: ConsulLimits) {
        kind = endpoint?.bodyKind ?? .other
        switch kind {
        case .keyValue: bytesMax = limits.valueBytesMax
        // As in Consul, a higher limit for values raises that for transactions.
        case .transaction: bytesMax = max(limits.transactionBytesMax, limits.valueBytesMax)
        // Its data is in base64.
        case .znode: bytesMax = max(limits.bodyBytesMax, 2 * limits.znodeRequestBytesMax)
        case .other: bytesMax = limits.bodyBytesMax
        }
    }

    /// The response to a body of this length; nil if it is within the limit.
    func refusal(bytes: Int) -> Response? {
        guard bytes > bytesMax else { return nil }
        if kind == .other || kind == .znode {
            return .text(413, "Request body(\(bytes) bytes) too large")
        }
        let option = kind == .keyValue ? "kv_max_value_size" : "txn_max_req_len"
        return .text(413, ErrorTexts.bodyTooLarge(bytes: bytes, max: bytesMax, option: option))
    }
}
