import AdminProtocol
import HTTP

/// How a route shows the response to its admin request.
package enum AdminResponseForm: Sendable {
    case plain
    /// Consul's changes of Raft have a fixed body for success, and one status for all errors.
    case consul(success: String)

    func applied(to response: AdminResponse) -> AdminResponse {
        guard case .consul(let success) = self else { return response }
        if let error = response.error { return .failure(.failed(error.text)) }
        return .content(Array(success.utf8))
    }
}

extension Response {
    /// - Parameter content: the type of the body, unless it is an error's text.
    init(_ response: AdminResponse, content: ResponseHead.Content) {
        let (status, text) = response.statusAndText
        self = .text(status, text)
        if response.error == nil { head.content = content }
    }
}

extension AdminResponse {
    fileprivate var statusAndText: (Int, String) {
        switch self {
        case .done: (200, "")
        case .changed: (200, "true")
        case .content(let bytes): (200, String(decoding: bytes, as: UTF8.self))
        case .unhealthy(let report): (429, String(decoding: report, as: UTF8.self))
        case .notLeader: (500, AdminError.notLeader.text)
        case .failure(.malformed(let text)): (400, text)
        case .failure(.denied(let text)): (403, text)
        case .failure(.notFound(let text)): (404, text)
        case .failure(.conflict(let text)): (409, text)
        case .failure(.failed(let text)): (500, text)
        case .failure(.unavailable(let text)): (503, text)
        }
    }
}
