package import AsyncHTTPClient
package import Foundation
import NIOCore
import NIOHTTP1

/// A whole response of the HTTP API.
package struct APIResponse: Sendable {
    package var status: UInt
    package var body: Data
    /// The header X-Consul-Index, or 0 if it is missing.
    package var index: UInt64
    /// The header X-Roost-Reason, which says why a free lock was refused.
    package var reason: String?
    /// The pool's server that responded.
    var server = 0
    /// A time before the server received the request.
    var sent: Timing.Instant?

    package init(status: UInt, body: Data, index: UInt64) {
        self.status = status
        self.body = body
        self.index = index
    }

    package init(
        collecting response: HTTPClientResponse,
        bytesMax: Int = ClientLimits.responseBytesMax
    ) async throws {
        self.init(
            status: response.status.code,
            body: Data(try await response.body.collect(upTo: bytesMax).readableBytesView),
            index: response.headers.first(name: "X-Consul-Index").flatMap { UInt64($0) } ?? 0
        )
        reason = response.headers.first(name: "X-Roost-Reason")
    }

    package var text: String {
        String(decoding: body, as: UTF8.self).trimmingCharacters(in: .whitespacesAndNewlines)
    }

    func decode<Value: Decodable>(
        _ type: Value.Type,
        for request: APIRequest
    ) throws(RoostError) -> Value {
        do { return try JSONDecoder().decode(type, from: body) } catch {
            let start = String(decoding: body.prefix(ClientLimits.quotedBytesMax), as: UTF8.self)
            var failure = RoostError(unexpected: start, what: request.what)
            (failure.cause, failure.mayHaveHappened) = (error, request.effect == .write)
            throw failure
        }
    }
}

extension RequestSender {
    func decoded<Value: Decodable>(
        _ type: Value.Type,
        from request: APIRequest
    ) async throws(RoostError) -> Value {
        try await response(to: request).decode(type, for: request)
    }

    /// Reads a list linearizably; with an index, by a blocking query.
    func rows<Row: Decodable>(
        _ type: Row.Type,
        from read: APIRequest,
        after index: UInt64? = nil
    ) async throws(RoostError) -> (rows: [Row], index: UInt64) {
        let request = read.consistent.blocking(after: index, seconds: blockingSeconds)
        let response = try await response(to: request)
        guard response.status == 404 else {
            return (try response.decode([Row].self, for: request), response.index)
        }
        // The 404 of a proxy or a wrong address has no index, and must not mean "no such key".
        guard response.index > 0 else {
            throw RoostError(unexpected: "HTTP 404 without an index", what: request.what)
        }
        return ([], response.index)
    }
}

extension Data {
    /// Decodes a base64 value of the API, which sends null for an empty value.
    package init(base64 text: String?) {
        self = text.flatMap { Data(base64Encoded: $0) } ?? Data()
    }
}
