package import AsyncHTTPClient
import NIOCore
import NIOHTTP1
package import RoostClient

extension HTTPClientResponse {
    /// The length of the body, if the server has announced it.
    package var byteCount: Int? { headers.first(name: "Content-Length").flatMap { Int($0) } }
}

/// Responses that are read in pieces, without a size limit.
extension ConsulClient {
    /// The timeout is long, because a server copies or restores its whole state before it responds
    /// to a request for a snapshot.
    private static let streamHours: Int64 = 24

    /// Returns the response with its body unread. Every status but 200 is an error, whatever the
    /// request accepts.
    /// - Parameters:
    ///   - upload: a body of unknown length to send.
    ///   - mayPause: whether the body may be silent for any time, like a log.
    package func stream(
        _ asked: APIRequest,
        upload: HTTPClientRequest.Body? = nil,
        mayPause: Bool = false
    ) async throws(CommandFailure) -> HTTPClientResponse {
        var text = ""
        let response = try await execute(
            asked,
            upload: upload,
            timeout: givenTimeout ?? .hours(Self.streamHours),
            bodySilence: mayPause ? nil : bodySilence
        ) { response in
            if response.status != .ok {
                let bytesMax = ClientLimits.refusalBytesMax
                text = try await Response(collecting: response, bytesMax: bytesMax).text
            }
            return response
        }
        guard response.status == .ok else {
            throw .refused(status: response.status.code, text: text, what: asked.what)
        }
        return response
    }

    /// Passes each piece to `body` until that returns false or the response ends.
    package func read(_ response: HTTPClientResponse, _ body: ([UInt8]) async throws -> Bool)
        async throws
    {
        var pieces = response.body.makeAsyncIterator()
        while true {
            let piece: ByteBuffer?
            do { piece = try await pieces.next(isolation: #isolation) } catch {
                throw CommandFailure.unreachable(address: address, reason: Self.reason(of: error))
            }
            guard let piece, try await body(Array(buffer: piece)) else { return }
        }
    }
}
